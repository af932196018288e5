/**
 * The events between two committed states of a group, in the order of a Sentinel. A node that catches up may have
 * skipped the states in between. Clients wait for particular events, so they always get the whole sequence.
 */

import { InvariantError, unreachable } from '../../core/primitives/assert.ts';
import type { ReplicaId } from '../../core/primitives/identifiers.ts';
import { isAnnounced } from '../../core/state/groups/server-notes.ts';
import { findReplica, isCaughtUp, masterOf } from '../../core/state/queries.ts';
import type { BrokerGroup, FencingReason, GroupPhase, Replica } from '../../core/state/state.ts';
import { addressOf } from '../group-directory.ts';
import { downAfterMsOf } from '../records.ts';

/** How an event names a server: type, name and address, and for a slave its master. */
export function masterText(name: string, master: Replica): string {
  const { host, port } = addressOf(master);
  return `master ${name} ${host} ${port}`;
}

export function slaveText(name: string, slave: Replica, master: Replica): string {
  const own = addressOf(slave);
  const { host, port } = addressOf(master);
  return `slave ${own.host}:${own.port} ${own.host} ${own.port} @ ${name} ${host} ${port}`;
}

export const SWITCH_CHANNEL = '+switch-master';

export function switchText(name: string, old: Replica, master: Replica): string {
  const from = addressOf(old);
  const to = addressOf(master);
  return `${name} ${from.host} ${from.port} ${to.host} ${to.port}`;
}

/** One message on one channel, which every node publishes to its own subscribers. */
export type Publication = {
  readonly channel: string;
  readonly payload: string;
  /** Users who may not see this master do not get the event. */
  readonly masterName: string;
};

type Change = {
  readonly name: string;
  readonly before: BrokerGroup | null;
  readonly after: BrokerGroup | null;
  /** How many nodes must agree that a master is down. `+odown` shows this number. */
  readonly quorum: number;
  /** True if this node has already published that the last master is down. */
  readonly isToldDown: boolean;
};

const masterOfEpoch = (group: BrokerGroup): Replica => {
  const master = masterOf(group);
  if (master === null) throw new InvariantError(`group ${group.key} is served and has no master`);
  return master;
};

/**
 * The old master to announce when a restored group gets its first one; null for any other group. The backup may be older
 * than the master that clients use, so the switch is announced even if it names the same server twice.
 */
export const masterBeforeRestore = (group: BrokerGroup): Replica | null =>
  group.restored?.master === undefined ? null : findReplica(group, group.restored.master);

export function eventsOf(change: Change): readonly Publication[] {
  const { name, before, after, quorum } = change;
  const tell = (channel: string, payload: string): Publication => ({ channel, payload, masterName: name });
  if (after === null)
    return before === null ? [] : [tell('-monitor', masterText(name, masterOfEpoch(before)))];
  const master = masterOfEpoch(after);
  if (before === null) {
    const old = masterBeforeRestore(after);
    return [
      tell('+monitor', `${masterText(name, master)} quorum ${quorum}`),
      ...(old === null ? [] : [tell(SWITCH_CHANNEL, switchText(name, old, master))]),
      ...slaves(after).map((slave) => tell('+slave', slaveText(name, slave, master))),
    ];
  }
  const told = [...moved(change, before, after, tell), ...rebooted(before, after, name, tell)];
  for (const added of slaves(after).filter(({ id }) => findReplica(before, id) === null))
    told.push(tell('+slave', slaveText(name, added, master)));
  if (downAfterMsOf(before) !== downAfterMsOf(after)) {
    told.push(tell('+set', `${masterText(name, master)} down-after-milliseconds ${downAfterMsOf(after)}`));
  }
  return told;
}

type Tell = (channel: string, payload: string) => Publication;

const slaves = (group: BrokerGroup): readonly Replica[] =>
  group.replicas.filter((replica) => replica.id !== group.master && isAnnounced(replica));

/** True if the change of master was planned, so that the old master was alive when it began. */
function isPlanned(reason: FencingReason): boolean {
  switch (reason) {
    case 'switchover':
    case 'adoption':
      return true;
    case 'masterLost':
    case 'masterRestarted':
    case 'operatorFailover':
    case 'promotionFailed':
    case 'observed':
      return false;
    default:
      return unreachable(reason);
  }
}

const epochOf = (group: BrokerGroup): number =>
  group.phase.kind === 'active' ? group.epoch : group.phase.epoch;
const candidateOf = (group: BrokerGroup): Replica | null =>
  group.phase.kind === 'promoting' ? findReplica(group, group.phase.candidate) : null;

