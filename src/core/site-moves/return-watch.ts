/**
 * Tracks how long each group's servers have been healthy in its home IDC, where its master normally runs. That decides
 * whether a return may move the master back yet, and which groups return automatically. A new leader starts counting
 * from zero. That costs time, but never moves a master into an IDC that was healthy for less time than required.
 */

import { isNamed } from '../alerts/board.ts';
import { cooldownLeftMs } from '../leader/brakes.ts';
import type { Context } from '../leader/context.ts';
import type { GroupKey, ReplicaId, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { activeSyncSet, isAutomaticStopped, masterOf } from '../state/queries.ts';
import { AUTOMATIC_BY } from '../state/rotations/report-queries.ts';
import { homeOf, hostsReplica, returnRuleOf, stateOfIdc } from '../state/site-moves/drill-queries.ts';
import type { AutomaticStop, BrokerGroup } from '../state/state.ts';

/**
 * The input of `whyNotWell`. A group's servers in its home IDC are healthy if they are members of the sync set, have
 * caught up, follow the master, and are each reached by a majority of the nodes.
 */
export type HomeView = {
  readonly group: BrokerGroup;
  readonly idc: SiteName;
  /** Whether the replica follows the master, with its link up and no resync running. */
  readonly isLinked: (replica: ReplicaId) => boolean;
  /** How many nodes reach the replica now. */
  readonly observerReports: (replica: ReplicaId) => number;
  readonly voters: number;
};

/** The group's first health problem, as one sentence. Null if it is healthy. */
export function whyNotWell({ group, idc, isLinked, observerReports, voters }: HomeView): string | null {
  if (group.phase.kind !== 'active') return `${group.key} is ${group.phase.kind}`;
  const syncSet = activeSyncSet(group);
  if (syncSet === null || syncSet.degraded) return `the sync set of ${group.key} is degraded`;
  const lagging = syncSet.members.find(({ caughtUp }) => !caughtUp);
  if (lagging !== undefined) return `${lagging.replica} has not caught up`;
  for (const { id, site, leaving } of group.replicas) {
    if (site !== idc || leaving || id === group.master) continue;
    if (!syncSet.members.some(({ replica }) => replica === id)) return `${id} is not in the sync set`;
    if (!isLinked(id)) return `${id} does not follow the master`;
    const reached = observerReports(id);
    if (2 * reached <= voters) return `${id} is reached by ${reached} of ${voters} nodes`;
  }
  return null;
}

const SAMPLE_EVERY_MS = 250;
/** After a longer gap between two samples, the healthy time starts again from zero. */
const SAMPLE_GAP_MS = 1_500;
/** A drill that was proposed and not seen to begin is proposed again after this time. */
const BEGIN_TIMEOUT_MS = 5_000;
/** The concurrency limits of an automatic return. */
const AUTOMATIC = { parallel: 1, resyncs: 1 } as const;

/** Whether the replica follows the group's master now, with its link up and no full resync running. */
export function isLinkedTo(context: Context, group: BrokerGroup, replica: ReplicaId, now: Instant): boolean {
  const report = context.freshReport(group, replica, now);
  return (
    report?.loading === false &&
    report.follows?.linkUp === true &&
    !report.follows.syncing &&
    report.follows.address === masterOf(group)?.endpoints.replication
  );
}

export function isSyncing(context: Context, group: GroupKey, replica: ReplicaId): boolean {
  const report = context.evidenceStore.of({ group, replica })?.answered?.report;
  return report?.loading === true || report?.follows?.syncing === true;
}

export class ReturnWatch {
  readonly #context: Context;
  /** Since when each group has been healthy in its home IDC, and when it was last sampled. */
  readonly #well = new Map<GroupKey, { readonly idc: SiteName; readonly sinceMs: number; seenMs: number }>();
  #lastSampleMs = Number.NEGATIVE_INFINITY;
  #proposedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
  }

  clear(): void {
    this.#well.clear();
    this.#proposedMs = Number.NEGATIVE_INFINITY;
  }

  /** Forgets a removed group, so that a later group of the same name starts from zero. */
  forget(group: GroupKey): void {
    this.#well.delete(group);
  }

  /** Notes that a drill has begun, so that the next automatic return may be proposed as soon as it is over. */
  begun(): void {
    this.#proposedMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether the next sample of the groups is due. If so, the interval starts again. */
  isDue(now: Instant): boolean {
    if (now.monotonicMs - this.#lastSampleMs < SAMPLE_EVERY_MS) return false;
    this.#lastSampleMs = now.monotonicMs;
    return true;
  }

  /** Samples a group's health in that IDC. Returns the problem, or null. */
  sample(group: BrokerGroup, idc: SiteName, now: Instant): string | null {
    const context = this.#context;
    const why = whyNotWell({
      group,
      idc,
      isLinked: (replica) => isLinkedTo(context, group, replica, now),
      observerReports: (replica) => this.#nodesThatReach(group, replica, now),
      voters: context.options.voters.length,
    });
    const kept = this.#well.get(group.key);
    if (why !== null) this.#well.delete(group.key);
    else if (kept?.idc === idc && now.monotonicMs - kept.seenMs <= SAMPLE_GAP_MS)
      kept.seenMs = now.monotonicMs;
    else this.#well.set(group.key, { idc, sinceMs: now.monotonicMs, seenMs: now.monotonicMs });
    return why;
  }

  /**
   * Describes the operator's pause of automation that blocks the group's return into this IDC. Null if there is none.
   */
  stopOf(group: BrokerGroup, idc: SiteName): string | null {
    const state = this.#context.state();
    const isThere = ({ scope }: AutomaticStop): boolean => scope.kind === 'idc' && scope.site === idc;
    const stop = isAutomaticStopped(state, group) ?? state.stops.find(isThere) ?? null;
    return stop === null ? null : `automatic action is stopped by ${stop.by} (${stop.reason})`;
  }

  /** Why the group cannot be moved to its home IDC now, or null. */
  whyNotYet(group: BrokerGroup, idc: SiteName, healthyMs: number, now: Instant): string | null {
    const context = this.#context;
    const stopped = this.stopOf(group, idc);
    if (stopped !== null) return stopped;
    const cooldownMs = cooldownLeftMs(group, context.run(group.key, now), now);
    if (cooldownMs > 0) return `it failed over, and its cool-down lasts another ${Math.ceil(cooldownMs)} ms`;
    const why = this.sample(group, idc, now);
    if (why !== null) return why;
    const wellMs = now.monotonicMs - (this.#well.get(group.key)?.sinceMs ?? now.monotonicMs);
    return wellMs >= healthyMs ? null : `well for ${Math.floor(wellMs)} of ${healthyMs} ms`;
  }

  /**
   * Proposes an automatic return of the groups that have a return rule and have been healthy in their home IDC for long
   * enough.
   */
  proposeReturns(now: Instant): void {
    if (!this.isDue(now) || now.monotonicMs - this.#proposedMs < BEGIN_TIMEOUT_MS) return;
    const state = this.#context.state();
    const chosen: BrokerGroup[] = [];
    let idc: SiteName | null = null;
    if (state.returnRules.size === 0) return;
    if (this.#context.alerts.list().some((alert) => isNamed(alert, 'errorsAfterMove'))) return;
    for (const group of state.groups.values()) {
      const home = this.#automaticHome(group, now);
      if (home === null || (idc !== null && home !== idc)) continue;
      idc = home;
      chosen.push(group);
      if (chosen.length >= LIMITS.groupsPerNamedDrill) break;
    }
    if (idc !== null) this.#begin(idc, chosen, now);
  }

  #automaticHome(group: BrokerGroup, now: Instant): SiteName | null {
    const state = this.#context.state();
    const rule = returnRuleOf(state, group.key);
    const master = masterOf(group);
    if (rule === null || rule.returnAfterMs === null || master === null || group.watchOnly) return null;
    const home = rule.preferredIdc;
    if (master.site === home || !hostsReplica(group, home)) return null;
    // A group that an operator has evacuated stays away until that IDC is opened again.
    if (stateOfIdc(state, home) !== 'active' || homeOf(state, group.key) !== home) return null;
    return this.whyNotYet(group, home, rule.returnAfterMs, now) === null ? home : null;
  }

  #begin(idc: SiteName, groups: readonly BrokerGroup[], now: Instant): void {
    const context = this.#context;
    this.#proposedMs = now.monotonicMs;
    // If the return fails, the group has to be healthy for the full time again before the next attempt.
    for (const { key } of groups) this.#well.delete(key);
    context.log('info', 'drill.returning', { idc, groups: groups.map(({ key }) => key) });
    context.emit({
      kind: 'propose',
      command: {
        type: 'drill.begin',
        drillId: context.newRecordId(),
        kind: 'return',
        idc,
        groups: groups.map(({ key }) => key),
        ...AUTOMATIC,
        healthyMs: 0,
        by: AUTOMATIC_BY,
        wallMs: now.wallMs,
      },
      requester: null,
    });
  }

  #nodesThatReach(group: BrokerGroup, replica: ReplicaId, now: Instant): number {
    const ref = { group: group.key, replica };
    const own = this.#context.evidenceStore.of(ref);
    const heardAgoMs = now.monotonicMs - (own?.heardAtMs ?? Number.NEGATIVE_INFINITY);
    const isHeard = heardAgoMs < group.detectionMs && own?.link !== 'down';
    return (isHeard ? 1 : 0) + this.#context.nodesThatReach(ref, now).length;
  }
}
