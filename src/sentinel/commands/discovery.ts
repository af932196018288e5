/**
 * Decides which masters a reply may name, and holds replies during a switch. The rule is in
 * `core/node/discovery.ts`.
 */

import { SLAVES_AWAITED_MS } from '../../core/node/discovery.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import type { BrokerGroup, GroupPhase } from '../../core/state/state.ts';
import type { Reply } from '../reply.ts';
import { sees } from '../users.ts';
import { type Call, type Command, type ListenerView, NOT_CURRENT, namedGroup, sendAway } from './command.ts';

/**
 * How long a reply is held for fencing and promotion together. Most failovers take less, and most clients
 * wait longer for a Sentinel.
 */
const SWITCH_HOLD_MS = 400;

/** The group with the master that this node may name; null if there is none. */
function shown({ nodeApi }: ListenerView, group: BrokerGroup): BrokerGroup | null {
  const standing = nodeApi.masterStanding(group.key);
  if (standing.kind === 'unproven') return null;
  if (standing.kind !== 'proven') return group;
  const isAsKnown = standing.master === group.master && group.phase.kind === 'active';
  return isAsKnown ? group : { ...group, master: standing.master, phase: { kind: 'active' } };
}

/**
 * Omits groups without a master that may be named. A client that misses its group in a list asks another
 * node.
 */
export const shownGroups = ({ listener, user }: Call): BrokerGroup[] =>
  listener.directory.list(listener.nodeApi.state(), user).flatMap((group) => shown(listener, group) ?? []);

function provesAnyMaster({ listener, user }: Call): boolean {
  const { directory, nodeApi } = listener;
  for (const group of nodeApi.state().groups.values()) {
    if (directory.serves(group) && sees(user, directory.nameOf(group)) && shown(listener, group) !== null)
      return true;
  }
  return false;
}

/** For commands that name no group. They are refused at a node that can name no master to this user. */
export const whileOfUse =
  (run: Command['run']): Command['run'] =>
  (call) =>
    call.listener.nodeApi.isCurrent() || provesAnyMaster(call) ? run(call) : sendAway(call, NOT_CURRENT);

/** For commands whose first word names a group. Only a current node can say that there is no such group. */
export const aboutGroup =
  (unknown: Reply, run: (call: Call, group: BrokerGroup) => Reply): Command['run'] =>
  (call) => {
    const named = namedGroup(call);
    if (named === null && call.listener.nodeApi.isCurrent()) return unknown;
    const group = named === null ? null : shown(call.listener, named);
    return group === null ? sendAway(call, NOT_CURRENT) : run(call, group);
  };

/** Phases that have lasted through a whole hold. Further replies are not held for a stalled failover. */
const stuckPhases = new WeakSet<GroupPhase>();

function isBetweenEpochs({ nodeApi }: ListenerView, key: GroupKey): boolean {
  const phase = nodeApi.state().groups.get(key)?.phase;
  return phase !== undefined && phase.kind !== 'active' && nodeApi.isCurrent() && !stuckPhases.has(phase);
}

export const awaitsSlaves = ({ nodeApi }: ListenerView, key: GroupKey): boolean =>
  nodeApi.masterStanding(key).kind === 'awaitsSlaves';

async function awaitSwitch(listener: ListenerView, { key, phase }: BrokerGroup): Promise<void> {
  const { held, nodeApi } = listener;
  await held.until(() => !isBetweenEpochs(listener, key), SWITCH_HOLD_MS);
  if (nodeApi.state().groups.get(key)?.phase === phase) stuckPhases.add(phase);
  await held.until(() => !awaitsSlaves(listener, key), SLAVES_AWAITED_MS);
}

/**
 * Holds the reply while the group changes its master, so that the client gets one that takes writes. Some
 * clients pass an error on to the application, whereas a timeout makes them ask another node.
 */
export const afterSwitch =
  (groupOf: (call: Call) => BrokerGroup | null, run: Command['run']): Command['run'] =>
  (call) => {
    const { listener } = call;
    const group = groupOf(call);
    const isSwitching =
      group !== null && (isBetweenEpochs(listener, group.key) || awaitsSlaves(listener, group.key));
    return isSwitching ? awaitSwitch(listener, group).then(() => run(call)) : run(call);
  };
