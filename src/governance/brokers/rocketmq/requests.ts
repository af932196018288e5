/** Admin requests and helpers that all jobs at RocketMQ brokers use. */
import pLimit from 'p-limit';
import type { GroupName } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { AdminConnection, type BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../rocketmq/wire/codes.ts';
import {
  allGroupsSchema,
  allOffsetsSchema,
  allProducersSchema,
  allTopicsSchema,
  clientVersionText,
  consumerConnectionsSchema,
  type GroupConfig,
  type ListedTopicConfig,
  topicStatsSchema,
} from '../../../rocketmq/wire/messages/admin.ts';
import { jsonBody } from '../../../rocketmq/wire/parse.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { SetTask } from '../../topics/tasks.ts';
import type { BrokerAccessPorts, BrokerHost } from '../host.ts';

/** Brokers make these groups for themselves and for their tools. */
export const SYSTEM_GROUP =
  /^(CID_RMQ_SYS_|CID_ONS|CID_DefaultHeartBeatSyncerTopic|(TOOLS_CONSUMER|FILTERSRV_CONSUMER|SELF_TEST_C_GROUP)$)/;

/** Runs `work` on a new connection to a broker of the job's cluster. */
export type Connect = <Value>(
  address: string,
  work: (broker: AdminConnection) => Promise<Result<Value>>,
) => Promise<Result<Value>>;

/**
 * Calls `ask` for each item, a few at a time, and returns all values. After the first failure it starts no further
 * call, and returns a failure.
 */
export async function askForEach<Item, Value>(
  items: Iterable<Item>,
  ask: (item: Item) => Promise<Result<Value>>,
): Promise<Result<Value[]>> {
  let failure: Result<never> | null = null;
  const values = await pLimit(GOVERNANCE_LIMITS.requestsAtOnce).map(items, async (item): Promise<Value[]> => {
    const answer = failure ?? (await ask(item));
    if (answer.ok) return [answer.value];
    failure = answer;
    return [];
  });
  return failure ?? accepted(values.flat(1));
}

export const askEach = (
  broker: AdminConnection,
  requests: readonly BrokerAdminRequest[],
): Promise<Result<unknown>> => askForEach(requests, (request) => broker.ask(request));

/** Reads the members of a consumer group that are connected to this broker. The list is empty if there are none. */
export const readMembers = (broker: AdminConnection, consumerGroup: string) =>
  broker.read(consumerConnectionsSchema, {
    code: ADMIN_REQUEST.getConsumerConnections,
    fields: { consumerGroup },
    emptyCode: RESPONSE.consumerNotOnline,
  });

/** The internal producer group that every RocketMQ client registers, even one that only consumes. */
const INNER_PRODUCER = 'CLIENT_INNER_PRODUCER';

/** Lists the connected producers, each with the address of its connection. Brokers before 4.9.4 refuse the request. */
export async function readProducers(broker: AdminConnection) {
  const all = await broker.read(allProducersSchema, { code: ADMIN_REQUEST.getAllProducers });
  if (!all.ok) return all;
  const groups = [...all.value.data].filter(([producerGroup]) => producerGroup !== INNER_PRODUCER);
  return accepted(
    groups.flatMap(([producerGroup, clients]) =>
      clients.map((client) => ({
        producerGroup,
        clientId: client.clientId,
        address: client.remoteIP.replace(/^.*\//, ''),
        version: clientVersionText(client),
      })),
    ),
  );
}

/**
 * Reads the lowest and highest offset of each queue of a topic, by queue id. Empty where the broker lacks the topic.
 */
export async function readExtents(broker: AdminConnection, topic: string) {
  const request = { code: ADMIN_REQUEST.getTopicStats, fields: { topic }, emptyCode: RESPONSE.topicNotExist };
  const stats = await broker.read(topicStatsSchema, request);
  return stats.ok
    ? accepted(new Map(stats.value.offsetTable.map(([{ queueId }, extent]) => [queueId, extent])))
    : stats;
}

export async function readTopics(
  broker: AdminConnection,
): Promise<Result<ReadonlyMap<string, ListedTopicConfig>>> {
  const all = await broker.read(allTopicsSchema, { code: ADMIN_REQUEST.getAllTopics });
  return all.ok ? accepted(all.value.topicConfigTable) : all;
}

/** Reads the settings of all consumer groups. Asking for a single group would make the broker create that group. */
export async function readGroups(broker: AdminConnection): Promise<Result<ReadonlyMap<string, GroupConfig>>> {
  const all = await broker.read(allGroupsSchema, { code: ADMIN_REQUEST.getAllGroups });
  return all.ok ? accepted(all.value.subscriptionGroupTable) : all;
}

export const readOffsets = (broker: AdminConnection) =>
  broker.read(allOffsetsSchema, { code: ADMIN_REQUEST.getAllConsumerOffsets });

/** Reads the settings and the offsets of all consumer groups. */
export async function readGroupTables(broker: AdminConnection) {
  const [groups, offsets] = await Promise.all([readGroups(broker), readOffsets(broker)]);
  if (!groups.ok) return groups;
  return offsets.ok ? accepted({ groups: groups.value, offsets: offsets.value.offsetTable }) : offsets;
}

export function updateTopic(topic: string, { attributes, ...config }: ListedTopicConfig): BrokerAdminRequest {
  const added = Object.entries(attributes ?? {}).map(([name, value]) => `+${name}=${value}`);
  return {
    code: ADMIN_REQUEST.updateTopic,
    fields: { topic, defaultTopic: 'TBW102', ...config, attributes: added.join() || null },
  };
}

/**
 * Builds the request that creates or updates a consumer group. It replaces the whole record, except for the attributes,
 * which it lists as changes.
 */
export const updateGroup = (groupName: string, config: GroupConfig | undefined): BrokerAdminRequest => ({
  code: ADMIN_REQUEST.updateGroup,
  body: jsonBody({ ...config, groupName, attributes: {} }),
});

export const connectorOf =
  (
    { accessOfCluster, mayDial }: Pick<BrokerAccessPorts, 'accessOfCluster' | 'mayDial'>,
    cluster: string | null,
  ): Connect =>
  (address, work) =>
    AdminConnection.use(
      { address, access: accessOfCluster(cluster), mayDial, timeoutMs: GOVERNANCE_LIMITS.requestTimeoutMs },
      work,
    );

/** The load that a connection has put on its broker, in requests. */
export const costOf = ({ requests, answerBytes }: AdminConnection): number =>
  requests + answerBytes / GOVERNANCE_LIMITS.requestBytes;

/** Runs a periodic job at the master of a set. `restMs` keeps the job within the worker's limits on requests per second. */
export async function runAtSet<Value>(
  { node, brokers }: BrokerHost,
  set: GroupName,
  { writes }: { readonly writes: boolean },
  work: (master: AdminConnection, task: SetTask, connect: Connect) => Promise<Result<Value>>,
): Promise<{ readonly finding: Result<Value>; readonly restMs: number }> {
  const task = await node.setTask(set, writes);
  if (!task.ok) return { finding: task, restMs: 0 };
  const { cluster, masterAddress, setCount } = task.value;
  const { requestsPerSecond } = GOVERNANCE_LIMITS;
  const connect = connectorOf(brokers, cluster);
  let cost = 0;
  const finding = await connect(masterAddress, (master) =>
    work(master, task.value, connect).finally(() => {
      cost = costOf(master);
    }),
  );
  return {
    finding,
    restMs: (cost * 1_000) / Math.min(requestsPerSecond.master, requestsPerSecond.all / setCount),
  };
}
