/**
 * Works on the RocketMQ queues of a topic that the SDK uses, which may be one side of a move: it provisions them,
 * closes and reopens them, and finds their unread messages.
 */
import { type GroupName, groupName } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { popRetryTopics } from '../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import type { Closing, ClosingCheck, WritableOutcome } from '../../topics/closings.ts';
import { backlogOf } from '../../topics/offsets.ts';
import type { Reconciled } from '../../topics/samples.ts';
import type { EndOffsets, QueueOffsets, Remainder, Side } from '../../topics/sides.ts';
import { remainderOf } from '../../topics/sides.ts';
import type { BrokerHost } from '../host.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { TopicAtMaster } from './old-queues.ts';
import type { PendingCheck } from './pending/orders.ts';
import { isOpen, notKeptText } from './permissions.ts';
import {
  askForEach,
  type Connect,
  connectorOf,
  readExtents,
  readOffsets,
  readTopics,
  updateTopic,
} from './requests.ts';
import type { CopyOrder } from './slave-copy.ts';
import { awaitCopy } from './slave-copy.ts';
import { permissionOf, refuseAbsent } from './topic-config.ts';

/**
 * Gives access to the reconciliation job of `reconcile.ts`. For each broker set, only one such job runs at a time, on
 * the node nearest to the master.
 */
export type SetKeeper = {
  /** Runs the reconciliation, on a replicated state that is at least as new as the caller's. */
  reconcile(set: GroupName): Promise<Result<Reconciled>>;
  lastResult(set: GroupName): Result<Reconciled>;
};

/**
 * Reads each queue's offsets and backlogs. Messages that wait in a group's POP retry topics are added to the backlog of
 * queue 0.
 */
async function offsetsAt(
  { master, offsets }: TopicAtMaster,
  { topic, readers }: Side,
): Promise<Result<QueueOffsets[]>> {
  const names = [topic, ...readers.flatMap((name) => popRetryTopics(name, topic))];
  const read = await askForEach(names, (name) => readExtents(master, name));
  if (!read.ok) return read;
  const positionIn = (name: string, consumerGroup: string, queue: number) => {
    const { minOffset: oldest = 0, maxOffset: written = 0 } =
      read.value[names.indexOf(name)]?.get(queue) ?? {};
    const offset = offsets.get(`${name}@${consumerGroup}`)?.get(String(queue)) ?? null;
    return { consumerGroup, offset, backlog: backlogOf({ oldest, written }, offset) };
  };
  const queues = [...(read.value[0] ?? [])].map(([queue, { minOffset: oldest, maxOffset: written }]) => {
    const positions = readers.map((name) => {
      const own = positionIn(topic, name, queue);
      const returned =
        queue === 0 ? popRetryTopics(name, topic).map((retry) => positionIn(retry, name, 0).backlog) : [];
      return { ...own, backlog: own.backlog + sum(returned) };
    });
    return { queue, oldest, written, positions };
  });
  return queues.length === 0 ? refuseAbsent(topic) : accepted(queues);
}

async function readConfig(broker: AdminConnection, topic: string) {
  const topics = await readTopics(broker);
  if (!topics.ok) return topics;
  const config = topics.value.get(topic);
  return config === undefined ? refuseAbsent(topic) : accepted(config);
}

/** Sets the permission, and reads it back. Returns whether the topic was open before. */
async function setPermission(broker: AdminConnection, topic: string, perm: number): Promise<Result<boolean>> {
  const before = await readConfig(broker, topic);
  if (!before.ok) return before;
  if (before.value.perm !== perm) {
    const done = await broker.ask(updateTopic(topic, { ...before.value, perm, attributes: null }));
    const after = done.ok ? await readConfig(broker, topic) : done;
    if (!after.ok) return after;
    if (after.value.perm !== perm) return refused('brokerRefused', notKeptText(topic, after.value));
  }
  return accepted(isOpen(before.value));
}

type AtSlave = (connect: Connect, order: CopyOrder) => Promise<boolean>;

