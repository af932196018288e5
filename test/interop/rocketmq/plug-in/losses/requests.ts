/**
 * Requests from the test itself to one broker. They need no route, and no cut touches them, so a row decides which broker
 * stores which message.
 */
import { z } from 'zod';
import { must } from '../../../../../src/core/primitives/assert.ts';
import type { Result } from '../../../../../src/core/primitives/refusal.ts';
import { readExtents, readOffsets } from '../../../../../src/governance/brokers/rocketmq/requests.ts';
import { sendRequest } from '../../../../../src/governance/brokers/rocketmq/send-request.ts';
import { ADMIN_REQUEST, REQUEST, RESPONSE } from '../../../../../src/rocketmq/wire/codes.ts';
import type { RemotingCommand } from '../../../../../src/rocketmq/wire/remoting-command.ts';
import { eventually } from '../../../../support/eventually.ts';
import { type Asked, bodyOf, remotingClient } from '../../../../support/remoting-client.ts';
import { BROKER_PORT, type Broker, connectToBroker } from '../../broker.ts';
import type { SetState } from '../../ground.ts';

const PULL_MESSAGE = 11;
const QUERY_CONSUMER_OFFSET = 14;
const UPDATE_CONSUMER_OFFSET = 15;
const HEART_BEAT = 34;
const GET_CONSUMER_LIST = 38;
const POP_MESSAGE = 200_050;
const ALL_QUEUES = -1;
/** A broker refuses a POP request for more messages. */
const MOST_POPPED = 32;
const READ_AND_WRITE = 6;
/** A broker refuses a send that has waited too long in its queue. */
const SENDS_AT_ONCE = 100;
/** All bodies have this length by default, so that the messages of one topic take the same room in the log. */
const BODY_BYTES = 32;

/** The messages `NAME 0` to `NAME COUNT-1`, in one queue of a topic. That is the first queue by default. */
export type Batch = {
  readonly topic: string;
  readonly name: string;
  readonly count: number;
  readonly bodyBytes?: number;
  readonly queue?: number;
  /** A position in the broker's `messageDelayLevel`, from 1 on. */
  readonly delayLevel?: number;
  /** The wall-clock time at which the broker's timer delivers the messages. */
  readonly dueMs?: number;
  /** Each message has an id, as it would from a stock producer. */
  readonly hasIds?: boolean;
};

export const bodyText = (name: string, n: number): string => `${name} ${n} `;

async function askAll(broker: Broker, code: number, requests: readonly Asked[]): Promise<RemotingCommand[]> {
  const client = await remotingClient({ host: broker.host.address, port: BROKER_PORT });
  return Promise.all(requests.map((request) => client.ask(code, request))).finally(client.close);
}

async function ask(broker: Broker, code: number, request: Asked = {}): Promise<RemotingCommand> {
  const [answer] = await askAll(broker, code, [request]);
  if (answer?.code === RESPONSE.success) return answer;
  throw new Error(`${broker.name} answers request ${code} with ${answer?.code}: ${answer?.remark}`);
}

function valueFrom<Value>(broker: Broker, result: Result<Value>): Value {
  if (!result.ok) throw new Error(`${broker.name}: ${result.refusal.message}`);
  return result.value;
}

const sendsOf = ({
  topic,
  name,
  count,
  bodyBytes = BODY_BYTES,
  queue = 0,
  delayLevel,
  dueMs,
  hasIds = false,
}: Batch): Asked[] =>
  Array.from({ length: count }, (_, n) =>
    sendRequest({
      producerGroup: 'rows',
      topic,
      queue,
      bornWallMs: Date.now(),
      properties: new Map([
        ...(delayLevel === undefined ? [] : [['DELAY', String(delayLevel)] as const]),
        ...(dueMs === undefined ? [] : [['TIMER_DELIVER_MS', String(dueMs)] as const]),
        ...(hasIds ? [['UNIQ_KEY', `${topic}-${name}-${n}`] as const] : []),
      ]),
      body: Buffer.from(bodyText(name, n).padEnd(bodyBytes)),
    }),
  );

