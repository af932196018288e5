/**
 * Where things live on the servers of a broker group. The broker group is not part of a key, because each has servers of its
 * own. Names cannot hold colons or braces, so no two things share a key.
 */

/** The Stream of a queue. */
export const streamKey = (cluster: string, topic: string, queue: number): string =>
  `pollux:${cluster}:{${topic}}:${queue}`;

/** The hash that says who reads a queue for a consumer group, and under which generation. */
export const ownerKey = (stream: string, consumerGroup: string): string => `${stream}:owner:${consumerGroup}`;

/** The Stream of what a consumer group has put aside. Each entry has the message's fields and {@link DEAD_LETTER_FIELDS}. */
export const deadLettersKey = (cluster: string, topic: string, consumerGroup: string): string =>
  `pollux:${cluster}:{${topic}}:dead:${consumerGroup}`;

export const DEAD_LETTER_FIELDS = {
  queue: 'deadQueue',
  entryId: 'deadEntry',
  attempts: 'deadAttempts',
  reason: 'deadReason',
  member: 'deadMember',
} as const;

/** A dead letter that was sent again names its consumer group in this field. Other groups acknowledge it unhandled. */
export const ONLY_FOR_FIELD = 'onlyFor';

/** A hash. Its field `messages` counts what a retention limit took from a queue before every group had acknowledged it. */
export const droppedKey = (stream: string): string => `${stream}:dropped`;

/**
 * A hash that the tier writes while the queues of an ordered topic change. A consumer group takes no new entry beyond the
 * cut until it has passed, because older messages of the same keys may still wait in other queues.
 */
export const cutKey = (stream: string): string => `${stream}:cut`;

export const CUT_FIELDS = {
  /** The last entry that every group may take; `0-0` for none. */
  id: 'id',
  /** Followed by the name of a consumer group that may read on. Any value counts. */
  passedPrefix: 'passed:',
} as const;
