/**
 * The intervals between probes. The core says which groups are under close watch, and all others are steady. Every kind
 * of probe has a budget per second, and its interval grows once there are too many servers for it.
 */
import type { GroupPace } from '../core/leader/effects.ts';
import type { GroupKey } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { RateLimit } from '../core/primitives/rate-limit.ts';

/** Probes per second, over all groups. */
const BUDGETS = {
  /** Full probes of servers under close watch. The budget shrinks towards the least while the node is overloaded. */
  close: { most: 600, least: 200 },
  /** The leader's full and light probes of steady masters. */
  masters: 100,
  light: 1_000,
  /** Full probes of the other steady servers. */
  others: 24,
  /** Groups whose slaves the leader pings because they owe an acknowledgement. */
  slavePings: 200,
} as const;
/**
 * A period counts as overloaded if a third of its probes were sent or answered late. The node then halves the budget of
 * close watch, and otherwise raises it by a step (additive increase, multiplicative decrease). Without this, an overload
 * of the node or of the servers' hosts would keep itself alive, because late answers put groups under close watch.
 */
const OVERLOAD = { lateMs: 40, periodMs: 250, step: 50 } as const;
/** No budget makes the interval between full probes longer than `longest`. */
const STEADY_MS = { shortest: 1_000, longest: 10_000 } as const;
const LONGEST_CLOSE_MS = 5_000;
/**
 * With many groups, some answer is late all the time, and each would begin a close watch. So each group beyond
 * `groupsOfSmallTier` gives the probes of a slow pace a millisecond more before they count as overdue, up to this limit.
 */
const LONGEST_GRACE_MS = 250;
/** A steady master gets this many light probes within its group's detection time. */
const LIGHT_PROBES_PER_DETECTION = 4;
/** The most steady masters whose offset is sampled at every probe interval, which the fastest detection needs. */
const QUICK_MASTERS = 100;
/**
 * The groups that are probed in one wake-up, because waking the thread costs more than a probe does. With many groups the
 * thread is awake anyway, and a failover should not wait behind a large batch.
 */
const GROUPS_PER_BATCH = { first: 40, further: 10 } as const;
/** Multiples of the golden ratio spread any number of batches evenly over an interval. */
const BATCH_SPACING = 0.618_034;

export type PacedGroup = {
  readonly key: GroupKey;
  /** The share of an interval after which the group's batch is probed. */
  readonly phase: number;
  steady: GroupPace['steady'];
  servers: number;
  /** Those of `servers` that are at a lost site. They are only dialled, so they take nothing from the budgets here. */
  lostServers: number;
};

const spreadMs = (count: number, perSecond: number): number => Math.ceil((count * 1_000) / perSecond);

export class ProbePaces {
  readonly #probeIntervalMs: number;
  readonly #groups = new Map<GroupKey, PacedGroup>();
  readonly #quick = new Set<PacedGroup>();
  #groupsSeen = 0;
  #servers = 0;
  #closeServers = 0;
  readonly slavePings = new RateLimit(BUDGETS.slavePings);
  #closeBudget: number = BUDGETS.close.most;
  #period = { sinceMs: Number.NEGATIVE_INFINITY, late: 0, all: 0 };

  constructor(probeIntervalMs: number) {
    this.#probeIntervalMs = probeIntervalMs;
  }

