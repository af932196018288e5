/** The metrics of traffic: what is written to groups and IDCs, how far slaves lag, and how fast the other nodes answer. */

import { declaredCapacity } from '../contract/what-if.ts';
import { sumTraffic } from '../core/detection/write-rates.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { GroupKey } from '../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../core/primitives/steps.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';
import type { AnswerTimes } from '../platform/peers/answer-times.ts';

/** The window of the write rates. It is the usual time between two scrapes, so that no burst falls between them. */
const RATE_OVER_MS = 15_000;

const GAUGES = [
  'pollux_group_written_bytes_per_second',
  'pollux_broker_set_written_bytes_per_second',
  'pollux_idc_written_bytes_per_second',
  'pollux_idc_capacity_bytes_per_second',
  'pollux_replica_lag_seconds',
] as const;

/**
 * Sets the write rates and replication lags. One that this node cannot measure is omitted, because 0 would say that
 * nothing is written.
 */
export function* setTraffic(
  measures: MetricsRegistry,
  nodeApi: Pick<NodeApi, 'state' | 'figures'>,
): Steps<void> {
  for (const name of GAUGES) measures.clear(name);
  const rateOf = (key: GroupKey): number | null => nodeApi.figures().bytesPerSecond(key, RATE_OVER_MS);
  for (const group of [...nodeApi.state().groups.values()]) {
    yield VALUE_WORK_BYTES;
    const rate = rateOf(group.key);
    if (rate === null) continue;
    measures.set('pollux_group_written_bytes_per_second', { group: group.key }, rate);
    for (const { health, lag } of nodeApi.figures().ofGroup(group))
      if (lag !== null)
        measures.set('pollux_replica_lag_seconds', { group: group.key, replica: health.id }, lag.ms / 1_000);
  }
  for (const { key } of [...nodeApi.state().brokerSets.values()]) {
    yield VALUE_WORK_BYTES;
    const rate = rateOf(key);
    if (rate !== null) measures.set('pollux_broker_set_written_bytes_per_second', { broker_set: key }, rate);
  }
  for (const [idc, { masters, bytesPerSecond }] of yield* sumTraffic(nodeApi.state(), rateOf)) {
    measures.set('pollux_idc_masters', { idc }, masters);
    if (bytesPerSecond !== null) measures.set('pollux_idc_written_bytes_per_second', { idc }, bytesPerSecond);
    const capacity = declaredCapacity(nodeApi.state().keyValues, idc);
    if (capacity !== null) measures.set('pollux_idc_capacity_bytes_per_second', { idc }, capacity);
  }
}

export function setAnswerTimes(measures: MetricsRegistry, times: AnswerTimes | undefined): void {
  measures.clear('pollux_peer_answer_seconds');
  for (const [peer, answerMs] of times ?? [])
    if (answerMs !== null) measures.set('pollux_peer_answer_seconds', { peer }, answerMs / 1_000);
}
