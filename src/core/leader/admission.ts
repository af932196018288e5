/**
 * Admission control for work that hundreds of groups may need at once: failovers after the loss of an IDC, and resyncs
 * after its return. Groups that carry topics of a higher class come first.
 */

import { type ReplicaEvidence, type ReplicaRef, replicaKey } from '../detection/evidence.ts';
import type { Elapsed } from '../detection/lateness.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { ranksOf } from '../state/applications/priority.ts';
import type { MetadataState } from '../state/state.ts';

/** A server that was refused a slot counts as waiting for this long. It asks again with each pass of its group's rules. */
const WAITS_FOR_MS = 2_000;

/** `refusedMs` holds when a request of each rank was last refused. A lower rank comes first. */
const isOutranked = (refusedMs: ReadonlyMap<number, number>, rank: number, nowMs: number): boolean =>
  [...refusedMs].some(([other, atMs]) => other < rank && nowMs - atMs < WAITS_FOR_MS);

/**
 * A failover that takes longer is stalled, and costs the leader little. It continues without its slot. The leader's own
 * lateness does not count, or an overloaded leader would admit ever more failovers.
 */
const FAILOVER_SLOT_MS = 3_000;

/**
 * Limits how many automatic failovers run at once, from the confirmation to the new epoch. If a thousand shared the
 * leader's thread, each step would run into its timeout, and none would finish. Further groups wait in a queue, and cost
 * nothing until `takeNext` names them.
 */
export class FailoverSlots {
  /** When each slot was taken, oldest first. */
  readonly #taken = new Map<GroupKey, { readonly sinceMs: number; readonly isRepeat: boolean }>();
  /** The waiting groups by their rank, oldest first. A lower rank comes first. Each group waits at most once. */
  #queues: Set<GroupKey>[] = [];
  /** The group that `takeNext` has named last. */
  #called: GroupKey | null = null;
  readonly #elapsed: Elapsed;

  constructor(elapsed: Elapsed) {
    this.#elapsed = elapsed;
  }

  /**
   * Whether the group's confirmation may begin now. If so, it occupies a slot, and otherwise it joins the queue. Half of
   * the slots are kept for first confirmations, so that masters which are suspected again and again cannot delay a new
   * failure. `rankOf` is called only when slots are scarce.
   */
  admits(group: GroupKey, isRepeat: boolean, rankOf: () => number, nowMs: number): boolean {
    this.#taken.delete(group);
    const free = this.#freeSlots(nowMs);
    if (isRepeat && free <= LIMITS.failoversAtOnce / 2) return false;
    if (free === 0 || (group !== this.#called && this.isCongested())) {
      if (this.waits(group)) return false;
      const rank = rankOf();
      while (this.#queues.length <= rank) this.#queues.push(new Set());
      this.#queues[rank]?.add(group);
      return false;
    }
    this.#taken.set(group, { sinceMs: nowMs, isRepeat });
    return true;
  }

  /** Takes the first group out of the queue, if a slot is free. The caller runs its rules, which ask `admits` again. */
  takeNext(nowMs: number): GroupKey | null {
    const queue = this.#queues.find(({ size }) => size > 0);
    const [first = null] = queue !== undefined && this.#freeSlots(nowMs) > 0 ? queue : [];
    if (first !== null) queue?.delete(first);
    this.#called = first;
    return first;
  }

  waits(group: GroupKey): boolean {
    return this.#queues.some((queue) => queue.has(group));
  }

  /** Whether failovers are waiting for a slot. */
  isCongested(): boolean {
    return this.#queues.some(({ size }) => size > 0);
  }

  /** Whether some group is in its first attempt at a failover, or waits for it. Work that can wait is put off then. */
  areUnderWay(nowMs: number): boolean {
    if (this.isCongested()) return true;
    for (const { sinceMs, isRepeat } of this.#taken.values())
      if (!isRepeat && this.#elapsed(sinceMs, nowMs) < FAILOVER_SLOT_MS) return true;
    return false;
  }

  release(group: GroupKey): void {
    this.#taken.delete(group);
    for (const queue of this.#queues) queue.delete(group);
  }

  clear(): void {
    this.#taken.clear();
    this.#queues = [];
  }

  #freeSlots(nowMs: number): number {
    for (const [group, { sinceMs }] of this.#taken) {
      if (this.#elapsed(sinceMs, nowMs) < FAILOVER_SLOT_MS) break;
      this.#taken.delete(group);
    }
    return LIMITS.failoversAtOnce - this.#taken.size;
  }
}

/**
 * A server that was told to replicate loses its resync slot unless it starts within this time, and also if it is silent
 * for this long. A running resync has no time limit.
 */
const BEGINS_WITHIN_MS = 5_000;
const RANKS_KEPT_MS = 5_000;

type LetIn = { readonly ref: ReplicaRef; readonly sinceMs: number };

/**
 * Limits how many returning servers catch up at the same time. Each may need a full resync, and hundreds at once would
 * saturate the network and the masters' memory without finishing any sooner. Members that only switch to a new master
 * are not counted: they continue with a partial resync, and writers are waiting for them.
 *
 * Invariant: at most `limit` servers are admitted and not yet in sync. A server that never starts its resync, or stops
 * answering, loses its slot.
 */
export class Resyncs {
  readonly #limit: number;
  readonly #letIn = new Map<string, LetIn>();
  /** When a server of each rank was last refused a slot. */
  readonly #refusedMs = new Map<number, number>();
  #ranks: { readonly atMs: number; readonly rankOf: (group: string) => number } | null = null;

  constructor(limit: number = LIMITS.resyncsAtOnce) {
    this.#limit = limit;
  }

  /** The rank of a group (`ranksOf`). It is cached, because waiting servers and drills ask many times a second. */
  rankOf(state: MetadataState, group: string, nowMs: number): number {
    if (this.#ranks === null || nowMs - this.#ranks.atMs >= RANKS_KEPT_MS)
      this.#ranks = { atMs: nowMs, rankOf: ranksOf(state) };
    return this.#ranks.rankOf(group);
  }

  /**
   * Whether the server may start or continue catching up now. If so, it occupies a slot. A free slot is left for a
   * waiting server of a lower `rank`, whose group carries topics of a higher class.
   */
  admits(
    ref: ReplicaRef,
    evidenceOf: (ref: ReplicaRef) => ReplicaEvidence | null,
    nowMs: number,
    rank = 0,
  ): boolean {
    const key = replicaKey(ref);
    for (const [other, entry] of this.#letIn)
      if (!isUnderWay(entry, evidenceOf(entry.ref), nowMs)) this.#letIn.delete(other);
    if (this.#letIn.has(key)) return true;
    if (isOutranked(this.#refusedMs, rank, nowMs) || this.#letIn.size >= this.#limit) {
      this.#refusedMs.set(rank, nowMs);
      return false;
    }
    this.#letIn.set(key, { ref, sinceMs: nowMs });
    return true;
  }

  clear(): void {
    this.#letIn.clear();
    this.#refusedMs.clear();
  }
}

function isUnderWay({ sinceMs }: LetIn, evidence: ReplicaEvidence | null, nowMs: number): boolean {
  const answered = evidence?.answered ?? null;
  if (answered === null || answered.atMs - answered.answerMs < sinceMs)
    return nowMs - sinceMs < BEGINS_WITHIN_MS;
  const { follows, loading } = answered.report;
  if (nowMs - (evidence?.reportAtMs ?? 0) > BEGINS_WITHIN_MS) return false;
  if (loading || follows?.syncing === true) return true;
  return follows?.linkUp !== true && nowMs - sinceMs < BEGINS_WITHIN_MS;
}
