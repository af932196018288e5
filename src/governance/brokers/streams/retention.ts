/** Applies a topic's retention to its Streams on one master. */
import { z } from 'zod';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import { retentionOf } from '../../../core/state/tier/topics.ts';
import { droppedKey, sightingsNote } from '../../../core/streams/keys.ts';
import {
  ageOf,
  idAtAge,
  isFromFuture,
  type MasterTime,
  type StreamSightings,
  withSighting,
} from '../../../core/streams/master-clock.ts';
import { DROP_SCRIPT, TRIM_SCRIPT } from '../../../core/streams/trimming.ts';
import { measure } from './catalog.ts';
import { STREAM_LIMITS } from './limits.ts';
import {
  allOf,
  entryIdReply,
  integerReply,
  type MasterSession,
  script,
  textReply,
} from './master-session.ts';
import { readNote, writeNote } from './notes.ts';

/** A topic's measured size on this master, and when the next measurement is due. */
type Size = { readonly bytes: number; readonly dueMs: number };

export type RetentionTask = {
  readonly session: MasterSession;
  readonly topic: Topic;
  /** The keys of the Streams that hold messages. */
  readonly streams: readonly string[];
  readonly time: MasterTime;
  /** Time since `time` was read. */
  elapsedMs(): number;
  readonly nowMs: number;
  readonly lastSize: Size | null;
  /** Called before each script, so that a newly declared consumer group takes effect at once. */
  knownGroups(): readonly string[];
  /** True once the alert has been raised for `noticeMs`, so that unacknowledged messages may be dropped. */
  mayDrop(): boolean;
  onDropped(messages: number): void;
};

/**
 * What blocks trimming: the age of the oldest unacknowledged message, and the consumer group that has not
 * acknowledged it. `consumerGroup` is null where no group reads the topic.
 */
export type RetentionHold = { readonly consumerGroup: string | null; readonly ageMs: number };

type Trimmed = {
  readonly removed: number;
  readonly hold: RetentionHold | null;
  /** Both maps are keyed by Stream. */
  readonly lastIds: ReadonlyMap<string, string>;
  readonly sightings: ReadonlyMap<string, StreamSightings>;
};
export type RetentionResult = Trimmed & {
  readonly nearLimit: 'age' | 'size' | null;
  readonly size: Size | null;
};

export const NOTHING_RETAINED: RetentionResult = {
  removed: 0,
  hold: null,
  lastIds: new Map(),
  sightings: new Map(),
  nearLimit: null,
  size: null,
};

export const trimReply = z.tuple([
  integerReply,
  integerReply,
  entryIdReply.nullable(),
  textReply.nullable(),
  entryIdReply,
]);
const sightingsSchema = z.array(z.object({ id: z.string().regex(/^\d+-\d+$/), atMs: z.number() }));
const dropReply = z.tuple([integerReply, integerReply, integerReply]);

async function trimBelow(task: RetentionTask, stream: string, id: string) {
  let removed = 0;
  for (let scripts = 1; ; scripts += 1) {
    const answer = await task.session.ask(
      script(TRIM_SCRIPT, [stream], [id, ...task.knownGroups()]),
      trimReply,
    );
    if (!answer.ok) return answer;
    const [count, more, oldest, consumerGroup, lastId] = answer.value;
    removed += count;
    if (more === 0 || scripts >= STREAM_LIMITS.scriptsPerQueue)
      return accepted({ removed, oldest, consumerGroup, lastId });
  }
}

/**
 * When the leader first saw entry ids that lie in the future. Empty unless the Stream ends with such an id.
 */
export const readSightings = async (
  session: MasterSession,
  time: MasterTime,
  stream: string,
  lastId: string,
): Promise<Result<StreamSightings>> =>
  isFromFuture(time, lastId)
    ? readNote<StreamSightings>(session, sightingsNote(stream), sightingsSchema, [])
    : accepted([]);

async function updateSightings(
  task: RetentionTask,
  stream: string,
  lastId: string,
): Promise<Result<StreamSightings>> {
  const { session, time } = task;
  const before = await readSightings(session, time, stream, lastId);
  if (!before.ok || !isFromFuture(time, lastId)) return before;
  const seen = { id: lastId, atMs: time.nowMs + Math.ceil(task.elapsedMs()) };
  const sightings = withSighting(before.value, seen, limitsOf(task.topic).keepMs);
  const written =
    sightings === before.value ? before : await writeNote(session, sightingsNote(stream), sightings);
  return written.ok ? accepted(sightings) : written;
}

async function trimStream(task: RetentionTask, stream: string, keepMs: number): Promise<Result<Trimmed>> {
  const byId = idAtAge(task.time, [], keepMs);
  const first = await trimBelow(task, stream, byId);
  if (!first.ok) return first;
  const sightings = await updateSightings(task, stream, first.value.lastId);
  if (!sightings.ok) return sightings;
  const bySighting = idAtAge(task.time, sightings.value, keepMs);
  const second =
    bySighting === byId
      ? accepted({ ...first.value, removed: 0 })
      : await trimBelow(task, stream, bySighting);
  if (!second.ok) return second;
  const { removed, oldest, consumerGroup, lastId } = second.value;
  return accepted({
    removed: first.value.removed + removed,
    hold: oldest === null ? null : { consumerGroup, ageMs: ageOf(task.time, sightings.value, oldest) },
    lastIds: new Map([[stream, lastId]]),
    sightings: new Map([[stream, sightings.value]]),
  });
}