/** Sends the messages in their order. Throws unless each gets SEND_OK. */
export async function send(master: Broker, batch: Batch): Promise<void> {
  for (const request of sendsOf(batch)) await ask(master, ADMIN_REQUEST.sendMessage, request);
}

/** Sends one message to each queue of a topic. Throws unless each gets SEND_OK. */
export async function sendToEachQueue(master: Broker, topic: string, queueCount: number): Promise<void> {
  const requests = Array.from({ length: queueCount }, (_, queue) =>
    sendsOf({ topic, name: topic, count: 1, queue }),
  ).flat();
  for (let from = 0; from < requests.length; from += SENDS_AT_ONCE) {
    const answers = await askAll(
      master,
      ADMIN_REQUEST.sendMessage,
      requests.slice(from, from + SENDS_AT_ONCE),
    );
    const other = answers.find(({ code }) => code !== RESPONSE.success);
    if (other !== undefined)
      throw new Error(`${master.name} answers a send with ${other.code}: ${other.remark}`);
  }
}

/** Sends all messages at once to a master that has lost its slave. Throws unless it stores each, and confirms none. */
export async function sendUnconfirmed(master: Broker, batch: Batch): Promise<void> {
  const answers = await askAll(master, ADMIN_REQUEST.sendMessage, sendsOf(batch));
  const other = answers.find(({ code }) => code !== RESPONSE.flushSlaveTimeout);
  if (other !== undefined)
    throw new Error(`${master.name} answers a send that no slave has with ${other.code}: ${other.remark}`);
}

export async function createTopic(broker: Broker, topic: string, queueCount = 1): Promise<void> {
  const queues = { readQueueNums: queueCount, writeQueueNums: queueCount, perm: READ_AND_WRITE };
  const fields = { topic, defaultTopic: 'TBW102', ...queues, topicFilterType: 'SINGLE_TAG', order: false };
  await ask(broker, ADMIN_REQUEST.updateTopic, { fields });
}

/** Deletes a topic at a master whose slave copies the log, but cannot confirm that it has the offsets. */
export async function deleteTopicUnconfirmed(master: Broker, topic: string): Promise<void> {
  const [answer] = await askAll(master, ADMIN_REQUEST.deleteTopic, [{ fields: { topic } }]);
  if (await hasTopic(master, topic)) throw new Error(`${master.name} has kept ${topic}: ${answer?.remark}`);
}

export async function hasTopic(broker: Broker, topic: string): Promise<boolean> {
  const { body } = await ask(broker, ADMIN_REQUEST.getAllTopics);
  return body.includes(`"${topic}"`);
}

export async function changeSetting(broker: Broker, name: string, value: number | boolean): Promise<void> {
  await ask(broker, ADMIN_REQUEST.updateBrokerConfig, { body: Buffer.from(`${name}=${value}\n`) });
}

const popOf = ({ topic, count }: Batch, queueId: number, invisibleTime: number): Asked => {
  const queue = { consumerGroup: topic, topic, queueId, initMode: 0, expType: 'TAG', exp: '*' };
  const maxMsgNums = Math.min(count, MOST_POPPED);
  return { fields: { ...queue, maxMsgNums, invisibleTime, pollTime: 0, bornTime: Date.now() } };
};

/**
 * Fetches whatever the topic's queues have, and acknowledges nothing. The group has the topic's name.
 * Returns the queues from which the request has got messages.
 */
export async function popAllQueues(master: Broker, batch: Batch, invisibleTime: number): Promise<number[]> {
  const [answer] = await askAll(master, POP_MESSAGE, [popOf(batch, ALL_QUEUES, invisibleTime)]);
  // Each fetch is listed as `IS_RETRY QUEUE OFFSET`.
  const fetches = answer?.fields.get('startOffsetInfo')?.match(/\d+ \d+ \d+/g) ?? [];
  return fetches.map((fetch) => Number(fetch.split(' ')[1]));
}

