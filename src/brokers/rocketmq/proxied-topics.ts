/** Keeps the SDK's topics on one RocketMQ broker set, in the form that clients of the gRPC proxy need. */
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { DEAD_LETTER_PREFIX, popRetryTopics } from '../../core/state/rocketmq/topic-queries.ts';
import type { ExternalCluster } from '../../core/state/state.ts';
import { backlogOf } from '../../core/topics/offsets.ts';
import type { SetTask } from '../../core/topics/tasks.ts';
import type { AdminConnection, AdminRequest } from '../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../rocketmq/wire/codes.ts';
import type { BrokerAccessPorts, HostNode } from '../host.ts';
import {
  EXTERNAL_LIMITS,
  type ExternalBroker,
  type HostedTopic,
  NO_TRAFFIC_FACTS,
  positionOf,
  type SampledTopic,
} from '../port.ts';
import { delayObstacles } from './old-queues.ts';
import {
  askEach,
  askForEach,
  type Connect,
  connectorOf,
  readExtents,
  readGroups,
  readOffsets,
  readTopics,
  updateGroup,
  updateTopic,
} from './requests.ts';
import type { CopyOrder } from './slave-copy.ts';
import { awaitCopy } from './slave-copy.ts';
import { openLetters, readQueue, settledOffsets } from './stored-messages.ts';

const PERMISSION = { read: 4, readWrite: 6 } as const;
/** The proxy refuses a message whose type its topic does not have. This one takes ordered and delayed messages too. */
const ATTRIBUTES = { 'message.type': 'MIXED' } as const;
/** The SDK counts the attempts, and the proxy must not make dead letters before it does. */
const BROKER_RETRIES = 10_000;

