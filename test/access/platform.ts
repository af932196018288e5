/**
 * Sets up a node that enforces grants, with owned, unowned, orphaned, moved and removed topics across the kinds of
 * broker. The state machine, the HTTP listener and the worker's request handlers are the real ones. The leader and the
 * brokers are mocks that record the requests which reach them.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { TestContext } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import type { AuditEntry } from '../../src/core/access/audit.ts';
import type { Role } from '../../src/core/access/roles.ts';
import type { Command } from '../../src/core/state/command.ts';
import { grantSchema } from '../../src/core/state/state.ts';
import { type FakeNode, must } from '../http/fake-node.ts';
import { type OpenListener, openListener } from '../http/listener-fixture.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { openListener as openRocketmq } from '../rocketmq/listener/open-listener.ts';
import { BrokerCaller } from '../support/broker-caller.ts';
import { type Effect, recordingGovernance } from './recording.ts';

/**
 * The cluster `default` has Redis Streams, Kafka, and proxies to the RocketMQ brokers of the cluster `rmq`. The cluster
 * `elsewhere` has no brokers.
 */
export const CLUSTERS = ['default', 'rmq', 'elsewhere'];

/** The team `bank` owns the topics, the team `friend` may read them, and the team `spy` has no grant. */
export type Team = 'bank' | 'friend' | 'spy';

export type Holder = {
  readonly name: string;
  readonly role: Role;
  readonly scope: readonly string[];
  readonly team?: Team;
};

const ofTeam = (role: Role, team: Team): Holder => ({
  name: `${team}-${role}`,
  role,
  team,
  scope: CLUSTERS.map((cluster) => `${cluster}/${team}`),
});

export const HOLDERS: readonly Holder[] = [
  ofTeam('owner', 'bank'),
  ofTeam('owner', 'friend'),
  ofTeam('owner', 'spy'),
  ofTeam('client', 'friend'),
  ofTeam('client', 'spy'),
  { name: 'every-owner', role: 'owner', scope: ['*'] },
  { name: 'every-client', role: 'client', scope: ['*'] },
  { name: 'reader', role: 'reader', scope: [] },
  // These two scopes name a broker group `bank`, which must give no right to the application of the same name.
  { name: 'broker', role: 'broker', scope: ['default/orders-a', 'default/bank'] },
  { name: 'group-operator', role: 'operator', scope: ['default/orders-a', 'default/bank'] },
  { name: 'operator', role: 'operator', scope: [] },
  { name: 'admin', role: 'admin', scope: [] },
];

export const tokenOf = (name: string): string => `${name}-0123456789-0123456789-0123456789`;

/**
 * Which teams may read, write and manage a topic. Operators may do everything. A token with the scope `*` may do
 * everything except use a system topic.
 */
export type Rights = Readonly<Record<'read' | 'write' | 'manage', readonly Team[]>> & {
  readonly isSystem?: true;
};

const OF_BANK: Rights = { read: ['bank', 'friend'], write: ['bank'], manage: ['bank'] };
const OF_BANKS_GROUP: Rights = { read: ['bank'], write: ['bank'], manage: [] };
const ORPHANED: Rights = { read: ['friend'], write: [], manage: [] };
const NEVER_OWNED: Rights = { read: ['bank', 'friend', 'spy'], write: ['bank', 'friend', 'spy'], manage: [] };
const CLOSED: Rights = { read: [], write: [], manage: [] };
const SYSTEM: Rights = { ...CLOSED, isSystem: true };

export type Subject = {
  readonly name: string;
  /**
   * Where the topic's queues are. The broker set `set-a` is in the cluster `rmq`, and the other holders are in
   * `default`.
   */
  readonly on: 'orders-a' | 'kafka' | 'proxies' | 'set-a';
  readonly owner?: 'bank' | 'gone';
  readonly rights: Rights;
};

export const SUBJECTS: readonly Subject[] = [
  ...(['orders-a', 'kafka', 'proxies', 'set-a'] as const).flatMap((on): Subject[] => [
    { name: `owned-on-${on}`, on, owner: 'bank', rights: OF_BANK },
    { name: `orphaned-on-${on}`, on, owner: 'gone', rights: ORPHANED },
    { name: `open-on-${on}`, on, rights: NEVER_OWNED },
  ]),
  { name: 'moving', on: 'orders-a', owner: 'bank', rights: OF_BANK },
  // The RocketMQ broker still registers the topics `moved` and `removed`, although both have left it.
  { name: 'moved', on: 'kafka', owner: 'bank', rights: OF_BANK },
  { name: 'removed', on: 'proxies', owner: 'bank', rights: CLOSED },
  { name: '%DLQ%bank-readers', on: 'set-a', rights: OF_BANKS_GROUP },
  { name: '%RETRY%bank-readers', on: 'set-a', rights: OF_BANKS_GROUP },
  { name: '%RETRY%bank-readers_owned-on-set-a', on: 'set-a', rights: OF_BANKS_GROUP },
  { name: 'bank-consumers.dead-letters', on: 'kafka', rights: OF_BANKS_GROUP },
  { name: 'bank-consumers.pollux-resent', on: 'kafka', rights: OF_BANKS_GROUP },
  { name: '%DLQ%gone-readers', on: 'set-a', rights: CLOSED },
  // This is the retry topic of an unowned consumer group, whose name begins with the name of the group that `spy` owns.
  { name: '%RETRY%spy-readers_stock', on: 'set-a', rights: CLOSED },
  { name: 'SCHEDULE_TOPIC_XXXX', on: 'set-a', rights: SYSTEM },
  { name: 'RMQ_SYS_TRANS_HALF_TOPIC', on: 'set-a', rights: SYSTEM },
  { name: '__consumer_offsets', on: 'kafka', rights: SYSTEM },
];

