/**
 * A brake delays an automatic failover although the master is confirmed dead and a promotion would be lossless. There
 * are two: an operator's stop of automatic action, and the cool-down of a group that has just failed over. Both raise
 * an alert and are recorded in the history. Probing continues under both.
 *
 * A stop covers the tier, an IDC or a group. The state checks it again when it applies a command, so a stop that is
 * committed first wins. A failover that has already fenced the group continues, because a fenced group serves nobody.
 */

import type { DeathKind } from '../detection/confirmation.ts';
import { cooldownSilenceOfGroup } from '../detection/cooldown.ts';
import { unreachable } from '../primitives/assert.ts';
import { commandFor, commandLine } from '../primitives/command-line.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { findReplica } from '../state/queries.ts';
import type { AutomaticStop, BrokerGroup, FencingReason, MetadataState } from '../state/state.ts';
import { closedSites } from '../state/tier/stops.ts';
import type { GroupRun } from './group-run.ts';

export type Brake = { readonly outcome: 'automaticStopped' | 'coolingDown'; readonly message: string };

/** The command that lifts a stop, as an operator may copy it. */
export function lifting({ scope }: AutomaticStop, group: Pick<BrokerGroup, 'cluster' | 'name'>): string {
  switch (scope.kind) {
    case 'all':
      return 'pollux automation resume --all';
    case 'idc':
      return commandLine('automation resume', [], { idc: scope.site });
    case 'group':
      return commandLine('automation resume', [], { group: group.name, cluster: group.cluster });
    default:
      return unreachable(scope);
  }
}

export const authorOf = ({ by, reason }: AutomaticStop): string => (reason === '' ? by : `${by} (${reason})`);

/**
 * The reason to hold a failover back while an operator has paused automation. `fate` says what happened to the master,
 * and begins the message.
 */
export function stopBrake(group: BrokerGroup, fate: string, stop: AutomaticStop): Brake {
  return {
    outcome: 'automaticStopped',
    message:
      `${fate}, but automatic action is stopped by ${authorOf(stop)}. ` +
      `Lift that with ${lifting(stop, group)}, or fail over by hand with ${commandFor(group, 'group failover')}.`,
  };
}

/** The reason to hold a failover back if all candidates with the most data are in IDCs where automation is paused. */
export function closedBrake(
  state: Pick<MetadataState, 'stops'>,
  group: BrokerGroup,
  furthest: readonly ReplicaId[],
  reason: FencingReason,
): Brake | null {
  const closed = closedSites(state, reason);
  const siteOf = (id: ReplicaId) => findReplica(group, id)?.site;
  const stop = state.stops.find(
    ({ scope }) => scope.kind === 'idc' && furthest.some((id) => siteOf(id) === scope.site),
  );
  const allClosed = furthest.every((id) => {
    const site = siteOf(id);
    return site !== undefined && closed.has(site);
  });
  if (stop === undefined || !allClosed) return null;
  return {
    outcome: 'automaticStopped',
    message:
      `Master ${group.master} needs a successor, but every candidate with all the data (${furthest.join(', ')}) is in an IDC where automatic action ` +
      `is stopped by ${authorOf(stop)}. Lift that with ${lifting(stop, group)}, or fail over by hand with ` +
      `${commandFor(group, 'group failover')}.`,
  };
}

/** The reason to hold a failover back until a master has been silent for as long as the cool-down demands, or null. */
export function cooldownBrake(
  state: Pick<MetadataState, 'history'>,
  group: BrokerGroup,
  death: { readonly replica: ReplicaId; readonly kind: DeathKind },
  silentMs: number,
  now: Instant,
): Brake | null {
  const { cooldown } = group;
  if (cooldown === null || death.kind !== 'silence') return null;
  const leftMs = cooldownSilenceOfGroup(state, group, now.wallMs) - silentMs;
  if (leftMs <= 0) return null;
  return {
    outcome: 'coolingDown',
    message:
      `Master ${death.replica} is silent, but the group has just failed over (${commandLine('history show', [cooldown.recordId])}). ` +
      `So the master is replaced only if it stays silent for another ${Math.ceil(leftMs / 1_000)} s. Check the network and the load. ` +
      `To fail over at once, run: ${commandFor(group, 'group acknowledge')}`,
  };
}

/**
 * The time left of the cool-down after a failover. It ends by the recorded wall time or by this leader's monotonic
 * time, whichever is earlier, so that a wrong clock cannot prolong it.
 */
export function cooldownLeftMs({ cooldown, cooldownMs }: BrokerGroup, run: GroupRun, now: Instant): number {
  if (cooldown === null) return 0;
  const byWallMs = cooldown.sinceWallMs + cooldownMs - now.wallMs;
  return Math.min(byWallMs, run.phaseSinceMs + cooldownMs - now.monotonicMs);
}
