/** Keeps the SDK's topics on one RocketMQ broker set, in the form that clients of the gRPC proxy need. */
import { clusterName, groupName, keyParts } from '../../core/primitives/identifiers.ts';
import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { popRetryTopics } from '../../core/state/rocketmq/topic-queries.ts';
import { isRocketmqName } from '../../core/state/tier/external-clusters.ts';
import { backlogOf } from '../../core/topics/offsets.ts';
import type { EndOffsets, QueueOffsets, Remainder, Side } from '../../core/topics/sides.ts';
import { remainderOf } from '../../core/topics/sides.ts';
import type { AdminConnection, AdminRequest } from '../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../rocketmq/wire/codes.ts';
import type { BrokerHost } from '../host.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { delayObstacles } from './old-queues.ts';
import {
  askEach,
  askForEach,
  type Connect,
  connectorOf,
  readExtents,
  readGroups,
  readGroupTables,
  readOffsets,
  readTopics,
  updateGroup,
  updateTopic,
} from './requests.ts';
import type { CopyOrder } from './slave-copy.ts';
import { awaitCopy } from './slave-copy.ts';

const PERMISSION = { read: 4, readWrite: 6 } as const;
/** The proxy refuses a message whose type its topic does not have. This one takes ordered and delayed messages too. */
export const MIXED_TYPE = { 'message.type': 'MIXED' } as const;
/** The SDK counts the attempts, and the proxy must not make dead letters before it does. */
const BROKER_RETRIES = 10_000;

const refuseAbsent = (topic: string): Result<never> =>
  refused('unknownTopic', `The master has no topic ${topic} yet.`);

type GroupConfigs = Extract<Awaited<ReturnType<typeof readGroups>>, { ok: true }>['value'];

/** `adopted` are the readers that other clients used first. Those clients make their dead letters by `retryMaxTimes`, so it stays. */
type Provision = Side & { readonly adopted: readonly string[] };

const groupUpdates = (held: GroupConfigs, { readers, isOrdered, adopted }: Provision): AdminRequest[] =>
  readers.flatMap((name) => {
    const group = held.get(name);
    const wanted = {
      consumeMessageOrderly: isOrdered || group?.['consumeMessageOrderly'] === true,
      ...(!adopted.includes(name) && { retryMaxTimes: BROKER_RETRIES }),
    };
    const isAsWanted = Object.entries(wanted).every(([setting, value]) => group?.[setting] === value);
    return isAsWanted ? [] : updateGroup(name, { consumeEnable: true, ...group, ...wanted });
  });

