/** The sentences that tell an operator which pending messages a change of queues waits for, and what ends the wait. */
import { unreachable } from '../../../../core/primitives/assert.ts';
import { commandFor } from '../../../../core/primitives/command-line.ts';
import { counted, durationText } from '../../../../core/primitives/figure-text.ts';
import { groupBy } from '../../../../core/primitives/lists.ts';
import type { PopCheckpoint } from './pop-checkpoints.ts';
import type { PendingRecord } from './shared-queues.ts';
import type { Swept } from './sweep.ts';
import type { RetiringTopic } from './topic-on-set.ts';

type Names = Pick<RetiringTopic, 'cluster' | 'set' | 'topic'>;

export const timersText = ({ set }: Names, timers: string): string =>
  `${set} has yet to deliver ${timers} of the topic; wait until they are due, or abort the change`;

function recordsText(at: Names, record: PendingRecord, amountOf: (noun: string) => string): string {
  const { cluster, set, topic } = at;
  switch (record.kind) {
    case 'transaction':
      return `${set} has ${amountOf('open transaction')} for old queues; keep the producers running, so that they commit or roll back`;
    case 'delayed':
      return `${set} has yet to deliver ${amountOf('delayed message')} to old queues; wait until they are due, or abort the change`;
    case 'timer':
      return timersText(at, amountOf('timer message'));
    case 'retry':
      return `${record.consumerGroup} has yet to retry ${amountOf('failed message')} on ${set}; keep its consumers running`;
    case 'deadLetter':
      return `${record.consumerGroup} has ${amountOf('dead letter')} on ${set}, which the topic leaves; resend or drop them: ${commandFor({ name: topic, cluster }, 'topic dead-letters list', record.consumerGroup)}`;
    default:
      return unreachable(record);
  }
}

export function recordTexts(at: Names, { found, unread }: Swept<PendingRecord>): string[] {
  const alike = groupBy(found, (one) => `${one.kind} ${'consumerGroup' in one ? one.consumerGroup : ''}`);
  return [...alike.values()].flatMap((records) => {
    const amountOf = (one: string): string =>
      `${unread > 0 ? 'at least ' : ''}${counted(records.length, one)}`;
    return records.slice(0, 1).map((record) => recordsText(at, record, amountOf));
  });
}

export function checkpointTexts(
  { set }: Names,
  found: readonly PopCheckpoint[],
  nowWallMs: number,
): string[] {
  return [...groupBy(found, ({ consumerGroup }) => consumerGroup)].map(([consumerGroup, checkpoints]) => {
    const leftMs = Math.max(...checkpoints.map(({ dueWallMs }) => dueWallMs)) - nowWallMs;
    const when = leftMs > 0 ? `in ${durationText(leftMs)}` : 'now';
    return `${consumerGroup} may hold unacknowledged POP messages of ${set}, whose invisible time ends ${when}; keep its consumers running`;
  });
}

export const unreadRecordsText = ({ set }: Names, unread: number): string =>
  `pollux cannot tell yet whether ${set} has pending messages of the topic, and has ${counted(unread, 'more record')} of its shared queues to read; wait, or abort the change`;

const ROCKSDB_STORES = {
  transactions: 'set transWriteOriginTransHalfEnable=true, and let the earlier transactions end',
  timers:
    'run mqadmin switchTimerEngine -e F, let the earlier timers fall due, and set timerRocksDBEnable=false',
  'POP checkpoints': 'set popConsumerKVServiceEnable=false, and run mqadmin exportPopRecord',
} as const;

export const rocksDbText = ({ set }: Names, what: keyof typeof ROCKSDB_STORES): string =>
  `pollux cannot tell whether ${set} has ${what} of the topic, because the broker keeps them in RocksDB; ${ROCKSDB_STORES[what]}, or abort the change`;