  addServer(key: GroupKey): PacedGroup {
    let group = this.#groups.get(key);
    if (group === undefined) {
      const batch = Math.max(
        0,
        1 + Math.floor((this.#groupsSeen - GROUPS_PER_BATCH.first) / GROUPS_PER_BATCH.further),
      );
      const phase = (batch * BATCH_SPACING) % 1;
      this.#groupsSeen += 1;
      group = { key, phase, steady: null, servers: 0, lostServers: 0 };
      this.#groups.set(key, group);
    }
    this.#count(group, 1);
    return group;
  }

  removeServer(group: PacedGroup): void {
    this.#count(group, -1);
    if (group.servers > 0) return;
    this.#groups.delete(group.key);
    this.#quick.delete(group);
  }

  set({ group: key, steady }: GroupPace): void {
    const group = this.#groups.get(key);
    if (group === undefined) return;
    this.#closeServers +=
      (Number(steady === null) - Number(group.steady === null)) * (group.servers - group.lostServers);
    group.steady = steady;
    this.#quick.delete(group);
  }

  countLost(group: PacedGroup, servers: number): void {
    group.lostServers += servers;
    if (group.steady === null) this.#closeServers -= servers;
  }

  closeMs(): number {
    const budgetedMs = spreadMs(this.#closeServers, this.#closeBudget);
    // Whole multiples keep the batches in step while the number of servers changes.
    return (
      this.#probeIntervalMs *
      Math.max(1, Math.ceil(Math.min(LONGEST_CLOSE_MS, budgetedMs) / this.#probeIntervalMs))
    );
  }

  /** `delayMs` is the lateness of the probe's timer, plus the answer time beyond this connection's shortest. */
  noteAnswer(delayMs: number, nowMs: number): void {
    const period = this.#period;
    period.all += 1;
    if (delayMs > OVERLOAD.lateMs) period.late += 1;
    if (nowMs - period.sinceMs < OVERLOAD.periodMs) return;
    const { most, least } = BUDGETS.close;
    const budget = 3 * period.late > period.all ? this.#closeBudget / 2 : this.#closeBudget + OVERLOAD.step;
    this.#closeBudget = Math.min(most, Math.max(least, budget));
    this.#period = { sinceMs: nowMs, late: 0, all: 0 };
  }

  /** Whether so many groups are under close watch that they are probed less often than configured. */
  isOverBudget(): boolean {
    return this.closeMs() > this.#probeIntervalMs;
  }

  /** The interval between two full probes of a server. `isMaster` is true only at the leader. */
  fullMs({ steady }: PacedGroup, isMaster: boolean): number {
    if (steady === null) return this.closeMs();
    const budgetedMs = isMaster
      ? spreadMs(this.#groups.size, BUDGETS.masters)
      : spreadMs(this.#servers, BUDGETS.others);
    return Math.max(this.#probeIntervalMs, STEADY_MS.shortest, Math.min(STEADY_MS.longest, budgetedMs));
  }

  /** The interval between two light probes of a steady master. */
  lightMs(group: PacedGroup, wantsQuickSamples: boolean): number {
    if (!wantsQuickSamples) this.#quick.delete(group);
    else if (this.#quick.size < QUICK_MASTERS) this.#quick.add(group);
    if (this.#quick.has(group)) return this.#probeIntervalMs;
    const wantedMs = Math.min(
      STEADY_MS.shortest,
      (group.steady?.detectionMs ?? 0) / LIGHT_PROBES_PER_DETECTION,
    );
    return Math.max(this.#probeIntervalMs, Math.round(wantedMs), spreadMs(this.#groups.size, BUDGETS.light));
  }

  isLarge(): boolean {
    return this.#groups.size > LIMITS.groupsOfSmallTier;
  }

  /** The masters that are sampled at every probe interval get no grace, because their loss is judged the soonest. */
  graceMs(group: PacedGroup): number {
    if (this.#quick.has(group)) return 0;
    return Math.min(LONGEST_GRACE_MS, Math.max(0, this.#groups.size - LIMITS.groupsOfSmallTier));
  }

  #count(group: PacedGroup, servers: number): void {
    group.servers += servers;
    this.#servers += servers;
    if (group.steady === null) this.#closeServers += servers;
  }
}

/** The next time after `afterMs` at which the group's batch is due. It is at most `intervalMs` later. */
export function nextBatchMs({ phase }: PacedGroup, intervalMs: number, afterMs: number): number {
  const offsetMs = Math.round(phase * intervalMs);
  return offsetMs + (Math.floor((afterMs - offsetMs) / intervalMs) + 1) * intervalMs;
}
