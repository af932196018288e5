/** Gives a new tier of one node something of every kind to keep, as operators, brokers and clients do. */
import assert from 'node:assert/strict';
import type { AnswerOf } from '../../src/contract/endpoints.ts';
import type { GroupDetail } from '../../src/contract/groups.ts';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { REQUEST } from '../../src/rocketmq/wire/codes.ts';
import { bodyChecksum } from '../../src/rocketmq/wire/messages/registration.ts';
import { scheduleRule } from '../core/state/rotations/rotation-fixture.ts';
import { BrokerCaller, haAddressOf, registrationBody } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { HttpBroker } from '../support/http-broker.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { type RemotingClient, remotingClient } from '../support/remoting-client.ts';
import { HELD_PORT, HTTP_BROKERS, REDIS_READER, REDIS_SERVERS, ROCKETMQ_BROKERS } from './answers.ts';
import { untilFinished } from './backup.ts';
import { fillApplies } from './fill-applies.ts';
import { addStoppedTopics, enforceGrants, leaveOpenRequest } from './fill-grants.ts';
import {
  addExpiring,
  beginStalledWork,
  CENTURY_MS,
  declareApplication,
  declareKafka,
  fillTopics,
  SECTIONS,
} from './fill-topics.ts';
import { commitStep, type OneNode, type OneNodeOptions, startOneNode, taken } from './one-node.ts';

const GROUP = 'queues-a';

/** Founds the tier, and gives it what would expire with the calendar. */
async function found(place: OneNodeOptions): Promise<void> {
  const founder = await startOneNode(place);
  await untilFinished(founder);
  await declareApplication(founder);
  await declareKafka(founder);
  assert.equal(await founder.stop(), 0);
  const ahead = await startOneNode({ ...place, aheadMs: CENTURY_MS });
  await addExpiring(ahead);
  await leaveOpenRequest(ahead);
  await fillApplies(ahead);
  assert.equal(await ahead.stop(), 0);
}

export async function fillTier(place: OneNodeOptions): Promise<void> {
  await found(place);
  const node = await startOneNode({ ...place, sections: SECTIONS });
  const servers = await manageRedis(node);
  // Brokers that register themselves cannot be moved as planned, so they come after the drills.
  await runDrills(node);
  const brokers: HttpBroker[] = [];
  const target = {
    nodes: [undefined],
    call: (method: string, path: string, body?: unknown) => node.call(method, path, body),
  };
  for (const [position, address] of HTTP_BROKERS.entries()) {
    const place = { id: `${GROUP}-${position + 1}`, site: 'idc-b', address };
    new HttpBroker(target, GROUP, place, brokers).start();
  }
  await declareAndMove(node, brokers);
  await declareRest(node);
  await declareConsumersAndTokens(node);
  const sets = await fillTopics(node);
  await addStoppedTopics(node);
  await registerRocketmq(node);
  await commitRestoreSteps(node);
  await taken(node, 'POST', '/v1/automatic-stops', {
    scope: { kind: 'idc', site: 'idc-b' },
    reason: 'works',
  });
  await taken(node, 'POST', '/v1/automatic-stops', { scope: { kind: 'group', group: GROUP } });
  // These are the servers of orders-b.
  await Promise.all(servers.slice(-2).map((server) => server.kill()));
  await beginStalledWork(node);
  await enforceGrants(node, true);
  // The node ends before its brokers do: what they did last is not what is to be kept.
  if ((await node.stop()) !== 0) throw new Error('the node did not stop cleanly');
  await Promise.all([
    ...brokers.map((broker) => broker.silence()),
    ...[...servers, ...sets].map((server) => server.stop()),
  ]);
}

const untilWhole = (node: OneNode, name: string, epoch = 1): Promise<number> =>
  eventually(`${name} is whole in epoch ${epoch}`, async () => {
    const group = (await node.call('GET', `/v1/groups/${name}`)).body as GroupDetail;
    return group.epoch >= epoch && isWhole(group) && group.epoch;
  });

async function declareAndMove(node: OneNode, brokers: readonly HttpBroker[]): Promise<void> {
  await taken(node, 'POST', '/v1/groups', {
    name: GROUP,
    kind: 'http',
    policy: 'any-one',
    onShortage: 'degrade',
    owner: 'payments',
    labels: { team: 'payments' },
    replicas: brokers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } })),
  });
  const first = await untilWhole(node, GROUP);
  // On a busy machine it may have been moved by itself.
  const move = { reason: 'to see it move' };
  await eventually(
    'the move begins',
    async () => (await node.call('POST', `/v1/groups/${GROUP}/failover`, move)).status === 202,
  );
  await untilWhole(node, GROUP, first + 1);
  await taken(node, 'PATCH', `/v1/groups/${GROUP}`, { detectionMs: 2_000, cooldownMs: 30_000 });
}