async function provision(
  master: AdminConnection,
  { name: topic, queues, isOrdered, readers }: HostedTopic,
): Promise<Result<unknown>> {
  const [topics, groups, offsets] = await Promise.all([
    readTopics(master),
    readGroups(master),
    readOffsets(master),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  if (!offsets.ok) return offsets;
  const fresh = {
    readQueueNums: queues,
    writeQueueNums: queues,
    perm: PERMISSION.readWrite,
    topicSysFlag: 0,
    topicFilterType: 'SINGLE_TAG',
    order: false,
  };
  const config = topics.value.get(topic);
  const isFit = config?.attributes?.['message.type'] === ATTRIBUTES['message.type'];
  const made = await askEach(master, [
    ...(isFit ? [] : [updateTopic(topic, { ...(config ?? fresh), attributes: ATTRIBUTES })]),
    ...readers.flatMap((name) => {
      const group = groups.value.get(name);
      const consumeMessageOrderly = isOrdered || group?.['consumeMessageOrderly'] === true;
      const isAsWanted =
        group?.['consumeMessageOrderly'] === consumeMessageOrderly &&
        group['retryMaxTimes'] === BROKER_RETRIES;
      return isAsWanted
        ? []
        : updateGroup(name, {
            consumeEnable: true,
            ...group,
            consumeMessageOrderly,
            retryMaxTimes: BROKER_RETRIES,
          });
    }),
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

async function sample(
  master: AdminConnection,
  { name: topic, readers }: HostedTopic,
  withAges: boolean,
  { settledLetters }: SetTask,
): Promise<Result<SampledTopic>> {
  const offsets = await readOffsets(master);
  if (!offsets.ok) return offsets;
  const retryTopicsOf = (name: string) => popRetryTopics(name, topic);
  const names = [topic, ...readers.flatMap((name) => [DEAD_LETTER_PREFIX + name, ...retryTopicsOf(name)])];
  const read = await askForEach(names, (name) => readExtents(master, name));
  if (!read.ok) return read;
  const unread = (name: string, group: string, queue: number) => {
    const { minOffset: oldest = 0, maxOffset: written = 0 } =
      read.value[names.indexOf(name)]?.get(queue) ?? {};
    const stored = offsets.value.offsetTable.get(`${name}@${group}`)?.get(String(queue)) ?? null;
    // The offsets were read first, so traffic since then cannot put one beyond the end.
    const backlog = backlogOf({ oldest, written }, stored);
    return { offset: stored, next: Math.max(oldest, written - backlog), backlog };
  };
  let ages = withAges ? EXTERNAL_LIMITS.agesPerTopic : 0;
  const queues = [];
  for (const [queue, { minOffset, maxOffset }] of [...(read.value[0] ?? [])].sort(
    ([one], [other]) => one - other,
  )) {
    const positions = [];
    for (const name of readers) {
      // Messages that came back from a consumer count with the first queue.
      const parts = [topic, ...(queue === 0 ? retryTopicsOf(name) : [])]
        .map((from) => ({ from, ...unread(from, name, queue) }))
        .filter(({ backlog }) => backlog > 0);
      const first = parts.at(-1);
      if (first !== undefined) ages -= 1;
      const oldest =
        first !== undefined && ages >= 0 ? await readQueue(master, first.from, queue, first.next, 1) : null;
      const wallMs = oldest?.ok ? oldest.value[0]?.storedWallMs : undefined;
      positions.push({
        offset: unread(topic, name, queue).offset,
        ...positionOf(
          name,
          parts.reduce((sum, { backlog }) => sum + backlog, 0),
          wallMs === undefined ? null : Math.max(0, Date.now() - wallMs),
        ),
      });
    }
    queues.push({ queue, oldest: minOffset, written: maxOffset, positions });
  }
  if (queues.length === 0) return refused('unknownTopic', `The master has no topic ${topic} yet.`);
  const consumerGroups = await askForEach(readers, async (name) => {
    const extent = read.value[names.indexOf(DEAD_LETTER_PREFIX + name)]?.get(0) ?? {
      minOffset: 0,
      maxOffset: 0,
    };
    const record = settledLetters.find(({ consumerGroup }) => consumerGroup === name);
    // Without ages no message is read, so the record is trusted.
    const settled = withAges ? await settledOffsets(master, record, extent) : accepted(record?.ranges ?? []);
    return settled.ok ? accepted({ name, deadLetters: openLetters(extent, settled.value) }) : settled;
  });
  return consumerGroups.ok
    ? accepted({ topic, ...NO_TRAFFIC_FACTS, queues, consumerGroups: consumerGroups.value })
    : consumerGroups;
}

async function setPermission(master: AdminConnection, topic: string, perm: number): Promise<Result<unknown>> {
  const topics = await readTopics(master);
  if (!topics.ok) return topics;
  const config = topics.value.get(topic);
  if (config === undefined) return refused('unknownTopic', `The master has no topic ${topic} yet.`);
  // The broker keeps the attributes that a request omits, and refuses some, such as `queue.type`, even if unchanged.
  return config.perm === perm
    ? accepted(null)
    : master.ask(updateTopic(topic, { ...config, perm, attributes: null }));
}

export function rocketmqBroker(
  external: ExternalCluster,
  node: HostNode,
  brokers: BrokerAccessPorts,
): ExternalBroker {
  const set = must(external.brokerSet, 'an external cluster of RocketMQ names its broker set');
  /** `atSlave` runs after `work`, so that a failover keeps the result. */
  const atMaster = async <Value>(
    work: (master: AdminConnection, task: SetTask) => Promise<Result<Value>>,
    atSlave: (connect: Connect, order: CopyOrder) => Promise<boolean> = async () => true,
  ): Promise<Result<Value>> => {
    const task = await node.setTask(set, true);
    if (!task.ok) return task;
    const { cluster, masterAddress, slaveAddresses } = task.value;
    const connect = connectorOf(brokers, cluster);
    const done = await connect(masterAddress, (master) => work(master, task.value));
    if (!done.ok) return done;
    const copies = await Promise.all(
      slaveAddresses.map((slaveAddress) => atSlave(connect, { cluster, slaveAddress, masterAddress })),
    );
    return copies.every(Boolean)
      ? done
      : refused('timedOut', `A slave of ${set} has not copied its master's topics yet.`);
  };
  const hasCopied = async (connect: Connect, order: CopyOrder): Promise<boolean> =>
    (await awaitCopy(connect, order)).kind === 'acknowledged';
  return {
    provision: (topic) => atMaster((master) => provision(master, topic), hasCopied),
    setWritable: ({ name }, isWritable) => {
      const change = (broker: AdminConnection) =>
        setPermission(broker, name, isWritable ? PERMISSION.readWrite : PERMISSION.read);
      // Producers wait meanwhile, and a slave copies its master's settings only every few seconds.
      return atMaster(
        change,
        async (connect, order) => (await connect(order.slaveAddress, change)).ok || hasCopied(connect, order),
      );
    },
    sample: (topic, withAges) => atMaster((master, task) => sample(master, topic, withAges, task)),
    delayed: ({ name: topic }) =>
      atMaster((master) =>
        delayObstacles({ master, set, topic, topicNames: new Set(), offsets: new Map() }, []),
      ),
    // In order, the offset moves only with acknowledgements.
    settleMs: ({ isOrdered }) => (isOrdered ? 0 : EXTERNAL_LIMITS.popSettleMs),
    closeDelayMs: EXTERNAL_LIMITS.rocketmqRouteMs,
  };
}