/** Fetches the batch as a POP consumer does that dies before it acknowledges anything. The group has the topic's name. */
export async function popAndDie(master: Broker, batch: Batch, invisibleTime: number): Promise<void> {
  await awaitQueueEnd(master, batch.topic, batch.count);
  await ask(master, POP_MESSAGE, popOf(batch, 0, invisibleTime));
}

/** Stores the checkpoint for the first message of a topic as 5.1.4 does after a failed redelivery: without the broker's name. */
export async function storeNamelessCheckpoint(
  master: Broker,
  reviveTopic: string,
  topic: string,
): Promise<void> {
  const nowMs = Date.now();
  // The fields of RocketMQ's PopCheckPoint: topic, group, queue, offset, count, acknowledged messages, POP time and invisible time.
  const checkpoint = { t: topic, c: topic, q: 0, so: 0, n: 1, bm: 0, pt: nowMs, it: 0 };
  const [request] = sendsOf({ topic: reviveTopic, name: 'checkpoint', count: 1 });
  const fields = { ...request?.fields, i: `TAGS\x01ck\x02TIMER_DELIVER_MS\x01${nowMs}\x02` };
  await ask(master, ADMIN_REQUEST.sendMessage, { fields, body: Buffer.from(JSON.stringify(checkpoint)) });
}

/** Pulls the first queue of a topic for the group with the topic's name, and commits nothing. */
export async function pullAt(broker: Broker, topic: string, queueOffset: number): Promise<RemotingCommand> {
  const hasSubscription = 4;
  const queue = {
    consumerGroup: topic,
    topic,
    queueId: 0,
    subscription: '*',
    subVersion: 0,
    expressionType: 'TAG',
  };
  const limits = { maxMsgNums: 32, suspendTimeoutMillis: 0 };
  const fields = { ...queue, ...limits, queueOffset, sysFlag: hasSubscription, commitOffset: 0 };
  const [answer] = await askAll(broker, PULL_MESSAGE, [{ fields }]);
  return must(answer, 'each request has an answer');
}

/** Commits an offset in the first queue as a consumer does, without asking for an answer. Returns the offset that the broker has afterwards. */
export async function commitOneWay(broker: Broker, topic: string, commitOffset: number): Promise<number> {
  const client = await remotingClient({ host: broker.host.address, port: BROKER_PORT });
  const fields = { consumerGroup: topic, topic, queueId: 0 };
  client.tell(UPDATE_CONSUMER_OFFSET, { fields: { ...fields, commitOffset } });
  await client.ask(QUERY_CONSUMER_OFFSET, { fields }).finally(client.close);
  return Number((await queryOffset(broker, topic)).fields.get('offset'));
}

/** Registers a member of the group with the topic's name on one more connection, and returns the function that closes it. */
export async function registerAgain(broker: Broker, topic: string): Promise<() => void> {
  const listed = await ask(broker, GET_CONSUMER_LIST, { fields: { consumerGroup: topic } });
  const [clientID] = z.object({ consumerIdList: z.array(z.string()) }).parse(bodyOf(listed)).consumerIdList;
  const subscriptionDataSet = [topic, `%RETRY%${topic}`].map((name) => ({
    topic: name,
    subString: '*',
    subVersion: 0,
  }));
  const consumer = {
    groupName: topic,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    subscriptionDataSet,
  };
  const client = await remotingClient({ host: broker.host.address, port: BROKER_PORT });
  const { code, remark } = await client.ask(HEART_BEAT, { body: { clientID, consumerDataSet: [consumer] } });
  if (code === RESPONSE.success) return client.close;
  client.close();
  throw new Error(`${broker.name} answers a heartbeat with ${code}: ${remark}`);
}

