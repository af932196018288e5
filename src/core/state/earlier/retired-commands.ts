/** The commands that no node proposes any more. Old logs hold them, so every node must still decode and apply them. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { settledLettersSchema } from '../rocketmq/broker-set-state.ts';
import { rangesSchema } from '../settled-offsets.ts';
import { movableKey } from '../site-moves/drill-state.ts';
import type { MutableMetadata } from '../state.ts';
import {
  clusterNameSchema,
  countSchema,
  groupKeySchema,
  type Replicated,
  recordIdSchema,
  siteNameSchema,
  topicNameSchema,
} from '../state-parts.ts';
import { saveSettled, settledOnKafka } from '../tier/external-clusters.ts';
import { settledOnKafkaSchema } from '../tier/kafka-notes.ts';
import { noteOnTopic } from '../tier/topics.ts';

/** The gaps that SDK producers reported. From level 9 on, the nodes measure gaps with probe writes. */
const noteGapsSchema = z.strictObject({
  type: z.literal('report.noteGaps'),
  reportId: recordIdSchema,
  gaps: z
    .array(z.strictObject({ group: groupKeySchema, idc: siteNameSchema, longestMs: countSchema }))
    .max(LIMITS.gapsPerCommand),
});

function noteGaps(
  store: MutableMetadata,
  { reportId, gaps }: Replicated<typeof noteGapsSchema>,
): Result<null> {
  if (store.reports.at(-1)?.id !== reportId)
    return refused('staleEpoch', `A newer report than ${reportId} has begun.`);
  for (const { group, idc, longestMs } of gaps) {
    const row = store.reportRows.get(group);
    const known = row?.gaps.find((gap) => gap.idc === idc);
    if (row === undefined || !store.sites.has(idc) || longestMs <= (known?.longestMs ?? -1)) continue;
    const others = row.gaps.filter((gap) => gap !== known);
    store.reportRows.set(movableKey(row), { ...row, gaps: [...others, { idc, longestMs }] });
  }
  return accepted(null);
}

/** At level 8, a topic on Kafka was closed with `max.message.bytes=0`. This kept the former value. */
const noteBatchBytesSchema = z.strictObject({
  type: z.literal('topic.noteBatchBytes'),
  cluster: clusterNameSchema,
  name: topicNameSchema,
  batchBytes: countSchema,
});

const noteBatchBytes = (
  store: MutableMetadata,
  command: Replicated<typeof noteBatchBytesSchema>,
): Result<null> => noteOnTopic(store, command, { batchBytes: command.batchBytes });

/** Below level 10, this replaced the record of a dead-letter queue, if its ranges were still the `former` ones. */
const noteSettledOnRocketmqSchema = z.strictObject({
  type: z.literal('rocketmqTopic.noteSettled'),
  settled: settledLettersSchema.omit({ bitmaps: true }).extend({ ranges: rangesSchema.min(1) }),
  former: rangesSchema.min(1).nullable(),
});

function noteSettledOnRocketmq(
  store: MutableMetadata,
  { settled, former }: Replicated<typeof noteSettledOnRocketmqSchema>,
): Result<null> {
  const key = `${settled.set}/${settled.consumerGroup}`;
  const record = store.settledLetters.get(key);
  if (String(record?.ranges ?? null) !== String(former) || record?.bitmaps !== undefined)
    return refused('busy', 'Another request has changed these dead letters at the same time.');
  store.settledLetters.set(key, settled);
  return accepted(null);
}

/** Below level 10, this replaced a consumer group's settled letters, if its ranges were still the `former` ones. */
const noteSettledOnKafkaSchema = z.strictObject({
  type: z.literal('externalCluster.noteSettled'),
  key: groupKeySchema,
  settled: settledOnKafkaSchema.omit({ bitmaps: true }),
  former: settledOnKafkaSchema.shape.ranges,
});

function noteSettledOnKafka(
  store: MutableMetadata,
  { key, settled, former }: Replicated<typeof noteSettledOnKafkaSchema>,
): Result<null> {
  const external = store.externalClusters.get(key);
  if (external === undefined) return refused('unknownGroup', `No external cluster ${key} is declared.`);
  const { ranges, bitmaps } = settledOnKafka(external, settled.consumerGroup, settled.topicId);
  if (ranges.join() !== former.join() || bitmaps !== undefined)
    return refused(
      'stale',
      `Another request has just resent or dropped letters of ${settled.consumerGroup}.`,
    );
  return saveSettled(store, external, settled);
}

export const RETIRED_COMMANDS = [
  commandRule(noteGapsSchema, noteGaps, 'nothing'),
  commandRule(noteBatchBytesSchema, noteBatchBytes, 'nothing'),
  commandRule(noteSettledOnRocketmqSchema, noteSettledOnRocketmq, 'nothing'),
  commandRule(noteSettledOnKafkaSchema, noteSettledOnKafka, 'nothing'),
] as const;