async function trim(task: RetentionTask, keepMs: number): Promise<Result<Trimmed>> {
  const all = await allOf(task.streams.map((stream) => trimStream(task, stream, keepMs)));
  if (!all.ok) return all;
  const holds = all.value.flatMap(({ hold }) => hold ?? []).sort((one, other) => other.ageMs - one.ageMs);
  return accepted({
    removed: sum(all.value.map(({ removed }) => removed)),
    hold: holds[0] ?? null,
    lastIds: new Map(all.value.flatMap(({ lastIds }) => [...lastIds])),
    sightings: new Map(all.value.flatMap(({ sightings }) => [...sightings])),
  });
}

async function drop(
  task: RetentionTask,
  stream: string,
  belowId: string,
  bytes: number,
): Promise<Result<null>> {
  let bytesLeft = bytes;
  for (let scripts = 0; scripts < STREAM_LIMITS.scriptsPerQueue && task.mayDrop(); scripts += 1) {
    const values = [belowId, String(bytesLeft), ...task.knownGroups()];
    const answer = await task.session.ask(
      script(DROP_SCRIPT, [stream, droppedKey(stream)], values),
      dropReply,
    );
    if (!answer.ok) return answer;
    const [dropped, more, left] = answer.value;
    if (dropped > 0) task.onDropped(dropped);
    if (more === 0) break;
    bytesLeft = left;
  }
  return accepted(null);
}

/**
 * The size to which the largest queues are trimmed, so that all queues together fit into `maxBytes`. Queues below
 * that size lose nothing.
 */
function queueAllowance(sizes: readonly number[], maxBytes: number): number {
  let bytesLeft = maxBytes;
  for (const [at, size] of sizes.toSorted((one, other) => one - other).entries()) {
    const share = Math.floor(bytesLeft / (sizes.length - at));
    if (size > share) return Math.max(share, STREAM_LIMITS.leastQueueBytes);
    bytesLeft -= size;
  }
  return Infinity;
}

/**
 * Near the size limit, trims acknowledged messages before their retention time is over. Returns the new
 * sizes.
 */
async function makeRoom(task: RetentionTask, maxBytes: number): Promise<Result<readonly number[]>> {
  if (maxBytes === Infinity) return accepted([]);
  const sizes = () => measure(task.session, task.streams, STREAM_LIMITS.sizeSamples.exact);
  const before = await sizes();
  if (!before.ok || sum(before.value) < STREAM_LIMITS.warningShare * maxBytes) return before;
  const trimmed = await trim(task, 0);
  if (!trimmed.ok) return trimmed;
  return trimmed.value.removed === 0 ? before : sizes();
}

function sizeOf(queueSizes: readonly number[], nowMs: number): Size {
  const pauseSeconds = Math.floor(Math.max(0, ...queueSizes) / STREAM_LIMITS.measuredBytesPerSecond);
  return { bytes: sum(queueSizes), dueMs: nowMs + pauseSeconds * 1_000 };
}

/** A topic's retention limits as numbers. A limit that is not set is infinite. */
export function limitsOf(topic: Topic): {
  keepMs: number;
  maxAgeMs: number;
  maxBytes: number;
  isLimited: boolean;
} {
  const retention = retentionOf(topic);
  const maxAgeMs = retention.maxAgeMs ?? Infinity;
  const maxBytes = retention.maxBytes ?? Infinity;
  const isLimited = maxAgeMs < Infinity || maxBytes < Infinity;
  return { keepMs: Math.min(retention.keepAcknowledgedMs, maxAgeMs), maxAgeMs, maxBytes, isLimited };
}

export async function applyRetention(task: RetentionTask): Promise<Result<RetentionResult>> {
  const { keepMs, maxAgeMs, maxBytes, isLimited } = limitsOf(task.topic);
  if (!isLimited && task.knownGroups().length === 0) return accepted(NOTHING_RETAINED);
  const trimmed = await trim(task, keepMs);
  if (!trimmed.ok) return trimmed;
  // Between two measurements the last size keeps the alert up, but no message is dropped because of it.
  const recent = task.lastSize !== null && task.nowMs < task.lastSize.dueMs ? task.lastSize : null;
  const sizes = recent === null ? await makeRoom(task, maxBytes) : accepted([]);
  if (!sizes.ok) return sizes;
  const size = recent ?? sizeOf(sizes.value, task.nowMs);
  const { hold, sightings } = trimmed.value;
  const used = { age: (hold?.ageMs ?? 0) / maxAgeMs, size: size.bytes / maxBytes };
  const nearLimit = used.age > used.size ? 'age' : 'size';
  if (hold === null || used[nearLimit] < STREAM_LIMITS.warningShare)
    return accepted({ ...trimmed.value, nearLimit: null, size });
  if (used[nearLimit] >= 1) {
    const allowance = queueAllowance(sizes.value, maxBytes);
    const excessAt = (at: number): number => Math.max(0, (sizes.value[at] ?? 0) - allowance);
    const tooOld = (stream: string): string => idAtAge(task.time, sightings.get(stream) ?? [], maxAgeMs);
    const dropped = await allOf(
      task.streams.map((stream, at) => drop(task, stream, tooOld(stream), excessAt(at))),
    );
    if (!dropped.ok) return dropped;
  }
  return accepted({ ...trimmed.value, nearLimit, size });
}