/**
 * Runs `work` at the master of each of the side's broker sets, and then `atSlave` for each slave, so that a failover
 * keeps the result.
 */
function atMasters<Value>(
  { node, brokers }: BrokerHost,
  { places }: Side,
  work: (master: AdminConnection, set: string) => Promise<Result<Value>>,
  atSlave: AtSlave = async () => true,
): Promise<Result<Value[]>> {
  return askForEach(places, async ({ group: set }) => {
    const found = await node.setBrokers(groupName(set));
    if (!found.ok) return found;
    const { cluster, masterAddress, slaveAddresses } = found.value;
    const connect = connectorOf(brokers, cluster);
    const done = await connect(masterAddress, (master) => work(master, set));
    if (!done.ok) return done;
    const copies = await Promise.all(
      slaveAddresses.map((slaveAddress) => atSlave(connect, { slaveAddress, masterAddress })),
    );
    return copies.every(Boolean)
      ? done
      : refused('timedOut', `A slave of ${set} has not copied its master's topics yet.`);
  });
}

const hasCopied: AtSlave = async (connect, order) =>
  (await awaitCopy(connect, order)).kind === 'acknowledged';

/**
 * Returns the side's broker sets, and the other sets of their clusters, because a proxy may read a consumer group's
 * settings from any of those. Another set that has no master is left out, since a proxy cannot choose it.
 */
async function setsConcerned({ node }: BrokerHost, { places, readers }: Side): Promise<GroupName[]> {
  const own = places.map(({ group }) => groupName(group));
  const beside = readers.length === 0 ? [] : await node.setsBeside(own);
  const others = await Promise.all(beside.map((set) => node.setBrokers(set)));
  return [...own, ...others.flatMap((found) => (found.ok ? found.value.set : []))];
}

/** Succeeds if the reconciliation has left the topic and all its consumer groups as declared on this set. */
function outcomeOf(
  { cluster, topic, readers }: Side,
  set: GroupName,
  done: Result<Reconciled>,
): Result<null> {
  if (!done.ok) return done;
  const kept = done.value.sdk.topics.filter((one) => one.cluster === cluster && one.topic === topic);
  for (const { problem } of kept) if (problem !== null) return refused('brokerRefused', problem);
  return kept.some((one) => readers.every((name) => one.readers.includes(name)))
    ? accepted(null)
    : refused('stale', `The master of ${set} has not been given ${topic} and its consumer groups yet.`);
}

export async function provision(host: BrokerHost, keeper: SetKeeper, side: Side): Promise<Result<unknown>> {
  const sets = await setsConcerned(host, side);
  const made = await askForEach(sets, async (set) => outcomeOf(side, set, await keeper.reconcile(set)));
  // Check the masters again: a master that was elected after the reconciliation may lack the topic.
  return made.ok ? atMasters(host, side, (master) => readConfig(master, side.topic), hasCopied) : made;
}

export async function isKept(host: BrokerHost, keeper: SetKeeper, side: Side): Promise<boolean> {
  const sets = await setsConcerned(host, side);
  return sets.every((set) => outcomeOf(side, set, keeper.lastResult(set)).ok);
}

export async function setWritable(
  host: BrokerHost,
  keeper: SetKeeper,
  side: Side,
  isWritable: boolean,
): Promise<Result<WritableOutcome>> {
  const { topic, change } = side;
  const perm = permissionOf(isWritable);
  const setDirectly = (broker: AdminConnection) => setPermission(broker, topic, perm);
  const setByKeeper = async (master: AdminConnection, set: string): Promise<Result<boolean>> => {
    const before = await readConfig(master, topic);
    if (!before.ok) return before;
    const wasOpen = accepted(isOpen(before.value));
    if (before.value.perm === perm) return wasOpen;
    const done = outcomeOf(side, groupName(set), await keeper.reconcile(groupName(set)));
    const after = await readConfig(master, topic);
    if (!after.ok) return after;
    if (after.value.perm === perm) return wasOpen;
    const state = isWritable ? 'closed' : 'open';
    return done.ok ? refused('stale', `Another declaration of ${topic} keeps it ${state} on ${set}.`) : done;
  };
  const wereOpen = await atMasters(
    host,
    side,
    // During a move the permission is set directly. The reconciliation leaves it alone then, because only the move
    // knows which of its sides may be open.
    change === undefined ? setByKeeper : setDirectly,
    // Set the permission on each slave directly. Producers are waiting, and a slave copies its master's settings only
    // every few seconds.
    async (connect, order) =>
      (await connect(order.slaveAddress, setDirectly)).ok ||
      hasCopied(connect, { ...order, permissionOfTopic: topic }),
  );
  return wereOpen.ok ? accepted({ wasOpen: wereOpen.value.includes(true) }) : wereOpen;
}

