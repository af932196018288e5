/**
 * The broker settings and the kinds of topics under which the plug-in cannot keep its promises, and which it therefore refuses.
 * Its classes `UnprotectedSettings` and `UnprotectedTopics` have the same lists, and a test keeps them equal.
 */

import { accepted, type Result, refused } from '../primitives/refusal.ts';

type NeededDefault = {
  readonly name: string;
  readonly value: string | boolean;
  /** What another value does, in whole sentences. */
  readonly harm: string;
};

const BYPASSES = 'The setting would bypass the plug-in.';
const READS_SECOND_COPY =
  'With double writes, the broker would rely on the consume queues in RocksDB, which the plug-in cannot repair while both copies are written.';
const LIGHT_QUEUES =
  'Light message queues are neither compared nor repaired, and slaves lack their consumer offsets. Move their consumers to ordinary topics before you change the value.';

/** The settings that have to keep RocketMQ's default. */
export const NEEDED_DEFAULTS: readonly NeededDefault[] = [
  { name: 'duplicationEnable', value: false, harm: BYPASSES },
  { name: 'readUnCommitted', value: false, harm: BYPASSES },
  { name: 'popConsumerKVServiceEnable', value: false, harm: BYPASSES },
  { name: 'syncFromLastFile', value: false, harm: BYPASSES },
  { name: 'configManagerVersion', value: 'v1', harm: BYPASSES },
  { name: 'persistConsumerOffsetIncrementally', value: false, harm: BYPASSES },
  {
    name: 'enableBuildConsumeQueueConcurrently',
    value: false,
    harm: 'After any truncation of its log, the broker leaves acknowledged messages out of its consume queues.',
  },
  {
    name: 'recheckReputOffsetFromCq',
    value: false,
    harm: 'A starting broker builds its consume queues from another offset than the plug-in has prepared.',
  },
  {
    name: 'enableAcceleratedRecovery',
    value: false,
    harm: 'After a power cut, the broker does not check the part of its log that its queues cover, and can claim messages that it has lost.',
  },
  {
    name: 'writeWithoutMmap',
    value: false,
    harm: 'The broker writes remains of earlier messages behind the end of its log, and a restart can take them for new ones.',
  },
  { name: 'combineCQPreferCQType', value: 'default', harm: READS_SECOND_COPY },
  { name: 'combineAssignOffsetCQType', value: 'default', harm: READS_SECOND_COPY },
  {
    name: 'timerRocksDBEnable',
    value: false,
    harm: 'A failover can lose timers that are kept in RocksDB. Run mqadmin switchTimerEngine -e F, and let those timers fall due before you change the value.',
  },
  {
    name: 'transRocksDBEnable',
    value: false,
    harm: 'A failover can lose open transactions that are kept in RocksDB. Set transWriteOriginTransHalfEnable=true, and let those transactions end before you change the value.',
  },
  {
    name: 'timerSkipUnknownError',
    value: false,
    harm: 'A stopping master gives up the timers that it could not store.',
  },
  {
    name: 'enableScheduleAsyncDeliver',
    value: false,
    harm: 'A master that is elected again can count delayed messages as delivered although it has truncated their delivery.',
  },
  {
    name: 'enableSlaveActingMaster',
    value: false,
    harm: 'While its set has no master, a slave works off timers, transactions and POP redeliveries that it cannot store.',
  },
  { name: 'enableLmq', value: false, harm: LIGHT_QUEUES },
  { name: 'enableMultiDispatch', value: false, harm: LIGHT_QUEUES },
];

/** RocketMQ's store plug-in for tiered storage. What one broker has moved there, its successor does not know. */
export const TIERED_STORE = 'org.apache.rocketmq.tieredstore.TieredMessageStore';

/** The attributes of topics whose queues do not follow from the log alone, so that a slave can lack their messages. */
export const UNPROTECTED_KINDS: readonly string[] = ['cleanup.policy=COMPACTION', 'queue.type=BatchCQ'];

type Attributes = Readonly<Record<string, string>>;

/** A declaration may spell an attribute's name as mqadmin does, with a plus sign. */
export const unprotectedKindOf = (attributes: Attributes): string | undefined =>
  Object.entries(attributes)
    .map(([name, value]) => `${name.replace(/^\+/, '')}=${value}`)
    .find((attribute) => UNPROTECTED_KINDS.includes(attribute));

/** For a new declaration. It is no rule of the state, because logs and backups may have such a topic. */
export function checkTopicKind(topic: string, attributes: Attributes): Result<null> {
  const kind = unprotectedKindOf(attributes);
  if (kind === undefined) return accepted(null);
  const why = `A failover can lose the messages of a topic with ${kind}. Declare ${topic} without that attribute.`;
  return refused('invalidRequest', why, { field: 'attributes' });
}