function moved(change: Change, before: BrokerGroup, after: BrokerGroup, tell: Tell): Publication[] {
  const { name } = change;
  const old = masterOfEpoch(before);
  const told: Publication[] = [];
  const isBegun = epochOf(after) > epochOf(before);
  if (isBegun) told.push(...begun(change, old, after, tell));
  const hasBeenMaster = after.phase.kind === 'active' && after.epoch > before.epoch;
  const chosen = hasBeenMaster ? masterOfEpoch(after) : candidateOf(after);
  if (chosen !== null && chosen.id !== old.id && (isBegun || before.phase.kind !== after.phase.kind)) {
    const wasSelected = !isBegun && before.phase.kind === 'promoting';
    if (!wasSelected) told.push(...selected(name, chosen, old, tell));
  }
  if (hasBeenMaster) told.push(...switched(change, old, masterOfEpoch(after), after, tell));
  told.push(...caughtUp(name, before, after, tell));
  return told;
}

function begun(
  { name, quorum, isToldDown }: Change,
  old: Replica,
  after: BrokerGroup,
  tell: Tell,
): Publication[] {
  const who = masterText(name, old);
  const isDown = after.phase.kind !== 'active' && !isPlanned(after.phase.reason);
  return [
    ...(isDown && !isToldDown ? [tell('+sdown', who)] : []),
    ...(isDown ? [tell('+odown', `${who} #quorum ${quorum}/${quorum}`)] : []),
    tell('+new-epoch', String(epochOf(after))),
    tell('+try-failover', who),
    tell('+failover-state-select-slave', who),
  ];
}

function selected(name: string, chosen: Replica, old: Replica, tell: Tell): Publication[] {
  const who = slaveText(name, chosen, old);
  return ['+selected-slave', '+failover-state-send-slaveof-noone', '+failover-state-wait-promotion'].map(
    (channel) => tell(channel, who),
  );
}

function switched(
  { name, isToldDown }: Change,
  old: Replica,
  master: Replica,
  after: BrokerGroup,
  tell: Tell,
): Publication[] {
  const who = masterText(name, old);
  // The last master was reinstated, so no slave has to move.
  if (master.id === old.id) {
    return [...(isToldDown ? [tell('-sdown', who), tell('-odown', who)] : []), tell('+failover-end', who)];
  }
  const others = slaves(after).filter(({ id }) => id !== old.id);
  return [
    tell('+promoted-slave', slaveText(name, master, old)),
    tell('+failover-state-reconf-slaves', who),
    ...(isToldDown ? [tell('-odown', who)] : []),
    tell(SWITCH_CHANNEL, switchText(name, old, master)),
    // The old master is announced last, as a slave of the new one.
    ...[...others, old].filter(isAnnounced).map((slave) => tell('+slave', slaveText(name, slave, master))),
  ];
}

const follows = (group: BrokerGroup, slave: Replica): boolean =>
  isActive(group.phase) && isCaughtUp(group, slave);

/**
 * The failover is over once all slaves follow the new master, apart from those that are down and the old master,
 * which may never return. A Sentinel waits for the same ones.
 */
export const isOver = (
  group: BrokerGroup,
  lastMaster: ReplicaId,
  isDown: (slave: ReplicaId) => boolean,
): boolean =>
  isActive(group.phase) &&
  slaves(group).every((slave) => slave.id === lastMaster || isDown(slave.id) || follows(group, slave));

/** The events for slaves that have just caught up with the current master. */
function caughtUp(name: string, before: BrokerGroup, after: BrokerGroup, tell: Tell): Publication[] {
  if (after.phase.kind !== 'active') return [];
  const master = masterOfEpoch(after);
  const wasFollowing = (slave: Replica): boolean => before.epoch === after.epoch && follows(before, slave);
  const fresh = slaves(after).filter((slave) => follows(after, slave) && !wasFollowing(slave));
  return fresh.flatMap((slave) => {
    const who = slaveText(name, slave, master);
    return ['+slave-reconf-sent', '+slave-reconf-inprog', '+slave-reconf-done', '+replica-reconf-done'].map(
      (channel) => tell(channel, who),
    );
  });
}

const isActive = (phase: GroupPhase): boolean => phase.kind === 'active';

function rebooted(before: BrokerGroup, after: BrokerGroup, name: string, tell: Tell): Publication[] {
  const master = masterOfEpoch(after);
  return after.replicas.flatMap((replica) => {
    const old = findReplica(before, replica.id)?.incarnation ?? null;
    if (old === null || replica.incarnation === null || old === replica.incarnation) return [];
    if (replica.id !== master.id && !isAnnounced(replica)) return [];
    return [
      tell('+reboot', replica.id === master.id ? masterText(name, master) : slaveText(name, replica, master)),
    ];
  });
}
