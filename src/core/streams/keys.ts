/**
 * Where things live on the servers of a broker group. The broker group is not part of a key, because each has servers of its
 * own. Names cannot hold colons or braces, so no two things share a key.
 */

/** The Stream of a queue. */
export const streamKey = (cluster: string, topic: string, queue: number): string =>
  `pollux:${cluster}:{${topic}}:${queue}`;

/** For `SCAN`. Of all Streams, it matches only queues and dead letters. */
export const streamKeyPattern = (cluster: string): string => `pollux:${cluster}:{*`;

/** The inverse of {@link streamKey}; null for any other key. */
export function queueOfKey(key: string): { readonly topic: string; readonly queue: number } | null {
  const [, topic, queue] = /^pollux:[^{}]+:\{([^{}]+)\}:(0|[1-9]\d{0,8})$/.exec(key) ?? [];
  return topic === undefined ? null : { topic, queue: Number(queue) };
}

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

/** A field of a hash in which the leader keeps something. */
export type NotePlace = { readonly key: string; readonly field: string };

/** When a queue had which ids from the future. It shares the hash of the drops, so that both go with their queue. */
export const sightingsNote = (stream: string): NotePlace => ({ key: droppedKey(stream), field: 'sightings' });

/** The Streams with unread messages that no topic declares. */
export const undeclaredNote = (cluster: string): NotePlace => ({
  key: `pollux:${cluster}:undeclared`,
  field: 'streams',
});

/** Counts the messages of a topic that something other than pollux has deleted. */
export const vanishedNote = (cluster: string, topic: string): NotePlace => ({
  key: `pollux:${cluster}:{${topic}}:vanished`,
  field: 'messages',
});

/** How the master's clock differs from the nodes' time, and how it did before. */
export const clockNote = (cluster: string): NotePlace => ({
  key: `pollux:${cluster}:clock`,
  field: 'record',
});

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
