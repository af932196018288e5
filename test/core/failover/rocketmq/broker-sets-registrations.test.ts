import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BrokerHeard } from '../../../../src/core/failover/rocketmq/evidence.ts';
import type { RocketmqProbeAnswer } from '../../../../src/core/leader/rocketmq-port.ts';
import type { NodeName } from '../../../../src/core/primitives/identifiers.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { foundedTier, type LoopHarness } from '../../node/loop-harness.ts';
import {
  addressOf,
  alike,
  BROKER_A,
  CLUSTER,
  registration,
  version,
} from '../../state/broker-set-fixture.ts';
import { BrokerTier, IDC_A, IDC_B, NODES, W } from './broker-tier.ts';
import { registerAsNewest } from './recorded-brokers.ts';

type Naming = {
  readonly tier: LoopHarness;
  readonly leader: NodeName;
  /** What broker 1 answers to this node; refused unless said. */
  answer: (node: NodeName) => RocketmqProbeAnswer;
  isRegistered(): boolean;
  sign(what: 'registered' | 'closed', nodes?: readonly NodeName[]): void;
};

/** A broker of a release that only knows of name servers, registered everywhere. */
function registered(timeoutMs = 120_000): Naming {
  const live = { answer: (): RocketmqProbeAnswer => ({ kind: 'refused', error: 'ECONNREFUSED' }) } as Pick<
    Naming,
    'answer'
  >;
  const { tier, leader } = foundedTier({ askBroker: (_address, _ask, node) => live.answer(node) });
  const command = registration(1, { timeoutMs });
  assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
  const naming = Object.assign(live, {
    tier,
    leader,
    isRegistered: () => tier.loop(leader).state().registrations.has(addressOf(1)),
    sign: (what: 'registered' | 'closed', nodes: readonly NodeName[] = NODES) => {
      const ref = { cluster: CLUSTER, name: command.name, address: addressOf(1), channel: 1 };
      const heard: BrokerHeard = what === 'closed' ? { ...ref, what } : { ...ref, what, brokerId: 0 };
      for (const node of nodes) tier.input(node, { kind: 'broker', heard });
    },
  });
  tier.run(4_000);
  naming.sign('registered');
  return naming;
}

test('a broker whose connections ended everywhere is out of the routes at once', () => {
  const naming = registered();
  naming.tier.run(1_000);
  naming.sign('closed');
  assert.ok(naming.tier.runUntil(() => !naming.isRegistered(), 1_000));
});

test('a connection that ended at the leader alone takes nobody out', () => {
  const naming = registered();
  naming.sign('closed', [naming.leader]);
  naming.tier.run(5_000);
  assert.ok(naming.isRegistered(), 'others hear it, whatever a new connection comes to');
  naming.answer = () => ({ kind: 'answeredError', code: 1, remark: 'not in controller mode' });
  naming.sign('closed');
  naming.tier.run(5_000);
  assert.ok(naming.isRegistered(), 'it answers');
});

test('a broker that no node hears goes after its own time, not before, and not while it answers', () => {
  const naming = registered(30_000);
  naming.answer = () => ({ kind: 'silent', waitedMs: 300 });
  naming.tier.run(29_000);
  assert.ok(naming.isRegistered());
  naming.sign('registered', [NODES.find((node) => node !== naming.leader) ?? naming.leader]);
  naming.tier.run(20_000);
  assert.ok(naming.isRegistered(), 'one node has heard it since');
  naming.answer = (node) =>
    node === naming.leader
      ? { kind: 'silent', waitedMs: 300 }
      : { kind: 'answeredError', code: 1, remark: 'not in controller mode' };
  naming.tier.run(40_000);
  assert.ok(naming.isRegistered(), 'it answers another node');
  naming.answer = () => ({ kind: 'silent', waitedMs: 300 });
  assert.ok(naming.tier.runUntil(() => !naming.isRegistered(), 70_000));
});