/** The slaves are not asked, because they copy the permission from their master within seconds. */
export async function keepClosed(
  host: BrokerHost,
  keeper: SetKeeper,
  { reason, side }: Closing,
): Promise<Result<ClosingCheck>> {
  const { topic, change, places } = side;
  const closeByKeeper = async (master: AdminConnection, set: string): Promise<Result<boolean>> => {
    const before = await readConfig(master, topic);
    if (!before.ok) return before;
    if (!isOpen(before.value)) return accepted(false);
    const done = await keeper.reconcile(groupName(set));
    const after = done.ok ? await readConfig(master, topic) : done;
    if (!after.ok) return after;
    return isOpen(after.value)
      ? refused('brokerRefused', `The master of ${set} keeps ${topic} open.`)
      : accepted(true);
  };
  const closeDirectly = (master: AdminConnection) => setPermission(master, topic, permissionOf(false));
  const isReconciled = reason === 'stop' && change === undefined;
  const wereOpen = await atMasters(host, side, isReconciled ? closeByKeeper : closeDirectly);
  if (!wereOpen.ok)
    return reason === 'left' && wereOpen.refusal.code === 'unknownTopic'
      ? accepted({ found: 'deleted' })
      : wereOpen;
  const times = places.flatMap(({ group }) => {
    const last = keeper.lastResult(groupName(group));
    return last.ok ? (last.value.closedTopics.find((one) => one.topic === topic)?.reopenedWallMs ?? []) : [];
  });
  return accepted({
    found: wereOpen.value.includes(true) ? 'open' : 'closed',
    ...(times.length > 0 && { reopenedWallMs: Math.max(...times) }),
  });
}

export async function remainder(
  host: BrokerHost,
  checkPending: PendingCheck,
  side: Side,
  upTo?: EndOffsets,
  areWritesOver = true,
): Promise<Result<Remainder>> {
  const { cluster, topic, readers, change } = side;
  const stage = `${change?.sinceIndex} ${areWritesOver}`;
  const order = { cluster, topic, oldQueues: null, readers, isSdkTopic: true, stage };
  const read = await atMasters(host, side, async (master, set) => {
    // Read the committed offsets first and the queues' ends last. Then concurrent traffic cannot make an offset seem to
    // be beyond the end, and a pending message that is delivered in between is not missed.
    const offsets = await readOffsets(master);
    if (!offsets.ok) return offsets;
    // After an abort the topic stays here, so its pending messages do not matter.
    const pending =
      upTo === undefined
        ? await checkPending({ ...order, set, masterAddress: master.address })
        : accepted(null);
    if (!pending.ok) return pending;
    const queues = await offsetsAt({ master, set, topic, offsets: offsets.value.offsetTable }, side);
    return queues.ok ? accepted({ pending: pending.value?.obstacles ?? [], queues: queues.value }) : queues;
  });
  if (!read.ok) return read;
  const queues = read.value.flatMap((one) => one.queues);
  const left = remainderOf(side, queues, upTo);
  return accepted({
    ...left,
    obstacles: [...left.obstacles, ...read.value.flatMap(({ pending }) => pending)],
    settleMs: 0,
    closeDelayMs: EXTERNAL_LIMITS.rocketmqRouteMs,
  });
}
