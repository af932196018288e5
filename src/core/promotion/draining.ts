/** Whether a group can do without some of its slaves, and what still needs a server or an IDC that is to be switched off. */
import type { ServerReport } from '../detection/evidence.ts';
import { commandFor, commandLine } from '../primitives/command-line.ts';
import { brokersText } from '../primitives/figure-text.ts';
import {
  type GroupKey,
  groupKey,
  type Incarnation,
  type NodeName,
  type ReplicaId,
  type SiteName,
} from '../primitives/identifiers.ts';
import { whyIrremovable } from '../state/groups/server-changes.ts';
import { activeSyncSet, findReplica, isNamedByRules, masterOf } from '../state/queries.ts';
import { masterBrokerOf, wasNeverMastered } from '../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import { predictWrites } from '../state/rocketmq/predictions.ts';
import type { BrokerGroup, MetadataState, Replica, SyncSetMember } from '../state/state.ts';
import { publishedWaitCount, ruleOfMembers } from './write-rule.ts';

/**
 * A reason why a server or an IDC cannot be switched off yet. `needsOperator` is false if the reason will go away by
 * itself.
 */
type Need = { readonly message: string; readonly needsOperator: boolean };

export const passingNeed = (message: string): Need => ({ message, needsOperator: false });
export const lastingNeed = (message: string): Need => ({ message, needsOperator: true });

/** Whether an operator wants this process out of the sync set. */
export function isSetAside(
  group: BrokerGroup,
  server: { readonly replica: ReplicaId; readonly incarnation: Incarnation },
): boolean {
  const replica = findReplica(group, server.replica);
  if (replica === null) return false;
  return (
    replica.leaving === true ||
    (replica.drainedBy !== undefined && replica.incarnation === server.incarnation)
  );
}

/** Why the members `rest` are not enough without `replica`, with the remedy; null if they are enough. */
export function whyNeeded(
  group: BrokerGroup,
  replica: Replica,
  rest: readonly Pick<SyncSetMember, 'replica'>[],
): string | null {
  const master = masterOf(group);
  if (group.onShortage === 'block' && master !== null && ruleOfMembers(group, master.site, rest).short) {
    const degrade = commandFor(group, 'group set', { 'on-shortage': 'degrade' });
    return `${group.policy} cannot be met without ${replica.id}, and on shortage the group blocks all writes. To go on with fewer copies, run: ${degrade}`;
  }
  const reader = group.readers?.find(({ role }) => role !== 'exporter');
  if (reader === undefined || rest.length > 0) return null;
  return `reader ${reader.name} has no other slave than ${replica.id}. Add a replica, or run: ${commandFor(group, 'group reader remove', reader.name)}`;
}

/** Why a drained or leaving replica is still needed; null if it can be stopped. `report` is null if it does not answer. */
export function needOfReplica(
  group: BrokerGroup,
  replica: Replica,
  report: ServerReport | null,
): Need | null {
  const { id } = replica;
  if (group.phase.kind !== 'active') return passingNeed(`the group is ${group.phase.kind}`);
  const members = activeSyncSet(group)?.members ?? [];
  const rest = members.filter((member) => member.replica !== id);
  const why =
    whyIrremovable(group, id) ?? (rest.length < members.length ? whyNeeded(group, replica, rest) : null);
  if (why !== null) return lastingNeed(why);
  if (isNamedByRules(group, id))
    return passingNeed(`${id} counts for the sync set until the other slaves have caught up`);
  return (report?.connectedSlaves ?? 0) > 0 ? passingNeed(`${id} still feeds a replica`) : null;
}

/** What the answering node currently observes of other nodes and of servers. It is not in the replicated state. */
type Seen = {
  readonly leader: NodeName | null;
  readonly isConnected: (node: NodeName) => boolean;
  readonly reportOf: (group: GroupKey, replica: ReplicaId) => ServerReport | null;
  readonly isBrokerUp: (set: BrokerSet, broker: Broker) => boolean;
};

function* needsOfNodes(
  { members }: MetadataState,
  idc: SiteName,
  { leader, isConnected }: Seen,
): Generator<Need> {
  const others = [...members.values()].filter(({ site }) => site !== idc).map(({ name }) => name);
  const missing = others.filter((node) => !isConnected(node));
  if (2 * (others.length - missing.length) <= members.size) {
    const remedy = missing.length === 0 ? '' : `. Bring ${missing.join(', ')} back first`;
    yield lastingNeed(`the nodes have no majority without ${idc}${remedy}`);
  } else if (leader === null) yield passingNeed('the nodes are electing a leader');
  else if (!others.includes(leader)) yield passingNeed(`${leader} still leads the nodes`);
}