/** A rotation, and an evacuation that leaves idc-a closed. */
async function runDrills(node: OneNode): Promise<void> {
  await taken(node, 'POST', '/v1/rotations', { holdMs: 1_000, healthyMs: 0 });
  await eventually('the rotation is over', async () => {
    const { rotation } = (await taken(node, 'GET', '/v1/status')) as StatusAnswer;
    if (rotation !== null) throw new Error(JSON.stringify(rotation));
    return true;
  });
  await taken(node, 'POST', '/v1/drills', { kind: 'evacuation', idc: 'idc-a' });
  await eventually('the drill is over', async () => {
    const { drills } = (await node.call('GET', '/v1/drills')).body as { drills: { outcome: string }[] };
    return drills[0]?.outcome !== 'running';
  });
}

async function declareRest(node: OneNode): Promise<void> {
  const queues = [{ group: GROUP, readQueues: 4, writeQueues: 4 }];
  const more = { permission: 'read', order: true, near: 'strict', attributes: { '+message.type': 'FIFO' } };
  await taken(node, 'POST', '/v1/topics', { name: 'orders', queues });
  await taken(node, 'POST', '/v1/topics', {
    name: 'bills',
    queues,
    ...more,
    owner: 'billing',
    labels: { a: 'b' },
    retention: { keepAcknowledgedMs: 7_200_000, maxAgeMs: 604_800_000, maxBytes: 2_000_000_000 },
  });
  await taken(node, 'POST', '/v1/key-values', { key: 'region', value: 'n\u00f6rdlich "1"' });
  const rule = { preferredIdc: 'idc-b', returnAfterMs: null };
  await taken(node, 'POST', '/v1/return-rules', { scope: { kind: 'all' }, ...rule });
  await taken(node, 'POST', '/v1/return-rules', { scope: { kind: 'group', group: GROUP }, ...rule });
}

async function declareConsumersAndTokens(node: OneNode): Promise<void> {
  await taken(node, 'POST', '/v1/consumer-groups', {
    name: 'billing',
    owner: 'billing',
    labels: { a: 'b' },
    topics: ['bills'],
    retry: { maxAttempts: 3, firstRetryMs: 2_000, longestRetryMs: 60_000, whenOrdered: 'putAside' },
    maxInFlight: 8,
  });
  const pause = { scope: { kind: 'idc', idc: 'idc-a' }, reason: 'deployment' };
  await taken(node, 'POST', '/v1/consumer-groups/billing/pause', pause);
  await taken(node, 'POST', '/v1/tokens', {
    name: 'deploy',
    token: 'a-second-token-of-a-released-tier-0123456789',
  });
}

/** Two managed groups, one with a reader and a password that is being changed, and a release that waits for a server. */
async function manageRedis(node: OneNode): Promise<RedisServer[]> {
  const servers: RedisServer[] = [];
  for (const [host] of REDIS_SERVERS.map((address) => address.split(':'))) {
    const config = [
      `bind ${host}`,
      `bind-source-addr ${host}`,
      'protected-mode no',
      'repl-diskless-sync-delay 0',
    ];
    servers.push(await startRedis({ port: HELD_PORT, config }));
  }
  const groups = {
    'orders-a': REDIS_SERVERS.slice(0, 3),
    'stock-a': REDIS_SERVERS.slice(3, 5),
    'orders-b': REDIS_SERVERS.slice(5),
  };
  for (const [name, addresses] of Object.entries(groups)) {
    const replicas = addresses.map((client, at) => ({
      site: at === 0 ? 'idc-a' : 'idc-b',
      endpoints: { client },
    }));
    const settings = { policy: 'any-one', onShortage: 'degrade', patienceMs: 4_000, usersIn: 'main-file' };
    await taken(node, 'POST', '/v1/groups', { name, replicas, ...settings });
    await untilWhole(node, name);
  }
  const reader = { name: 'reports', role: 'replica', address: REDIS_READER };
  await taken(node, 'POST', '/v1/groups/orders-a/readers', reader);
  const change = { password: 'a-new-password', keepOldMs: 86_400_000 };
  await eventually('the users are known', () => taken(node, 'POST', '/v1/groups/orders-a/passwords', change));
  await servers[4]?.kill();
  await taken(node, 'DELETE', '/v1/groups/stock-a');
  return servers;
}

/** Its only weekday is quiet, so that no window opens while a test has the directory open. */
const SCHEDULE = scheduleRule({
  timeZone: 'Europe/Berlin',
  weekdays: ['sun'],
  quietWeekdays: ['sun'],
  everyDays: 14,
});

