/** The commands for topics, consumer groups, messages and applications, and for RocketMQ's broker sets. */
import assert from 'node:assert/strict';
import { stringify } from 'yaml';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { startMockSet } from '../../released/mock-set.ts';
import { ScriptedBroker } from '../../rocketmq/client/scripted-broker.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { remotingClient } from '../../support/remoting-client.ts';
import { addTeam, headOf, tokenOf } from '../teams.ts';
import { type Row, row } from './row.ts';
import { type Scene, WATCHED_TOPIC } from './scene.ts';

const HEARTBEAT_EVERY_MS = 200;

const clientOf = ({ ground: { tier } }: Scene) => ({
  nodes: tier.urls,
  token: tier.token,
  idc: 'idc-a',
  onEvent: () => undefined,
});

async function send(
  scene: Scene,
  message: { readonly id: string; readonly delayMs?: number },
): Promise<void> {
  await using producer = new Producer(clientOf(scene));
  assert.equal((await producer.send(WATCHED_TOPIC, { ...message, body: 'an order' })).kind, 'acknowledged');
}

/** Runs a consumer that fails every message, until the command line prints `wanted`. */
async function consumeUntil(
  scene: Scene,
  consumerGroup: string,
  line: string,
  wanted: RegExp,
): Promise<void> {
  const handler = () => assert.fail('the ledger is closed');
  await using consumer = new Consumer({ ...clientOf(scene), topic: WATCHED_TOPIC, consumerGroup, handler });
  consumer.start();
  await eventually(`${line} prints ${wanted}`, async () => wanted.test(await scene.must(line)));
}

const leaveDeadLetter = (scene: Scene) =>
  consumeUntil(scene, 'ledger', 'topic dead-letters list paid ledger', /the ledger is closed/);

const STREAM_ROWS: readonly Row[] = [
  row('topic add paid --queues orders-a=1', 'topicAdd', 'topics.default/paid'),
  row('topic set paid --owner shop', 'topicChange', 'paid.owner = shop'),
  row('consumer-group add ledger --topic paid', 'consumerGroupAdd', 'consumerGroups.default/ledger'),
  row('consumer-group set ledger --max-attempts 1', 'consumerGroupChange', 'maxAttempts = 1'),
  row('consumer-group pause ledger --reason rollout', 'consumerGroupPause', '= rollout', {
    renews: ['sinceWallMs'],
  }),
  row('consumer-group resume ledger', 'consumerGroupResume', '= rollout'),
  row('topic dead-letters resend paid ledger --all', 'deadLetterResend', 'master.keys', {
    given: (scene) => send(scene, { id: 'unlucky' }).then(() => leaveDeadLetter(scene)),
  }),
  row('topic dead-letters drop paid ledger --all', 'deadLetterDrop', 'master.keys', {
    given: leaveDeadLetter,
  }),
  row('consumer-group rewind ledger --topic paid --to earliest', 'consumerGroupRewind', 'master.keys'),
  row('consumer-group skip ledger --topic paid --to now', 'consumerGroupSkip', 'master.keys'),
  row('message cancel reminder --topic paid', 'messageCancel', 'master.keys', {
    given: (scene) => send(scene, { id: 'reminder', delayMs: 3_600_000 }),
  }),
  row('consumer-group undeclared allow', 'consumerGroupPolicySet', 'refusesUndeclared = false'),
  row('consumer-group adopt', 'consumerGroupAdd', 'consumerGroups.default/stray', {
    given: (scene) => consumeUntil(scene, 'stray', 'consumer-group list', /stray/),
  }),
  row('consumer-group remove stray', 'consumerGroupRemove', 'consumerGroups.default/stray'),
  row('topic retention forget paid stray', 'backlogForget', '= stray'),
  row('topic abort paid', 'queueChangeAbort', 'paid.change', {
    // The unread message keeps the move from ending.
    given: (scene) =>
      send(scene, { id: 'unread' }).then(() => scene.must('topic move paid --to orders-b --no-wait')),
  }),
  row('topic remove paid', 'topicRemove', 'topics.default/paid'),
  row('topic move orders --to orders-b', 'queueChangeBegin', 'orders.queues'),
  row('group drain orders-b --to orders-a', 'queueChangeBegin', 'orders.queues'),
  row('lane set orders-b standalone', 'laneSet', 'lanes'),
  row(
    'external-cluster set events kafka --address 127.0.0.1:{port}@idc-a',
    'externalClusterSet',
    'externalClusters',
    {
      given: async (scene) => scene.values.set('port', String(await freePort())),
    },
  ),
  row('external-cluster remove events', 'externalClusterRemove', 'externalClusters'),
];

const writeApplication = (scene: Scene, name: string, rest: object): void =>
  scene.write(`${name}.yaml`, stringify({ ...headOf(name), ...rest }));

const withTopic = (name: string) => ({ topics: { [name]: { queues: { 'orders-a': 1 } } } });

async function findRequest(scene: Scene): Promise<void> {
  const [request] = (await scene.state()).requests.values();
  scene.values.set('request', request?.id ?? assert.fail('no request is stored'));
}

