/**
 * Decides how often this node probes each Redis group. A group in doubt is under *close watch*: every node probes each
 * of its servers every `probeIntervalMs`, and the leader runs its rules after each probe. A group in which nothing has
 * happened for a while is *steady*, and costs little (`src/redis/probe-pace.ts`). No decision rests on a steady
 * group's evidence alone, because whatever could lead to one ends that state first.
 *
 * Brokers that send heartbeats set their own pace, and their groups stay in this list so that the leader's sweep
 * notices their silence.
 */

import type { GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { findGroup } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import type { GroupPace } from './effects.ts';

/**
 * How long a group stays under close watch, by the cause. `needed`: a rule needs further probes. `changed`: a commit, an
 * action or a probe has changed something. `slow`: a probe is overdue, and its answer or timeout follows within this time.
 * `told`: the leader has asked for the close watch, and repeats that twice a second while it lasts.
 */
const CLOSE_WATCH_MS = { needed: 3_000, changed: 3_000, slow: 600, told: 1_100 } as const;

/**
 * The same for a group that is in sync (`detection/group-in-sync.ts`), if its tier is large. While hundreds of groups are
 * adopted or fail over, the probes of the finished groups would otherwise delay the waiting groups.
 */
const CLOSE_WATCH_IF_IN_SYNC_MS = { ...CLOSE_WATCH_MS, changed: 300 } as const;

/**
 * A node of a large tier watches all groups closely only after it has heard no leader for this long. During a mere
 * election the probes would be too far apart to help, and their load could cause the next election.
 */
const LEADERLESS_MS = 3_000;

const steadyPace = ({ key, master, detectionMs }: BrokerGroup, leads: boolean): GroupPace => ({
  group: key,
  steady: { master: leads ? master : null, detectionMs },
});

type Watched = { readonly group: GroupKey; untilMs: number; untilIfInSyncMs: number };

export class CloseWatch {
  readonly #state: () => MetadataState;
  readonly #isInSync: (group: BrokerGroup) => boolean;
  readonly #close = new Map<GroupKey, Watched>();
  /** The groups that came under close watch since `takeBegun` was last called. */
  #begun: GroupKey[] = [];

  constructor(state: () => MetadataState, isInSync: (group: BrokerGroup) => boolean) {
    this.#state = state;
    this.#isInSync = isInSync;
  }

  /** The groups under close watch. The map is live. */
  groups(): ReadonlyMap<GroupKey, Watched> {
    return this.#close;
  }

  has(group: GroupKey): boolean {
    return this.#close.has(group);
  }

  /** Puts a group under close watch, or keeps it there. */
  doubt(group: GroupKey, { monotonicMs }: Instant, kind: keyof typeof CLOSE_WATCH_MS = 'needed'): void {
    const untilMs = monotonicMs + CLOSE_WATCH_MS[kind];
    const untilIfInSyncMs = monotonicMs + CLOSE_WATCH_IF_IN_SYNC_MS[kind];
    const watched = this.#close.get(group);
    if (watched !== undefined) {
      watched.untilMs = Math.max(watched.untilMs, untilMs);
      watched.untilIfInSyncMs = Math.max(watched.untilIfInSyncMs, untilIfInSyncMs);
    } else if (this.#state().groups.has(group)) {
      this.#close.set(group, { group, untilMs, untilIfInSyncMs });
      this.#begun.push(group);
    }
  }

  doubtAll(now: Instant): void {
    for (const group of this.#state().groups.keys()) this.doubt(group, now);
  }

  /** This node has heard no leader for `silentMs`. */
  leaderSilent(silentMs: number, now: Instant): void {
    if (this.#state().groups.size <= LIMITS.groupsOfSmallTier || silentMs >= LEADERLESS_MS)
      this.doubtAll(now);
  }

  /** This node has gained or lost leadership. Returns the new paces of the groups that stay steady. */
  leadershipChanged(leads: boolean, now: Instant): GroupPace[] {
    const { groups } = this.#state();
    const paces: GroupPace[] = [];
    for (const group of groups.values()) {
      const isSteady = group.phase.kind === 'active' && !this.has(group.key);
      if (isSteady && groups.size > LIMITS.groupsOfSmallTier) paces.push(steadyPace(group, leads));
      else this.doubt(group.key, now);
    }
    return paces;
  }

  /** The Redis groups that the leader asks the other nodes to watch closely: all but those whose watch is about to end early. */
  groupsToTell({ monotonicMs }: Instant): GroupKey[] {
    return [...this.#close.values()].flatMap(({ group: key, untilIfInSyncMs }) => {
      const group = findGroup(this.#state(), key);
      if (group?.kind !== 'redis') return [];
      const isAboutToEnd = untilIfInSyncMs <= monotonicMs + CLOSE_WATCH_IF_IN_SYNC_MS.changed;
      return isAboutToEnd && this.#mayEndEarly(group) ? [] : [key];
    });
  }

  #mayEndEarly(group: BrokerGroup): boolean {
    return this.#state().groups.size > LIMITS.groupsOfSmallTier && this.#isInSync(group);
  }

  takeBegun(): readonly GroupKey[] {
    if (this.#begun.length === 0) return NONE;
    const begun = this.#begun;
    this.#begun = [];
    return begun;
  }

  /** Ends the close watch of groups without a recent doubt, and returns their new paces. */
  endLapsed(
    { monotonicMs }: Instant,
    leads: boolean,
    isSettled: (group: GroupKey, untilMs: number) => boolean,
  ): GroupPace[] {
    const state = this.#state();
    const paces: GroupPace[] = [];
    for (const watched of this.#close.values()) {
      if (monotonicMs < watched.untilIfInSyncMs) continue;
      const key = watched.group;
      const group = findGroup(state, key);
      const untilMs = group !== null && this.#mayEndEarly(group) ? watched.untilIfInSyncMs : watched.untilMs;
      if (monotonicMs < untilMs || (group !== null && !isSettled(key, untilMs))) continue;
      if (group !== null && group.kind !== 'redis') continue;
      this.#close.delete(key);
      if (group !== null) paces.push(steadyPace(group, leads));
    }
    return paces;
  }
}

const NONE: readonly GroupKey[] = [];