/** Only a restore commits a restored epoch, a schedule that never runs, and the evacuation of scripted RocketMQ brokers. */
async function commitRestoreSteps(node: OneNode): Promise<void> {
  for (const step of [
    { type: 'restore.evacuatedSet', key: 'DefaultCluster/broker-a', idc: 'idc-a' },
    { type: 'group.noteLostUsers', key: 'default/orders-a', lost: ['reports'], restored: [] },
    { type: 'schedule.set', rule: SCHEDULE, by: '', wallMs: Date.now() },
    {
      type: 'restore.begin',
      epoch: 100,
      predecessors: ['a-lost-tier'],
      detail: 'restored',
      by: '',
      wallMs: Date.now(),
    },
  ])
    await commitStep(node, step);
  await eventually('the node leads in the term of the restore', async () => {
    const status = (await taken(node, 'GET', '/v1/status')) as StatusAnswer;
    return status.node.term > 100_000 && (await node.call('GET', '/readyz')).status === 200;
  });
}

/** A registration with the static topic TopicC. */
function registerStatic({ client, place }: BrokerCaller): ReturnType<RemotingClient['ask']> {
  const registration = JSON.parse(registrationBody({ topics: ['TopicA', 'TopicC'], queues: 8 }).toString());
  registration.topicConfigSerializeWrapper.topicQueueMappingInfoMap = {
    TopicC: {
      topic: 'TopicC',
      scope: '__global__',
      totalQueues: 8,
      bname: place.name,
      epoch: 1,
      currIdMap: { 0: 3 },
    },
  };
  const body = Buffer.from(JSON.stringify(registration));
  const fields = {
    clusterName: place.cluster,
    brokerName: place.name,
    brokerAddr: place.address,
    haServerAddr: haAddressOf(place.address),
    brokerId: 0,
    compressed: false,
    bodyCrc32: bodyChecksum({ body }),
  };
  return client.ask(REQUEST.registerBroker, { fields, body });
}

async function registerRocketmq(node: OneNode): Promise<void> {
  const clients: RemotingClient[] = [];
  const callers: BrokerCaller[] = [];
  for (const [position, address] of ROCKETMQ_BROKERS.entries()) {
    const client = await remotingClient({ port: node.rocketmqPort });
    const place = { cluster: 'DefaultCluster', name: position < 2 ? 'broker-a' : 'broker-b', address };
    clients.push(client);
    callers.push(new BrokerCaller(client, { ...place, zone: position === 1 ? 'idc-b' : 'idc-a' }));
  }
  const [master, slave, plain] = callers;
  if (master === undefined || slave === undefined || plain === undefined) throw new Error('three brokers');
  const sure = async (
    what: string,
    asked: Promise<{ code: number; remark?: string | null }>,
  ): Promise<void> => {
    const { code, remark } = await asked;
    if (code !== 0) throw new Error(`${what}: ${code} ${remark}`);
  };
  for (const caller of [master, slave]) {
    const id = await caller.applyForId();
    await sure('1003', caller.registerToController(id));
    caller.heartbeat(id, { polluxPlugIn: 'true', minInSyncReplicas: 1 });
  }
  await eventually('the plug-in of both brokers is recorded', async () => {
    const { brokers } = (await taken(node, 'GET', '/v1/broker-sets/broker-a')) as AnswerOf<'brokerSetGet'>;
    return brokers.every(({ hasPlugIn }) => hasPlugIn);
  });
  await sure('1002', master.elect(1));
  await sure('103', master.register({ topics: ['TopicA', 'TopicB'] }));
  await sure('103', slave.register({ brokerId: 2, topics: ['TopicA', 'TopicB'] }));
  await sure('103', registerStatic(plain));
  const { fields: epochRecord, body } = await master.replicaInfo();
  const { syncStateSetEpoch } = JSON.parse(body.toString()) as { syncStateSetEpoch: number };
  const members = { syncStateSet: [1, 2], syncStateSetEpoch };
  const masterEpoch = Number(epochRecord.get('masterEpoch'));
  await sure('1001', master.alterSyncStateSet({ masterBrokerId: 1, masterEpoch }, members));
  await eventually("the set's floor is committed", async () => {
    for (const [position, caller] of [master, slave].entries())
      caller.heartbeat(position + 1, { epoch: masterEpoch, polluxPlugIn: 'true', minInSyncReplicas: 1 });
    return String(await taken(node, 'GET', '/v1/backup')).includes('"logEpoch"');
  });
  const fields = { namespace: 'ORDER_TOPIC_CONFIG', key: 'TopicA', value: 'broker-a:4' };
  await sure('100', master.client.ask(REQUEST.putKvConfig, { fields }));
  await taken(node, 'PATCH', '/v1/broker-sets/broker-a', { detectionMs: 3_000, uncleanElection: true });
  await taken(node, 'POST', '/v1/topic-nears', { topic: 'TopicA', near: 'prefer' });
  await sure('205', master.client.ask(REQUEST.wipeWritePermOfBroker, { fields: { brokerName: 'broker-b' } }));
  clients.forEach((client) => {
    client.close();
  });
}
