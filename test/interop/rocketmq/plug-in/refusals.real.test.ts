/** One pair of brokers meets what the plug-in cannot protect: settings, kinds of topics, and requests that shorten queues. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TIERED_STORE } from '../../../../src/core/broker-config/unprotected.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { updateGroup } from '../../../../src/governance/brokers/rocketmq/requests.ts';
import { sendRequest } from '../../../../src/governance/brokers/rocketmq/send-request.ts';
import type { BrokerAdminRequest } from '../../../../src/rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../support/eventually.ts';
import { long } from '../../../support/long.ts';
import { type Broker, connectToBroker } from '../broker.ts';
import { CLUSTER, type GroundPlanner } from '../ground.ts';
import { BROKER_HOOK, GRPC, resolveVersion } from '../jars.ts';
import { JavaProcess } from '../java-process.ts';
import type { Row } from '../row.ts';
import { testRows } from '../row-tests.ts';
import { type Batch, bodyText, changeSetting, hasTopic, send } from './losses/requests.ts';
import { rowsOn, SET, Stage, setPlan } from './losses/stage.ts';

const IN_BATCH_QUEUE: Batch = { topic: 'batched', name: 'batched', count: 10 };
/** The consumer group has the name of this topic, which comes last in the alphabet. */
const OF_LAST_GROUP: Batch = { topic: 'zz-last', name: 'of-last-group', count: 10 };

const pair: GroundPlanner = async () => {
  await resolveVersion(GRPC.proxy.version, GRPC.proxy.artifact);
  // Without the timer wheel, 5.5.0 answers the deletion of a topic with an error.
  return { ...setPlan(() => ({ timerWheelEnable: true })), startsBrokers: true };
};

async function ask({ address }: Broker, request: BrokerAdminRequest): Promise<string> {
  const answer = await connectToBroker(address, (broker) => broker.ask(request));
  assert.ok(answer.ok, JSON.stringify(answer));
  return answer.value.toString();
}

/** Gives a broker that has not started yet a batch queue, as an earlier jar would have created it. */
function storeBatchTopic({ storeDirectory }: Broker, topicName: string): void {
  const topic = { topicName, readQueueNums: 1, writeQueueNums: 1, attributes: { 'queue.type': 'BatchCQ' } };
  const table = { topicConfigTable: { [topicName]: topic } };
  mkdirSync(join(storeDirectory, 'config'), { recursive: true });
  writeFileSync(join(storeDirectory, 'config', 'topics.json'), JSON.stringify(table));
}

/** A message within a batch has five numbers before its body, the first and the last of them sizes, and no properties here. */
function innerMessage(text: string): Buffer {
  const message = Buffer.concat([Buffer.alloc(20), Buffer.from(text), Buffer.alloc(2)]);
  message.writeInt32BE(message.length, 0);
  message.writeInt32BE(text.length, 16);
  return message;
}

/** A batch queue takes only the batches of a producer. */
function batchRequest({ topic, name, count }: Batch): BrokerAdminRequest {
  const request = sendRequest({
    producerGroup: 'rows',
    topic,
    queue: 0,
    bornWallMs: Date.now(),
    properties: new Map([['UNIQ_KEY', name]]),
    body: Buffer.concat(Array.from({ length: count }, (_, n) => innerMessage(bodyText(name, n)))),
  });
  return { ...request, fields: { ...request.fields, m: true } };
}

async function existingBatchQueue(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const { topic } = IN_BATCH_QUEUE;
  storeBatchTopic(first, topic);
  await first.start();
  await stage.awaitElected(first);
  await stage.awaitWrites(first);
  await ask(first, batchRequest(IN_BATCH_QUEUE));

  await second.start();
  await stage.awaitMembers(2);
  await stage.awaitAlert('brokerUnprotected', true);
  await second.stop();
  await stage.repair();
  await stage.elect(second);
  const handler = await stage.startHandler({ topic });
  await handler.awaitAll(IN_BATCH_QUEUE);
  handler.expectAll(IN_BATCH_QUEUE, 'messages of a batch queue that a slave with a new disk has copied');

  await stage.awaitMembers(2);
  await ask(second, { code: ADMIN_REQUEST.deleteTopic, fields: { topic } });
  await stage.awaitAlert('brokerUnprotected', false);
}

/** It is the first row, because it needs brokers that have never run. */
const EXISTING_BATCH_QUEUE: Row = {
  name: 'existing-batch-queue',
  what: 'a batch queue raises an alert until it is deleted, and a slave with a new disk joins, restarts and serves it',
  at: 'pollux',
  ground: pair,
  async run(ground, findings) {
    const stage = new Stage(ground, findings, must(ground.brokers[0], 'the set has brokers'));
    await existingBatchQueue(stage).finally(() => stage.closeClients());
  },
};

const topicsVersionOf = async (broker: Broker): Promise<string | undefined> =>
  /"dataVersion":\{[^}]*\}/.exec(await ask(broker, { code: ADMIN_REQUEST.getAllTopics }))?.[0];

async function groupsOf(broker: Broker): Promise<string[]> {
  const groups = await ask(broker, { code: ADMIN_REQUEST.getAllGroups });
  return [...groups.matchAll(/"groupName":"([^"]+)"/g)].map(([, name = '']) => name);
}