test('a leader that has just started takes nobody out before it has listened for a whole time', () => {
  const naming = registered(20_000);
  for (const node of NODES) naming.tier.crash(node);
  for (const node of NODES) naming.tier.start(node);
  naming.tier.runUntil(() => naming.tier.leader() !== null);
  const leader = naming.tier.leader() ?? naming.leader;
  const isRegistered = (): boolean => naming.tier.loop(leader).state().registrations.has(addressOf(1));
  naming.tier.run(18_000);
  assert.ok(isRegistered());
  assert.ok(naming.tier.runUntil(() => !isRegistered(), 10_000));
});

test('two bodies of one data version that reach the leader at once are both committed, and a third like them is not', () => {
  const { tier, leader } = registered();
  const before = tier.loop(leader).state().appliedIndex;
  const increment = (topic: string) => registration(1, { dataVersion: version(3), topics: [alike([topic])] });
  const requests = ['C', 'D', 'C'].map((topic) => ({ type: 'propose', command: increment(topic) }) as const);
  const tickets = requests.map((request) => tier.hand(leader, request));
  assert.ok(tier.runUntil(() => tickets.every((ticket) => tier.reply(ticket)?.ok === true)));
  const { topicQueues, appliedIndex } = tier.loop(leader).state();
  assert.deepEqual([topicQueues.has('C'), topicQueues.has('D'), appliedIndex - before], [true, true, 2]);
});

test('a body of a data version that is committed already adds its topic', () => {
  const { tier, leader } = registered();
  for (const topic of ['C', 'D']) {
    const command = registration(1, { dataVersion: version(3), topics: [alike([topic])] });
    assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
    assert.ok(tier.loop(leader).state().topicQueues.has(topic));
  }
});

test('a wiped write permission outlasts a new topic', () => {
  const { tier, leader } = registered();
  const commands: readonly Command[] = [
    { type: 'naming.setWritePermission', name: BROKER_A, permission: 'wiped' },
    registration(1, { dataVersion: version(3), topics: [alike(['C'])] }),
  ];
  for (const command of commands) assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
  const { topicQueues, namedSets } = tier.loop(leader).state();
  assert.deepEqual([topicQueues.has('C'), namedSets.get(BROKER_A)?.writePermission], [true, 'wiped']);
});

test('topics that are left out and a wiped write permission are alerts for as long as they last', () => {
  const { tier, leader } = registered();
  const name = BROKER_A;
  const alertsAfter = (...commands: readonly Command[]) => {
    for (const command of commands) assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
    tier.run(1_000);
    const alerts = tier.loop(leader).alerts();
    const of = (wanted: string) => alerts.find(({ name }) => name === wanted)?.message ?? null;
    return [of('topicsLeftOut'), of('writePermissionWiped')];
  };
  const leftOut = { count: 3, named: [{ topic: 'a\u001b"b', why: 'name' }] } as const;
  const [topics] = alertsAfter({ type: 'registration.noteLeftOut', name, leftOut });
  const [, wiped] = alertsAfter({ type: 'naming.setWritePermission', name, permission: 'wiped' });
  assert.match(topics ?? '', /"a\\u001b\\"b" \(a name has 1 to 1024 characters\), and at least 2 more\./);
  assert.match(wiped ?? '', /mqadmin addWritePerm -b broker-a/);
  assert.deepEqual(alertsAfter({ type: 'naming.setWritePermission', name, permission: 'added' }), [
    topics,
    null,
  ]);
  assert.deepEqual(alertsAfter({ type: 'registration.remove', name, address: addressOf(1) }), [null, null]);
});

test('a slave in a lost IDC leaves the routes without the usual 10 s of silence', () => {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  registerAsNewest(world);
  world.run(3_000);
  const { address } = world.broker(3);
  assert.ok(world.state.registrations.has(address));
  world.cutSite(IDC_B);
  world.until(
    () => !world.tier.loop(W).state().registrations.has(address),
    'the slave has left the routes',
    8_000,
  );
});
