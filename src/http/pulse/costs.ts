/**
 * What one more failure would cost each group. A forecast takes about a millisecond, and most groups have the same
 * settings and placement of servers (their layout). So groups that differ in nothing but their names and offsets share
 * one forecast.
 */
import type { PulseGroup } from '../../contract/pulse.ts';
import type { ServerFigures } from '../../core/node/server-health.ts';
import { viewOfBrokerSet, viewOfGroup } from '../../core/node/views.ts';
import { isAutomaticStopped } from '../../core/state/queries.ts';
import { stopOfBrokerSet } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { costOfNextFailure } from '../../core/what-if/next-failure.ts';
import type { Present, View } from '../../core/what-if/present.ts';
import { PULSE_LIMITS } from './limits.ts';
import type { PulseSubject, Seen } from './rows.ts';

type NextFailure = PulseGroup['nextFailure'];

const viewOf = (
  subject: PulseSubject,
  servers: readonly ServerFigures[],
  { state, figures }: Seen,
): View | null =>
  subject.kind === 'group'
    ? viewOfGroup(figures, subject.value, servers)
    : viewOfBrokerSet(figures, state, subject.value.name, servers);

function layoutOfGroup(group: BrokerGroup, { state, present }: Seen): unknown[] {
  const { replicas, cooldown, givenUp, retained, restored } = group;
  const rules = group.syncSets.map(({ rule, members, leaving }) => [
    rule,
    leaving,
    members.map(({ replica, caughtUp }) => [replicas.findIndex(({ id }) => id === replica), caughtUp]),
  ]);
  const hasPast = givenUp.length > 0 || retained !== undefined || restored !== undefined;
  return [
    hasPast ? group.key : group.kind,
    [
      group.phase.kind,
      group.watchOnly,
      group.policy,
      group.onShortage,
      group.timeFenceSeconds,
      group.usersIn,
    ],
    cooldown !== null && present.wallMs < cooldown.sinceWallMs + group.cooldownMs,
    isAutomaticStopped(state, group) !== null,
    rules,
    replicas.map(({ id: _id, endpoints: _endpoints, incarnation: _process, ...rest }) => rest),
  ];
}

/** A cache key of everything that a forecast reads of a group, except names and offsets. */
function layoutOf(view: View, servers: readonly ServerFigures[], seen: Seen): string {
  const ofServers = view.servers.map(({ site, reachedBy, report }, position) => {
    const health = servers[position]?.health;
    return [site, health?.role, health?.state, reachedBy.toSorted(), report?.traits?.priority];
  });
  if (view.kind === 'group') return JSON.stringify([layoutOfGroup(view.group, seen), ofServers]);
  if (view.kind === 'routesOnly') return view.kind;
  const { set } = view;
  const isStopped = stopOfBrokerSet(seen.state, set) !== null;
  return JSON.stringify([set.policy, set.onShortage, set.unproven, isStopped, ofServers]);
}

const tierText = ({ leader, nodes, stops, avoided }: Present): string =>
  JSON.stringify([leader, nodes, stops.length, stops.at(-1), [...avoided]]);

export class FailureCosts {
  /**
   * The cached forecasts, by layout (see `layoutOf`). The cache is cleared when `generation` rises, and after
   * `forecastKeptMs`.
   */
  readonly #byLayout = new Map<string, NextFailure>();
  #generation = 0;
  #tier = '';
  #sinceMs = -Infinity;
  #forecastMsLeft = 0;

  /**
   * A counter that rises when the leader, the nodes or the pauses of automation change. Costs of an earlier generation
   * are invalid.
   */
  get generation(): number {
    return this.#generation;
  }

  /** Call before each pass over all groups. It resets the time budget, and drops outdated forecasts. */
  renew(present: Present, nowMs: number): void {
    this.#forecastMsLeft = PULSE_LIMITS.forecastMsPerFrame;
    const tier = tierText(present);
    if (tier !== this.#tier) this.#generation += 1;
    else if (nowMs - this.#sinceMs < PULSE_LIMITS.forecastKeptMs) return;
    [this.#tier, this.#sinceMs] = [tier, nowMs];
    this.#byLayout.clear();
  }

  /**
   * Returns the forecast that all groups with this layout share, so its text may name another group's servers. Returns
   * `later` if this pass has used up its time budget.
   */
  costOf(subject: PulseSubject, servers: readonly ServerFigures[], seen: Seen): NextFailure | 'later' {
    const view = viewOf(subject, servers, seen);
    if (view === null) return null;
    const layout = layoutOf(view, servers, seen);
    if (!this.#byLayout.has(layout)) {
      if (this.#forecastMsLeft <= 0) return 'later';
      const startedMs = performance.now();
      this.#byLayout.set(layout, costOfNextFailure(seen.present, view));
      this.#forecastMsLeft -= performance.now() - startedMs;
    }
    return this.#byLayout.get(layout) ?? null;
  }

  /**
   * A forecast with this group's own text. A cached one is used only if its cost is `nothing`, because the texts of
   * other costs name servers.
   */
  inWords(subject: PulseSubject, servers: readonly ServerFigures[], seen: Seen): NextFailure {
    const view = viewOf(subject, servers, seen);
    if (view === null) return null;
    const shared = this.#byLayout.get(layoutOf(view, servers, seen));
    return shared?.cost === 'nothing' ? shared : costOfNextFailure(seen.present, view);
  }
}
