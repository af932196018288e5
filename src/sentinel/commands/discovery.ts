/**
 * Decides which masters a reply may name, and delays replies during a change of master. The rule is in
 * `core/node/discovery.ts`.
 */

import { SLAVES_AWAITED_MS } from '../../core/node/discovery.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { finish, type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import type { BrokerGroup, GroupPhase } from '../../core/state/state.ts';
import { inSlices } from '../../platform/turns.ts';
import type { SentinelReply } from '../reply.ts';
import {
  NOT_CURRENT,
  namedGroup,
  type SentinelCall,
  type SentinelCommand,
  type SentinelListenerView,
  sendAway,
} from './command.ts';

/**
 * The longest that a reply is delayed while the old master is fenced and the new one promoted. Most failovers take
 * less, and most clients wait longer for a Sentinel.
 */
const SWITCH_HOLD_MS = 400;

/**
 * The group as this node may show it to clients; null if the node cannot vouch for any master of it. If the node's
 * own probes prove which server is the master, that server replaces the one in its state.
 */
function shown({ nodeApi }: SentinelListenerView, group: BrokerGroup): BrokerGroup | null {
  const standing = nodeApi.masterStanding(group.key);
  if (standing.kind === 'unproven') return null;
  if (standing.kind !== 'proven') return group;
  const isAsKnown = standing.master === group.master && group.phase.kind === 'active';
  return isAsKnown ? group : { ...group, master: standing.master, phase: { kind: 'active' } };
}

/**
 * Converts the user's groups, without those for which this node cannot vouch for a master. A client that misses its
 * group in a list asks another node.
 */
export function* mapShownGroups<Value>(
  { listener, user }: SentinelCall,
  convert: (group: BrokerGroup) => Value,
): Steps<Value[]> {
  const { directory, nodeApi } = listener;
  const values: Value[] = [];
  for (const { key } of yield* directory.list(nodeApi.state(), user)) {
    yield VALUE_WORK_BYTES;
    // The master may have changed since the list was made.
    const current = nodeApi.state().groups.get(key);
    const group = current !== undefined && directory.serves(current) ? shown(listener, current) : null;
    if (group !== null) values.push(convert(group));
  }
  return values;
}

export function provesAnyMaster({ listener, user }: Pick<SentinelCall, 'listener' | 'user'>): boolean {
  for (const group of listener.directory.visible(listener.nodeApi.state(), user))
    if (shown(listener, group) !== null) return true;
  return false;
}

/** With up to this many groups, a reply about all of them takes about a millisecond, and is made at once. */
const GROUPS_AT_ONCE = 50;

/**
 * Wraps a command whose work grows with the number of groups. With many groups it runs in time slices, and clients
 * that wait for the same reply share it. `isShared` is false if the reply depends on the client's connection.
 */
export const aboutAllGroups =
  (
    steps: (call: SentinelCall) => Steps<SentinelReply>,
    { isShared } = { isShared: true },
  ): SentinelCommand['run'] =>
  (call) => {
    const { listener, session, user, words } = call;
    if (listener.nodeApi.state().groups.size <= GROUPS_AT_ONCE) return finish(steps(call));
    const { lastCommand, protocol, id } = session;
    const key = JSON.stringify([lastCommand, words, protocol, user.groups, user.idc, isShared || id]);
    return listener.share(key, () => inSlices(steps(call)));
  };

/**
 * Wraps a command that names no group. It is refused if this node's state may be stale and its probes prove the
 * master of none of the user's groups.
 */
export const whileOfUse =
  (run: SentinelCommand['run']): SentinelCommand['run'] =>
  (call) =>
    call.listener.nodeApi.isCurrent() || provesAnyMaster(call) ? run(call) : sendAway(call, NOT_CURRENT);

/**
 * Wraps a command whose first argument names a group. Only a node that knows its state to be up to date may answer
 * that there is no such group.
 */
export const aboutGroup =
  (
    unknown: SentinelReply,
    run: (call: SentinelCall, group: BrokerGroup) => SentinelReply,
  ): SentinelCommand['run'] =>
  (call) => {
    const named = namedGroup(call);
    if (named === null && call.listener.nodeApi.isCurrent()) return unknown;
    const group = named === null ? null : shown(call.listener, named);
    return group === null ? sendAway(call, NOT_CURRENT) : run(call, group);
  };

/**
 * Failover phases that have outlasted the longest delay of a reply. Such a failover is stalled, so further replies
 * are not delayed.
 */
const stuckPhases = new WeakSet<GroupPhase>();

function isBetweenEpochs({ nodeApi }: SentinelListenerView, key: GroupKey): boolean {
  const phase = nodeApi.state().groups.get(key)?.phase;
  return phase !== undefined && phase.kind !== 'active' && nodeApi.isCurrent() && !stuckPhases.has(phase);
}

export const awaitsSlaves = ({ nodeApi }: SentinelListenerView, key: GroupKey): boolean =>
  nodeApi.masterStanding(key).kind === 'awaitsSlaves';

async function awaitSwitch(listener: SentinelListenerView, { key, phase }: BrokerGroup): Promise<void> {
  const { held, nodeApi } = listener;
  await held.until(() => !isBetweenEpochs(listener, key), SWITCH_HOLD_MS);
  if (nodeApi.state().groups.get(key)?.phase === phase) stuckPhases.add(phase);
  await held.until(() => !awaitsSlaves(listener, key), SLAVES_AWAITED_MS);
}

/**
 * Delays the reply while the group changes its master, so that the client gets a master that takes writes. Some
 * clients pass an error on to the application, whereas a timeout makes them ask another node.
 */
export const afterSwitch =
  (
    groupOf: (call: SentinelCall) => BrokerGroup | null,
    run: SentinelCommand['run'],
  ): SentinelCommand['run'] =>
  (call) => {
    const { listener } = call;
    const group = groupOf(call);
    const isSwitching =
      group !== null && (isBetweenEpochs(listener, group.key) || awaitsSlaves(listener, group.key));
    return isSwitching ? awaitSwitch(listener, group).then(() => run(call)) : run(call);
  };