export const homeOf = ({ on }: Subject): string => (on === 'set-a' ? 'rmq' : 'default');

/**
 * Returns the name of a team's consumer group. The names differ between `default` and `rmq`, because two groups of the
 * same name on the same brokers would share their retry topics.
 */
export const groupIn = (cluster: string, team: string): string =>
  cluster === 'default' ? `${team}-consumers` : `${team}-readers`;

/** Applies a command to the node's state. The command may use plain strings in place of the branded types of names. */
export const commit = (node: FakeNode, command: object): void => must(node.apply(command as Command));

const AUTHOR = { by: 'test', wallMs: 1 };

function addApplication(node: FakeNode, cluster: string, name: string): void {
  // In the cluster `elsewhere`, where the name is free, `spy` also declares a consumer group with the name of `bank`'s
  // group.
  const teams = cluster === 'elsewhere' ? [name, 'bank'] : [name];
  const groups = teams.map((team) => groupIn(cluster, team));
  for (const group of groups)
    commit(node, { type: 'consumerGroup.add', cluster, name: group, owner: '', labels: {} });
  const topics = SUBJECTS.filter((one) => one.owner === name && homeOf(one) === cluster);
  const application = {
    cluster,
    name,
    owner: name,
    contact: 'chat',
    businessLine: '',
    class: 'S3',
    bounds: {},
    appliedWallMs: 1,
    topics: topics.map((one) => ({ name: one.name, bounds: {}, grants: { read: ['friend'] } })),
    consumerGroups: groups.map((group) => ({ name: group, bounds: {} })),
  };
  commit(node, { type: 'application.set', application, ...AUTHOR });
}

async function declare({ node, ask }: OpenListener, address: string): Promise<void> {
  const addresses = [{ idc: 'idc-a', address }];
  for (const external of [
    { key: 'default/kafka', kind: 'kafka', addresses },
    { key: 'default/proxies', kind: 'rocketmq', brokerSet: 'set-a', addresses },
    { key: 'rmq/proxies', kind: 'rocketmq', addresses },
  ])
    commit(node, { type: 'externalCluster.set', external, ...AUTHOR });
  const counts = { readQueues: 1, writeQueues: 1 };
  for (const { name, on } of SUBJECTS.filter((one) => one.on !== 'set-a'))
    await ask(ENDPOINTS.topicAdd, '/v1/topics', { body: { name, queues: [{ group: on, ...counts }] } }, 201);
  for (const cluster of ['default', 'rmq']) {
    for (const name of ['bank', 'friend', 'spy', 'gone']) addApplication(node, cluster, name);
    commit(node, { type: 'application.remove', cluster, name: 'gone', ...AUTHOR });
  }
  addApplication(node, 'elsewhere', 'spy');
  commit(node, { type: 'topic.remove', cluster: 'default', name: 'removed' });
  const to = [{ group: 'default/proxies', ...counts }];
  commit(node, { type: 'queueChange.begin', cluster: 'default', name: 'moving', to, ...AUTHOR });
  commit(node, { type: 'application.enforceGrants', isEnforced: true, ...AUTHOR });
}

/**
 * Gives all Redis servers the address of a local mock server that closes every connection, and returns that address. It
 * is needed because a gateway's SDK really connects to the brokers in a route.
 */
async function mockBrokerAddress(t: TestContext, { store }: FakeNode): Promise<string> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const endpoints = { client: address, replication: address, announced: null };
  for (const [key, group] of store.groups)
    store.groups.set(key, { ...group, replicas: group.replicas.map((one) => ({ ...one, endpoints })) });
  return address;
}

export type Platform = OpenListener & { readonly effects: Effect[]; readonly audit: AuditEntry[] };

export async function openPlatform(t: TestContext): Promise<Platform> {
  const rocketmq = await openRocketmq(t);
  const { node } = rocketmq;
  const address = await mockBrokerAddress(t, node);
  const registered = SUBJECTS.filter(({ on }) => on === 'set-a' || on === 'proxies').map(({ name }) => name);
  const broker = new BrokerCaller(await rocketmq.client(), { cluster: 'rmq', name: 'set-a', address });
  await broker.register({ topics: [...registered, 'moving', 'moved'] });
  for (const { name: id, role, scope } of HOLDERS) {
    const grant = grantSchema.parse({ role, scope, expiresWallMs: null });
    node.store.tokens.set(id, {
      id,
      sha256: hash('sha256', tokenOf(id)),
      role: 'operator',
      createdWallMs: 0,
      grant,
    });
  }
  const effects: Effect[] = [];
  const audit: AuditEntry[] = [];
  const http = await openListener(node, undefined, undefined, undefined, {
    access: { readsNeedToken: true, sessionsNeedSecret: false, loginProxy: null },
    governance: recordingGovernance(node, effects),
    guard: { ...roomyGuard(), audit: (entry) => audit.push(entry) },
  });
  await declare(http, address);
  assert.deepEqual(effects, []);
  audit.length = 0;
  return { ...http, effects, audit };
}