/** Asks where the group with the topic's name stands in the first queue, as a consumer does that has just got that queue. */
export async function queryOffset(broker: Broker, topic: string): Promise<RemotingCommand> {
  const fields = { consumerGroup: topic, topic, queueId: 0 };
  const [answer] = await askAll(broker, QUERY_CONSUMER_OFFSET, [{ fields }]);
  return must(answer, 'each request has an answer');
}

/** Names the set's master to a broker, as the nodes do after an election. The broker may refuse. */
export async function notifyRole(broker: Broker, { master, masterEpoch, inSync }: SetState): Promise<void> {
  const { id, address } = must(master, 'the set has a master');
  const fields = { masterAddress: address, masterBrokerId: id, masterEpoch, syncStateSetEpoch: 0 };
  const body = Buffer.from(JSON.stringify({ syncStateSet: inSync, syncStateSetEpoch: 0 }));
  await askAll(broker, REQUEST.notifyBrokerRoleChanged, [{ fields, body }]);
}

/** The offsets of the first message and of the next one in a topic's queue. */
export async function extentOf(
  broker: Broker,
  topic: string,
  queue = 0,
): Promise<{ minOffset: number; maxOffset: number }> {
  const extents = await connectToBroker(broker.address, (connection) => readExtents(connection, topic));
  return valueFrom(broker, extents).get(queue) ?? { minOffset: 0, maxOffset: 0 };
}

export async function awaitQueueEnd(broker: Broker, topic: string, end: number, queue = 0): Promise<void> {
  await eventually(
    `${broker.name} has ${end} messages in the queue ${queue} of ${topic}`,
    async () => (await extentOf(broker, topic, queue)).maxOffset >= end,
  );
}

/** Waits until the broker has at least this offset of the group in the topic's first queue. */
export async function awaitOffset(
  broker: Broker,
  topic: string,
  group: string,
  least: number,
): Promise<void> {
  await eventually(`${broker.name} has the offset ${least} of ${group} in ${topic}`, async () => {
    const { offsetTable } = valueFrom(broker, await connectToBroker(broker.address, readOffsets));
    return [...(offsetTable.get(`${topic}@${group}`)?.values() ?? [])].some((offset) => offset >= least);
  });
}

/** The time up to which the broker regards the timers as delivered. */
export async function timerProgressMs(broker: Broker): Promise<number> {
  return Number((await ask(broker, ADMIN_REQUEST.getTimerCheckpoint)).body.readBigInt64BE());
}

/** The offset in the queue of timers up to which the broker, and also its master, have filed the timers. */
export async function timerQueueOffset(broker: Broker): Promise<number> {
  return Number((await ask(broker, ADMIN_REQUEST.getTimerCheckpoint)).body.readBigInt64BE(16));
}

/** How far the broker regards the delayed messages of each level as delivered. The text is only good for comparing. */
export async function delayProgress(broker: Broker): Promise<string> {
  const { body } = await ask(broker, ADMIN_REQUEST.getAllDelayOffsets);
  return must(/"offsetTable":\{[^}]*\}/.exec(body.toString())?.[0], 'the answer has a table of offsets');
}

const logSchema = z.object({ brokerId: z.int(), maxOffset: z.int() });

export type BrokerReport = {
  readonly isMaster: boolean;
  readonly logEnd: number;
  /** What the plug-in has found wrong with this broker. */
  readonly fault: string | undefined;
};

/** The broker's answer to the nodes' probe. */
export async function reportOf(broker: Broker): Promise<BrokerReport> {
  const answer = await ask(broker, ADMIN_REQUEST.getBrokerEpochCache);
  const { brokerId, maxOffset } = logSchema.parse(bodyOf(answer));
  return { isMaster: brokerId === 0, logEnd: maxOffset, fault: answer.fields.get('polluxFault') };
}
