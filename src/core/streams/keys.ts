/**
 * The Redis keys on the servers of a broker group. A key does not name the group, because each group has its
 * own servers. Names cannot contain colons or braces, so keys never collide.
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

/**
 * The Stream of a consumer group's dead letters. Each entry has the message's fields and {@link
 * DEAD_LETTER_FIELDS}.
 */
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

/** A hash field in which the leader stores a note on the master. */
export type NotePlace = { readonly key: string; readonly field: string };

/**
 * The queue's sightings (see `master-clock.ts`). They share the hash of dropped messages, so that both are
 * deleted with the queue.
 */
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
 * A hash that the tier writes while the queues of an ordered topic change. A consumer group reads no new
 * entry after the cut until the tier lets it pass, because older messages with the same keys may still wait
 * in other queues. Until then a take returns `blocked`. Pending entries and unordered reads are not held
 * back.
 */
export const cutKey = (stream: string): string => `${stream}:cut`;

export const CUT_FIELDS = {
  /** The last entry that every group may take; `0-0` for none. */
  id: 'id',
  /** Followed by the name of a consumer group that may read on. Any value counts. */
  passedPrefix: 'passed:',
} as const;
