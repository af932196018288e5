/**
 * Notices that a queue's Stream was deleted with unacknowledged messages in it, by FLUSHALL, DEL or eviction.
 * Producers and consumers recreate the key at once, so its absence is not the only sign. A Stream counts the
 * entries that were ever added, and trimming never lowers that count. A Stream that is filled and deleted between
 * two rounds leaves no such sign, so the SDK's consumers leave a note of what they miss.
 */
import { z } from 'zod';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import { isLater } from '../../../core/streams/entry-ids.ts';
import { missedByConsumersNote, type NotePlace, vanishedNote } from '../../../core/streams/keys.ts';
import { EXTENT_SCRIPT, WRITE_FIELD_SCRIPT } from '../../../core/streams/trimming.ts';
import type { DriverLogger } from '../../../redis/redis-driver.ts';
import type { VanishedLoss } from './alerts.ts';
import { type Catalog, consumerGroupsOn, type FoundStream } from './catalog.ts';
import type { MaintenanceTiming } from './limits.ts';
import { allOf, entryIdReply, integerReply, type MasterSession, script } from './master-session.ts';
import { readNote } from './notes.ts';
import { limitsOf } from './retention.ts';

/**
 * A Stream's length, its first and last ids, and how many entries were ever added. `lastId` is null if the extent
 * was not read by a script. `added` is then only a lower bound.
 */
type Extent = {
  readonly added: number;
  readonly firstId: string | null;
  readonly lastId: string | null;
  readonly length: number;
};
type Seen = Extent & { readonly key: string; readonly signature: string; readonly isAcknowledged: boolean };

export const extentReply = z
  .tuple([integerReply, integerReply, entryIdReply.nullable(), entryIdReply])
  .transform(([length, added, firstId, lastId]): Extent => ({ length, added, firstId, lastId }))
  .nullable();

function isGone(before: Extent, now: Extent | undefined): boolean {
  if (now === undefined || now.added < before.added) return true;
  const hasNoFormerEntry =
    before.lastId !== null && now.firstId !== null && isLater(now.firstId, before.lastId);
  return hasNoFormerEntry && now.added - now.length < before.added;
}

/**
 * Reads a Stream's current extent; null if the Stream was just deleted. For a topic that is never trimmed, the
 * script runs only when a Stream has become shorter.
 */
async function lookAt(
  session: MasterSession,
  { key, length, consumerGroups }: FoundStream,
  before: Seen | undefined,
  { isTrimmed, knownGroups }: { readonly isTrimmed: boolean; readonly knownGroups: readonly string[] },
): Promise<Result<Seen | null>> {
  const signature = JSON.stringify([length, consumerGroups, knownGroups]);
  if (before?.signature === signature) return accepted(before);
  const extent =
    isTrimmed || length < (before?.length ?? 0)
      ? await session.ask(script(EXTENT_SCRIPT, [key], []), extentReply)
      : accepted({ length, added: length, firstId: null, lastId: null });
  if (!extent.ok) return extent;
  if (extent.value === null) return accepted(null);
  const { lastId } = extent.value;
  const done = consumerGroups.filter(
    (one) => one.pending === 0 && lastId !== null && !isLater(lastId, one.lastDeliveredId),
  );
  return accepted({
    ...extent.value,
    key,
    signature,
    isAcknowledged: done.length > 0 && done.length >= knownGroups.length,
  });
}

const addTo = (session: MasterSession, { key, field }: NotePlace, count: number) =>
  session.ask(script(WRITE_FIELD_SCRIPT, [key], ['HINCRBY', field, String(count)]), integerReply);

type Ports = {
  readonly catalog: Catalog;
  readonly timing: MaintenanceTiming;
  readonly logger: Pick<DriverLogger, 'warn'>;
  nowMs(): number;
};

export class VanishWatch {
  readonly #ports: Ports;
  /**
   * Each topic's Streams as the previous round saw them. The comparison restarts when the topic changes, and with a
   * new master, which may lack unacknowledged writes.
   */
  readonly #seen = new WeakMap<
    Topic,
    { readonly epoch: number; readonly streams: ReadonlyMap<string, Seen> }
  >();
  /** The recent losses of messages, by topic name. */
  readonly #losses = new Map<string, VanishedLoss & { readonly atMs: number }>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  recentLosses(): VanishedLoss[] {
    const { timing, nowMs } = this.#ports;
    for (const [name, { atMs }] of this.#losses)
      if (nowMs() - atMs >= timing.droppedShownMs) this.#losses.delete(name);
    return [...this.#losses.values()];
  }

  /** Compares a topic's Streams with those of the previous round. */
  async look(
    session: MasterSession,
    topic: Topic,
    streams: readonly FoundStream[],
  ): Promise<Result<unknown>> {
    // A change of queues empties the Streams that it removes, which is no loss.
    if (topic.change !== undefined) return accepted(null);
    const { epoch } = session.group;
    const last = this.#seen.get(topic);
    const before = last?.epoch === epoch ? last.streams : new Map<string, Seen>();
    if (streams.length + before.size === 0) return accepted(null);
    const knownGroups = [
      ...new Set([...consumerGroupsOn(streams), ...this.#ports.catalog.declaredFor(topic)]),
    ];
    const isTrimmed = knownGroups.length > 0 || limitsOf(topic).isLimited;
    const looks = await allOf(
      streams.map((stream) => lookAt(session, stream, before.get(stream.key), { isTrimmed, knownGroups })),
    );
    if (!looks.ok) return looks;
    const now = new Map(looks.value.flatMap((seen) => (seen === null ? [] : [[seen.key, seen] as const])));
    this.#seen.set(topic, { epoch, streams: now });
    const lost = [...before.values()].filter(
      (seen) => !seen.isAcknowledged && isGone(seen, now.get(seen.key)),
    );
    const messages = sum(lost.map(({ length }) => length));
    if (messages > 0) return this.#count(session, { topic, messages, isLowerBound: false });
    return knownGroups.length === 0 ? looks : this.#takeConsumersNote(session, topic);
  }

  async #takeConsumersNote(session: MasterSession, topic: Topic): Promise<Result<unknown>> {
    const { timing, nowMs } = this.#ports;
    const note = missedByConsumersNote(topic.cluster, topic.name);
    const missed = await readNote(session, note, z.int().nonnegative(), 0);
    if (!missed.ok || missed.value === 0) return missed;
    const taken = await addTo(session, note, -missed.value);
    const last = this.#losses.get(topic.name);
    const isCounted = last !== undefined && nowMs() - last.atMs < timing.sameDeletionMs;
    if (!taken.ok || isCounted) return taken;
    return this.#count(session, { topic, messages: missed.value, isLowerBound: true });
  }

  #count(session: MasterSession, { topic, messages, isLowerBound }: VanishedLoss): Promise<Result<unknown>> {
    const { logger, nowMs } = this.#ports;
    const earlier = this.#losses.get(topic.name);
    this.#losses.set(topic.name, {
      topic,
      messages: (earlier?.messages ?? 0) + messages,
      isLowerBound: isLowerBound || earlier?.isLowerBound === true,
      atMs: nowMs(),
    });
    const fields = { event: 'streams.vanished', group: session.group.key, topic: topic.name, messages };
    logger.warn(fields, 'queues with unacknowledged messages were deleted, and not by pollux');
    return addTo(session, vanishedNote(topic.cluster, topic.name), messages);
  }
}
