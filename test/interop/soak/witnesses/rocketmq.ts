/**
 * RocketMQ's Java producer in each of its styles, on a topic that only one set has, and a consumer group in each IDC. A message
 * counts as kept if the set has it and the handlers of both groups have got it.
 */

import { eventually } from '../../../support/eventually.ts';
import { IDCS } from '../../../support/ground.ts';
import { CLIENT_IDC, type RocketmqGround } from '../../rocketmq/ground.ts';
import { topicOf } from '../../rocketmq/topics.ts';
import type { SoakGround } from '../ground.ts';
import { SET_NAMES } from '../layout.ts';
import type { Recorder } from '../recorder.ts';
import type { Witnesses } from './witnesses.ts';

const COLLECT_PAUSE_MS = 500;
/** Each IDC has a synchronous producer, so that a set is observed whichever IDC is cut off. */
const PRODUCERS = [
  { style: 'synchronous', idc: 'idc-a', pauseMs: 700 },
  { style: 'synchronous', idc: 'idc-b', pauseMs: 700 },
  { style: 'asynchronous', idc: 'idc-a', pauseMs: 1_500 },
  { style: 'ordered', idc: 'idc-b', pauseMs: 1_500 },
  { style: 'transactional', idc: 'idc-b', pauseMs: 1_500 },
] as const;

const consumerOf = (set: string, idc: string): string => `${set}-in-${idc}`;

async function readBack({ agents }: RocketmqGround): Promise<Record<string, number[]>> {
  const found: Record<string, number[]> = {};
  for (const set of SET_NAMES)
    for (const [witness, stored] of await agents[CLIENT_IDC].read(topicOf(set))) {
      const handled = IDCS.map((idc) => {
        const got = agents[idc].gotBy(consumerOf(set, idc));
        return new Set(got.filter(({ of }) => of === witness).map(({ n }) => n));
      });
      found[witness] = [...stored].filter((n) => handled.every((numbers) => numbers.has(n)));
    }
  return found;
}

export async function startRocketmqWitnesses(
  { rocketmq }: SoakGround,
  recorder: Recorder,
): Promise<Witnesses> {
  const { agents } = rocketmq;
  const names: string[] = [];
  for (const holder of SET_NAMES) {
    for (const idc of IDCS) {
      const group = consumerOf(holder, idc);
      await agents[idc].join(group, {
        group,
        topic: topicOf(holder),
        style: 'together',
        allocation: 'stock',
      });
    }
    for (const { style, idc, pauseMs } of PRODUCERS) {
      const witness = `${holder}/${idc}/${style}`;
      names.push(witness);
      await agents[idc].ask('witness', 'start', witness, topicOf(holder), style, pauseMs);
      let collected = 0;
      recorder.repeat(COLLECT_PAUSE_MS, () => {
        for (const { atMs, n, status } of agents[idc].sentBy(witness).slice(collected)) {
          const isAcknowledged = status === 'SEND_OK';
          recorder.timeline.writes.push({
            atMs: recorder.timeOf(atMs),
            witness,
            idc,
            holder,
            number: n,
            outcome: isAcknowledged ? 'acknowledged' : 'failed',
            error: isAcknowledged ? '' : status,
          });
          collected += 1;
        }
      });
    }
    await eventually(
      `${holder} has an open transaction`,
      async () => (await agents[CLIENT_IDC].ask('witness', 'open', topicOf(holder))) === 'SEND_OK',
    );
  }
  return { names, readBack: () => readBack(rocketmq) };
}