const APPLICATION_ROWS: readonly Row[] = [
  row('apply {folder}/shop.yaml', 'applicationApply', 'applications.default/shop', {
    given: (scene) => writeApplication(scene, 'shop', { ...withTopic('carts'), service: {} }),
  }),
  row('topic stop-writes carts --for 1h', 'writeStopSet', 'writeStop', {
    renews: ['untilWallMs', 'sinceIndex'],
  }),
  row('topic resume-writes carts', 'writeStopSet', 'writeStop'),
  row('service flow-rule shop pay --per-second 50', 'serviceRulesSet', 'flowRules.pay'),
  row('service breaker shop pay --errors 10', 'serviceRulesSet', 'breakers.pay'),
  row('silence add shop --for 1h --reason rollout', 'silenceAdd', 'silences.0', {
    renews: ['id', 'sinceWallMs', 'untilWallMs'],
  }),
  row('silence remove {silence}', 'silenceRemove', 'silences.0', {
    async given(scene) {
      const [id = ''] = (await scene.state()).silences.keys();
      scene.values.set('silence', id);
    },
  }),
  row('secure enforce-grants --off', 'grantPolicySet', 'enforcesGrants = false', {
    given: (scene) => scene.must('secure enforce-grants --force'),
  }),
  row('application require --approval --force', 'applicationPolicySet', 'requiresApproval = true'),
  row('apply {folder}/visa.yaml --request launch', 'applicationApply', '= launch', {
    given: (scene) =>
      addTeam(scene.ground, 'visa').then(() => writeApplication(scene, 'visa', withTopic('visas'))),
    token: tokenOf('visa'),
  }),
  row('application requests decline {request} --reason early', 'requestDecide', '= early', {
    given: findRequest,
  }),
  row('application requests approve {request} --reason agreed', 'requestDecide', 'topics.default/visas', {
    given: (scene) =>
      scene.must('apply {folder}/visa.yaml --request again', tokenOf('visa')).then(() => findRequest(scene)),
  }),
  row('application allow', 'applicationPolicySet', 'requiresApproval = false'),
  row('application remove shop', 'applicationRemove', 'applications.default/shop'),
];

/** A mock broker joins the set `controlled`, whose controller is the tier. */
async function joinController(scene: Scene): Promise<void> {
  const setup = {
    name: 'controlled',
    isMaster: false,
    isControllerMode: true,
    epochs: [],
    maxOffset: 1_000n,
  };
  const broker = await ScriptedBroker.start({ ...setup, brokerId: 0 });
  const place = { cluster: 'DefaultCluster', name: setup.name, address: broker.address };
  const clients = await Promise.all(
    scene.ground.tier.nodes.map((node) => remotingClient({ port: node.rocketmqPort })),
  );
  const callers = clients.map((client) => new BrokerCaller(client, place));
  const brokerId = (await callers[0]?.applyForId()) ?? assert.fail();
  broker.model.state = { ...setup, brokerId };
  await callers[0]?.registerToController(brokerId);
  const beat = (): void => {
    for (const caller of callers) caller.heartbeat(brokerId, { epoch: broker.model.epoch });
  };
  beat();
  const ticker = setInterval(beat, HEARTBEAT_EVERY_MS);
  scene.closeLater(() => {
    clearInterval(ticker);
    for (const client of clients) client.close();
    return broker.kill();
  });
}

async function registerMockSet(scene: Scene): Promise<void> {
  const set = await startMockSet(
    scene.ground.tier.nodes[1],
    'plain',
    `127.0.0.1:${await freePort()}`,
    'idc-a',
  );
  scene.closeLater(() => set.stop());
}

/** The broker registers its topics anew after each change, in its own time. */
const REGISTERED = { renews: ['registrations', 'namedSets', 'topicQueues'] };

const ROCKETMQ_ROWS: readonly Row[] = [
  row('topic add Invoices --queues plain=4 --cluster DefaultCluster', 'rocketmqTopicAdd', 'Invoices', {
    ...REGISTERED,
    given: registerMockSet,
  }),
  row(
    'topic set Invoices --owner shop --cluster DefaultCluster',
    'rocketmqTopicChange',
    'Invoices.owner = shop',
    REGISTERED,
  ),
  row('topic near Invoices strict', 'topicNearSet', '= strict', REGISTERED),
  row(
    'topic remove Invoices --force --cluster DefaultCluster',
    'rocketmqTopicRemove',
    'Invoices',
    REGISTERED,
  ),
  row('broker-set elect controlled --to 1 --unsafe', 'brokerSetElect', 'controlled.master = 1', {
    ...REGISTERED,
    given: joinController,
  }),
  row('broker-set set controlled --detection 1m', 'brokerSetChange', 'detectionMs = 60000', REGISTERED),
];

export const TOPIC_ROWS: readonly Row[] = [...STREAM_ROWS, ...APPLICATION_ROWS, ...ROCKETMQ_ROWS];