/** RocketMQ copies 2,000 groups a page. With a smaller page, a few groups show the same fault. */
async function lastGroupOfPage(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const { topic } = OF_LAST_GROUP;
  await stage.createTopic(topic);
  await send(first, OF_LAST_GROUP);
  await changeSetting(second, 'autoCreateSubscriptionGroup', false);
  // Otherwise the change of the topics' version would make the plug-in copy the groups too.
  await eventually(
    'RocketMQ has copied the topics',
    async () => (await topicsVersionOf(first)) === (await topicsVersionOf(second)),
  );
  await changeSetting(first, 'splitMetadataSize', (await groupsOf(first)).length);
  await ask(first, updateGroup(topic, undefined));
  const dropped = new RegExp(`delete subscription group.*${topic}[^]*Update slave Subscription Group`);
  await eventually("RocketMQ's copy has dropped the group", () => dropped.test(second.log()));
  await eventually('the slave has the group again', async () => (await groupsOf(second)).includes(topic));

  await stage.failOver();
  const handler = await stage.startHandler({ topic });
  await handler.awaitAll(OF_LAST_GROUP);
  handler.expectAll(OF_LAST_GROUP, "messages of the group that RocketMQ's copy has dropped");
}

async function refusedRequests({ first, agent, ground, findings }: Stage): Promise<void> {
  const expectAnswer = async (wanted: RegExp, command: string, ...words: string[]): Promise<void> => {
    const printed = await agent.mqadmin(command, '-n', ground.nameServers, '-b', first.address, ...words);
    findings.expect(wanted.test(printed), `mqadmin ${command} ${words.join(' ')}: ${printed.slice(0, 300)}`);
  };
  const listWith = (topicName: string, attributes: object): string => {
    const file = join(ground.directory, `${topicName}.json`);
    writeFileSync(file, JSON.stringify([{ topicName: `${topicName}-plain` }, { topicName, attributes }]));
    return file;
  };
  const canLose = /pollux: A failover can lose the messages of a topic with/;
  await expectAnswer(canLose, 'updateTopic', '-t', 'refused-a', '-a', '+cleanup.policy=COMPACTION');
  await expectAnswer(canLose, 'updateTopic', '-t', 'refused-b', '-a', '+queue.type=BatchCQ');
  await expectAnswer(canLose, 'updateTopicList', '-f', listWith('refused-c', { '+queue.type': 'BatchCQ' }));
  for (const topic of ['refused-a', 'refused-b', 'refused-c', 'refused-c-plain'])
    findings.expect(!(await hasTopic(first, topic)), `the master has created ${topic}`);
  await expectAnswer(/success/, 'updateTopic', '-t', 'taken-a', '-a', '+cleanup.policy=DELETE');
  await expectAnswer(/success/, 'updateTopicList', '-f', listWith('taken-b', { '+message.type': 'FIFO' }));

  for (const command of ['cleanExpiredCQ', 'cleanUnusedTopic'])
    await expectAnswer(/pollux: This request would let idle queues begin at 0/, command);
  const setting = ['-k', 'enableBuildConsumeQueueConcurrently', '-v'];
  await expectAnswer(/pollux: The plug-in needs/, 'updateBrokerConfig', ...setting, 'true');
  await expectAnswer(/success/, 'updateBrokerConfig', ...setting, 'false');
}

/** Runs the broker inside a proxy, as `mqbroker --enable-proxy` does. */
function localProxyOf({ ground }: Stage, { host, home, configFile }: Broker): JavaProcess {
  const file = join(ground.directory, 'local-proxy.json');
  writeFileSync(file, JSON.stringify({ rocketMQClusterName: CLUSTER }));
  return new JavaProcess(host, {
    jars: ground.jars,
    home,
    version: GRPC.proxy.artifact,
    classes: BROKER_HOOK,
    main: 'org.apache.rocketmq.proxy.ProxyStartup',
    parameters: ['-pc', file, '-pm', 'local', '-bc', configFile, '-n', ground.nameServers],
    says: 'startup successfully',
  });
}

async function refusedStarts(stage: Stage): Promise<void> {
  const { second, findings } = stage;
  const expectRefusal = async (process: Pick<Broker, 'start' | 'kill'>, cause: string): Promise<void> => {
    const outcome = await process.start().then(() => 'it has started', String);
    await process.kill();
    findings.expect(outcome.includes('ended with') && outcome.includes(cause), `${cause}: ${outcome}`);
  };
  await second.kill();
  const settings = readFileSync(second.configFile, 'utf8');
  for (const [line, cause] of [
    ['enableBuildConsumeQueueConcurrently=true', 'needs enableBuildConsumeQueueConcurrently=false'],
    [`messageStorePlugIn=pollux.rocketmq.LosslessPlugIn,${TIERED_STORE}`, 'does not run with tiered storage'],
  ] as const) {
    writeFileSync(second.configFile, `${settings}\n${line}\n`);
    await expectRefusal(second, cause);
  }
  writeFileSync(second.configFile, settings);
  await expectRefusal(localProxyOf(stage, second), 'does not run inside a proxy');
  await stage.repair();
  assert.equal((await stage.ground.state(SET)).inSync.length, 2);
}

testRows(
  [
    EXISTING_BATCH_QUEUE,
    ...rowsOn(pair, [
      {
        name: 'refused-requests',
        what: 'mqadmin creates no compaction topic or batch queue, shortens no queue, and sets no unprotected value',
        run: refusedRequests,
      },
      {
        name: 'last-group-of-page',
        what: "a slave keeps the consumer group that RocketMQ's own copy drops from its last page",
        run: lastGroupOfPage,
      },
      {
        name: 'refused-starts',
        what: 'a broker does not start with concurrent dispatch, with tiered storage, or inside a proxy',
        run: refusedStarts,
      },
    ]),
  ],
  () => long('rocketmq'),
);