function needInIdc(group: BrokerGroup, replica: Replica, { reportOf }: Seen): Need | null {
  const { id, site, drainedBy, leaving } = replica;
  if (group.watchOnly)
    return lastingNeed(`pollux only watches ${id}. Take it out with the tool that controls it`);
  if (id !== group.master && (drainedBy ?? leaving) !== undefined)
    return needOfReplica(group, replica, reportOf(group.key, id));
  if (id !== group.master && !isNamedByRules(group, id)) return null;
  return lastingNeed(
    `${id} is ${id === group.master ? 'the master' : 'in the sync set'}. Run: ${commandLine('idc evacuate', [site])}`,
  );
}

/** Advises to shut the set's brokers in the IDC down only if the set is predicted to take writes without them. */
function needOfBrokerSet(set: BrokerSet, idc: SiteName, { isBrokerUp }: Seen): Need | null {
  if (wasNeverMastered(set) || ![...set.brokers.values()].some(({ site }) => site === idc)) return null;
  const master = masterBrokerOf(set);
  if (master?.site === idc) {
    const elect = commandLine('broker-set elect', [set.name], { to: 'ID' });
    return lastingNeed(`RocketMQ broker ${master.id} is the master. Run: ${elect}`);
  }
  if (master === null || !isBrokerUp(set, master))
    return passingNeed(`the set has no master that answers, and may need its brokers in ${idc}`);
  const members = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []);
  const inside = members.filter(({ site }) => site === idc).map(({ id }) => id);
  const staying = members.filter((one) => one.site !== idc && isBrokerUp(set, one)).map(({ id }) => id);
  const { state, detail, command } = predictWrites(set, master, staying);
  if (state === 'blocked' || state === 'unknown') {
    const verdict = state === 'blocked' ? 'takes no writes' : 'may take no writes';
    const lastResort = command === null ? '' : `, or accept fewer copies with: ${command}`;
    return lastingNeed(
      `without ${idc} the set ${verdict}, because ${detail}. Have its brokers in ${idc} running${lastResort}`,
    );
  }
  if (inside.length === 0) return null;
  return lastingNeed(
    `the master still waits for RocketMQ ${brokersText(inside)}. Shut ${inside.length === 1 ? 'that broker' : 'those brokers'} down first. Writes then go on: ${detail}`,
  );
}

/**
 * Every reason why an evacuated IDC cannot be switched off yet. Yields null after each group, so that the caller can
 * pause.
 */
export function* needsOfIdc(state: MetadataState, idc: SiteName, seen: Seen): Generator<Need | null> {
  yield* needsOfNodes(state, idc, seen);
  for (const group of state.groups.values()) {
    for (const replica of group.replicas) {
      const need = replica.site === idc ? needInIdc(group, replica, seen) : null;
      if (need !== null) yield { ...need, message: `${group.key}: ${need.message}` };
    }
    yield null;
  }
  for (const set of state.brokerSets.values()) {
    const need = needOfBrokerSet(set, idc, seen);
    yield need && { ...need, message: `${set.key}: ${need.message}` };
  }
  // No evacuation moves the master of a set that uses pollux only as its name server.
  for (const { cluster, name, addresses } of state.namedSets.values()) {
    const master = state.registrations.get(addresses.get(0) ?? '');
    if (master?.site !== idc || state.brokerSets.has(name)) continue;
    yield lastingNeed(
      `${groupKey(cluster, name)}: its master ${master.address} is in ${idc}, and pollux is not its controller. Move that master, or stop it if producers and consumers can do without the set`,
    );
  }
}

/**
 * The fixed `WAIT` count of the group, if clients that send it get no acknowledgement while one of these IDCs is
 * evacuated; else null. A group that may degrade drops its slaves there, and the others are too few for that count.
 */
export function stalledWaitCount(group: BrokerGroup | undefined, idcs: readonly SiteName[]): number | null {
  if (group?.kind !== 'redis' || group.onShortage !== 'degrade') return null;
  const count = publishedWaitCount(group);
  const slavesLeft = idcs.map((idc) => group.replicas.filter(({ site }) => site !== idc).length - 1);
  return slavesLeft.some((slaves) => slaves >= 0 && slaves < count) ? count : null;
}