async function provisionAt(master: AdminConnection, side: Provision): Promise<Result<unknown>> {
  const {
    topic,
    queues: [own],
    readers,
  } = side;
  const unfit = readers.find((name) => !isRocketmqName(name));
  if (unfit !== undefined)
    return refused('invalidRequest', `RocketMQ allows no dot in the name of consumer group ${unfit}.`);
  const [topics, groups, offsets] = await Promise.all([
    readTopics(master),
    readGroups(master),
    readOffsets(master),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  if (!offsets.ok) return offsets;
  const fresh = {
    readQueueNums: own?.readQueues ?? 0,
    writeQueueNums: own?.readQueues ?? 0,
    perm: PERMISSION.readWrite,
    topicSysFlag: 0,
    topicFilterType: 'SINGLE_TAG',
    order: false,
  };
  const config = topics.value.get(topic);
  if (own === undefined && config === undefined) return refuseAbsent(topic);
  const isFit = own === undefined || config?.attributes?.['message.type'] === MIXED_TYPE['message.type'];
  const made = await askEach(master, [
    ...(isFit ? [] : [updateTopic(topic, { ...(config ?? fresh), attributes: MIXED_TYPE })]),
    ...groupUpdates(groups.value, side),
  ]);
  if (!made.ok && made.refusal.message.includes('MIXED'))
    return refused(
      'brokerRefused',
      `${made.refusal.message} Give the set's brokers enableMixedMessageType=true.`,
    );
  const extents = made.ok ? await readExtents(master, topic) : made;
  if (!extents.ok) return extents;
  // Without an offset, a POP consumer would begin at the newest message.
  const commits = readers.flatMap((consumerGroup) =>
    [...extents.value]
      .filter(([queue]) => !offsets.value.offsetTable.get(`${topic}@${consumerGroup}`)?.has(String(queue)))
      .map(
        ([queueId, { minOffset }]): AdminRequest => ({
          code: ADMIN_REQUEST.updateConsumerOffset,
          fields: { topic, consumerGroup, queueId, commitOffset: minOffset },
        }),
      ),
  );
  return askEach(master, commits);
}

/** The messages that have come back from a consumer count with the first queue. */
async function offsetsAt(master: AdminConnection, { topic, readers }: Side): Promise<Result<QueueOffsets[]>> {
  // The offsets are read first, so traffic in between cannot put one beyond the end.
  const offsets = await readOffsets(master);
  if (!offsets.ok) return offsets;
  const names = [topic, ...readers.flatMap((name) => popRetryTopics(name, topic))];
  const read = await askForEach(names, (name) => readExtents(master, name));
  if (!read.ok) return read;
  const positionIn = (name: string, consumerGroup: string, queue: number) => {
    const { minOffset: oldest = 0, maxOffset: written = 0 } =
      read.value[names.indexOf(name)]?.get(queue) ?? {};
    const offset = offsets.value.offsetTable.get(`${name}@${consumerGroup}`)?.get(String(queue)) ?? null;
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

async function setPermission(master: AdminConnection, topic: string, perm: number): Promise<Result<unknown>> {
  const topics = await readTopics(master);
  if (!topics.ok) return topics;
  const config = topics.value.get(topic);
  if (config === undefined) return refuseAbsent(topic);
  // The broker keeps the attributes that a request omits, and refuses some, such as `queue.type`, even if unchanged.
  return config.perm === perm
    ? accepted(null)
    : master.ask(updateTopic(topic, { ...config, perm, attributes: null }));
}

type AtSlave = (connect: Connect, order: CopyOrder) => Promise<boolean>;

/** Runs `work` at the master of each of the side's broker sets, and then `atSlave`, so that a failover keeps the result. */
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
 * A proxy reads a consumer group's settings from a random master of the cluster, whichever sets have the topic. So they are
 * written to the other sets too, or the proxy would at times ignore the order of keys. It cannot choose a set without a master.
 */
async function provisionElsewhere({ node, brokers }: BrokerHost, side: Provision): Promise<Result<unknown>> {
  const own = side.places.map(({ group }) => groupName(group));
  const others = side.readers.length === 0 ? [] : await node.setsBeside(own);
  return askForEach(others, async (set) => {
    const found = await node.setBrokers(set);
    if (!found.ok) return accepted(null);
    return connectorOf(brokers, found.value.cluster)(found.value.masterAddress, async (master) => {
      const groups = await readGroups(master);
      return groups.ok ? askEach(master, groupUpdates(groups.value, side)) : groups;
    });
  });
}

/** The readers that have an offset at some master, and the SDK's `retryMaxTimes` at none. The tier sets that before any offset. */
async function adoptedReaders(host: BrokerHost, side: Side): Promise<Result<string[]>> {
  const masters = await atMasters(host, side, readGroupTables);
  if (!masters.ok) return masters;
  const withOffsets = new Set(
    masters.value.flatMap(({ offsets }) => [...offsets.keys()].map((key) => key.split('@')[1])),
  );
  const isOwn = (name: string): boolean =>
    masters.value.some(({ groups }) => groups.get(name)?.['retryMaxTimes'] === BROKER_RETRIES);
  return accepted(side.readers.filter((name) => withOffsets.has(name) && !isOwn(name)));
}

export async function provision(host: BrokerHost, side: Side): Promise<Result<unknown>> {
  const adopted = await adoptedReaders(host, side);
  if (!adopted.ok) return adopted;
  const wanted = { ...side, adopted: adopted.value };
  const made = await atMasters(host, side, (master) => provisionAt(master, wanted), hasCopied);
  return made.ok ? provisionElsewhere(host, wanted) : made;
}

export function setWritable(host: BrokerHost, side: Side, isWritable: boolean): Promise<Result<unknown>> {
  const change = (broker: AdminConnection) =>
    setPermission(broker, side.topic, isWritable ? PERMISSION.readWrite : PERMISSION.read);
  // Producers wait meanwhile, and a slave copies its master's settings only every few seconds.
  return atMasters(
    host,
    side,
    change,
    async (connect, order) => (await connect(order.slaveAddress, change)).ok || hasCopied(connect, order),
  );
}

/** The offsets do not show a popped message of an unordered topic, so the sessions are asked who holds one. */
async function groupsHolding(
  { node }: BrokerHost,
  { cluster, topic, queues, isOrdered }: Side,
): Promise<Result<string[]>> {
  const sessions = isOrdered ? accepted(null) : await node.sessionMembers(clusterName(cluster));
  if (!sessions.ok) return sessions;
  const names: readonly string[] = queues.map(({ group }) => keyParts(group).group);
  const holding = sessions.value?.members.filter(({ held }) =>
    held.some((set) => set.topic === topic && names.includes(set.group)),
  );
  return accepted(holding?.map(({ consumerGroup }) => consumerGroup) ?? []);
}

export async function remainder(host: BrokerHost, side: Side, upTo?: EndOffsets): Promise<Result<Remainder>> {
  const read = await atMasters(host, side, async (master, set) => {
    // Delayed messages first, or one that becomes due in between would be missed.
    const delayed = await delayObstacles(
      { master, set, topic: side.topic, topicNames: new Set(), offsets: new Map() },
      [],
    );
    if (!delayed.ok) return delayed;
    const queues = await offsetsAt(master, side);
    return queues.ok ? accepted({ delayed: delayed.value, queues: queues.value }) : queues;
  });
  if (!read.ok) return read;
  const holding = await groupsHolding(host, side);
  if (!holding.ok) return holding;
  const left = remainderOf(
    side,
    read.value.flatMap(({ queues }) => queues),
    holding.value,
    upTo,
  );
  return accepted({
    ...left,
    obstacles: [
      ...left.obstacles,
      ...(upTo === undefined ? read.value.flatMap(({ delayed }) => delayed) : []),
    ],
    // In order, the offset moves only with acknowledgements.
    settleMs: side.isOrdered ? 0 : EXTERNAL_LIMITS.popSettleMs,
    closeDelayMs: EXTERNAL_LIMITS.rocketmqRouteMs,
  });
}
