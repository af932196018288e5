/**
 * The leader's features that work across groups. `Coordinator` calls each hook on all of them, in the order of the one
 * list below. A new feature needs only an entry there.
 */

import { releaseReaders } from '../failover/redis/maintenance/readers.ts';
import { RedisReleases } from '../failover/redis/redis-releases.ts';
import { createReleases } from '../failover/redis/releases.ts';
import { BrokerSets } from '../failover/rocketmq/broker-sets.ts';
import type { Context } from '../leader/context.ts';
import type { Instant } from '../primitives/instant.ts';
import { RotationDriver } from '../rotations/rotation-driver.ts';
import { SessionRegistry } from '../sessions/registry.ts';
import { ProbedGaps } from '../site-moves/probed-gaps.ts';
import { ReturnWatch } from '../site-moves/return-watch.ts';
import { DrillDriver } from '../site-moves/site-moves.ts';
import { StalledRows } from '../site-moves/stalled-rows.ts';
import type { AppliedCommand } from '../state/apply.ts';
import type { BrokerGroup } from '../state/state.ts';
import { ExpiringStops } from './expiring-stops.ts';
import { FailingSendAlerts } from './failing-sends.ts';
import { GatewayAlerts } from './gateway-alerts.ts';
import { OutageWatch } from './outage-watch.ts';
import { clearAlertsOfAddedTopics } from './stream-alerts.ts';

/** Hooks are called on followers too. A feature checks `Context.leads` before it acts. */
type LeaderFeature = {
  /** Before the groups are supervised. `isCurrent`: this node's state is known to be up to date. */
  tick?(now: Instant, isCurrent: boolean): void;
  /** After the groups were supervised. */
  endTick?(now: Instant): void;
  /** The term or this node's role has changed. Everything that was under way is void. */
  leadershipChanged?(): void;
  /** A committed command was applied, or refused by its rule. */
  applied?(applied: AppliedCommand, index: number, now: Instant): void;
  /** Called before the evidence about the group's servers is dropped. */
  groupRemoved?(group: BrokerGroup, now: Instant): void;
  /** A snapshot has replaced the whole state. */
  restored?(): void;
  /** Consensus did not accept the commands that were last proposed. */
  proposalsRefused?(): void;
};

/** All features in the order of their hooks, and by name those that also handle requests or messages. */
export type LeaderFeatures = {
  readonly all: readonly LeaderFeature[];
  readonly drills: DrillDriver;
  readonly probedGaps: ProbedGaps;
  readonly rotations: RotationDriver;
  readonly brokerSets: BrokerSets;
  readonly sessions: SessionRegistry;
};

export function createLeaderFeatures(context: Context): LeaderFeatures {
  const sessions = new SessionRegistry(context);
  const releases = createReleases(context);
  const redisReleases = new RedisReleases(context);
  const brokerSets = new BrokerSets(context);
  const probedGaps = new ProbedGaps(context);
  const drills = new DrillDriver(context, new ReturnWatch(context), brokerSets.plannedElections, probedGaps);
  const rotations = new RotationDriver(context, brokerSets.plannedElections, probedGaps);
  const expiringStops = new ExpiringStops(context);

  const all: readonly LeaderFeature[] = [
    { tick: (now) => context.refusedCommands.tick(now) },
    new OutageWatch(context),
    new StalledRows(context),
    { tick: releases.proceed, groupRemoved: releases.removed },
    { groupRemoved: (group, now) => releaseReaders(context, group, now) },
    {
      tick: (now) => redisReleases.tick(now),
      leadershipChanged: () => redisReleases.clear(),
      applied: ({ command }, _index, now) => redisReleases.applied(command, now),
    },
    { leadershipChanged: () => probedGaps.clear() },
    // Rotations run before drills. If a rotation pauses itself in this tick, its pause then enters the log before the
    // drill's next move of a master, and the state refuses that move.
    {
      tick: (now) => rotations.tick(now),
      leadershipChanged: () => rotations.clear(),
      applied: ({ command, result }, _index, now) => rotations.applied(command, result, now),
    },
    {
      tick: (now) => drills.tick(now),
      leadershipChanged: () => drills.clear(),
      applied: ({ command }, _index, now) => drills.applied(command, now),
    },
    {
      tick: (now) => brokerSets.tick(now),
      leadershipChanged: () => brokerSets.clear(),
      applied: ({ command, result }, index, now) => brokerSets.applied(command, result, index, now),
      proposalsRefused: () => brokerSets.proposalsRefused(),
    },
    {
      tick(now, isCurrent) {
        if (isCurrent) expiringStops.proceed(now);
      },
      leadershipChanged: () => expiringStops.clear(),
    },
    {
      endTick: (now) => sessions.tick(now),
      leadershipChanged: () => sessions.clear(),
      applied({ command, result }, index) {
        if (result.ok) sessions.applied(command, index);
      },
      restored: () => sessions.restored(),
    },
    new GatewayAlerts(context, sessions),
    new FailingSendAlerts(context, sessions),
    { applied: (applied) => clearAlertsOfAddedTopics(context, applied) },
  ];
  return { all, drills, probedGaps, rotations, brokerSets, sessions };
}
