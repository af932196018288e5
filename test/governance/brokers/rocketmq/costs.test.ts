/**
 * Tests which requests samples and probes send to a RocketMQ master, and that the nodes' own messages are not mistaken
 * for an application's.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { v7 } from 'uuid';
import { Attempt } from '../../../../src/governance/brokers/probe-attempt.ts';
import { probeBrokerSet } from '../../../../src/governance/brokers/rocketmq/probe.ts';
import { connectorOf } from '../../../../src/governance/brokers/rocketmq/requests.ts';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import type { SetSample } from '../../../../src/governance/topics/samples.ts';
import { writersIn } from '../../../../src/governance/topics/writers.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { idcLostAlert } from '../../../core/alerts/idc-lost.ts';
import { BROKER_A, IDC_B } from '../../../core/state/broker-set-fixture.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { workerParts } from '../../worker/sampling/worker-parts.ts';
import { PLAIN } from './admin-broker.ts';
import { commandsAt, twoSets } from './two-sets.ts';

async function sampling(t: TestContext) {
  const sets = await twoSets(t);
  const { master, node, time, clock } = sets;
  const { results, brokers } = workerParts(node, {
    redis: null,
    clock,
    openConnection: () => assert.fail('no Redis is asked'),
  });
  const job = { kind: 'rocketmq', set: BROKER_A } as const;
  const sample = async (checkpointLagMs = 1_000) => {
    time.nowMs += GOVERNANCE_LIMITS.samplePeriodMs;
    master.timerReadWallMs = clock.now().wallMs - checkpointLagMs;
    await results.refresh({ job, nodes: [brokers.self] });
    const read = results.read(job);
    return read.ok ? read.value.value : assert.fail(read.refusal.message);
  };
  return { ...sets, brokers, sample };
}

for (const [what, timers, checkpointLagMs] of [
  ['whose timer messages are on time', 5, 1_000],
  ['with an empty timer wheel and a clock that is behind', 0, 600_000],
] as const)
  test(`a master ${what} gives its runtime information and its settings once a minute`, async (t) => {
    const { master, sample } = await sampling(t);
    master.timers = timers;
    master.createsTopics = true;
    for (let nth = 0; nth < 12; nth += 1) assert.equal((await sample(checkpointLagMs)).createsTopics, true);
    assert.equal(master.count(ADMIN_REQUEST.getRuntimeInfo), 2);
    assert.equal(master.count(ADMIN_REQUEST.getBrokerConfig), 2);
  });

test('the next sample shows that the timer wheel lags, and that it has caught up', async (t) => {
  const { master, sample } = await sampling(t);
  master.timers = 1;
  await sample();
  master.timerLagSeconds = 8;
  assert.equal((await sample(8_000)).traffic?.[0]?.overdueMs, 8_000);
  master.timerLagSeconds = 0;
  assert.equal((await sample()).traffic?.[0]?.overdueMs, 0);
});

test('a master is not asked about a timer wheel that it lacks, nor for the topics of a group without offsets', async (t) => {
  const { master, sample } = await sampling(t);
  master.groups.set('unused', {});
  await sample();
  await sample();
  for (const name of ['getTimerCheckpoint', 'getTimerMetrics', 'getConsumeStats'] as const)
    assert.equal(master.count(ADMIN_REQUEST[name]), 0, name);
});

test('a probe asks for no runtime information, and the inspection has the figures of the sample', async (t) => {
  const sets = await sampling(t);
  const { master, brokers, clock } = sets;
  await connectorOf(brokers, null)(master.server.address, (connection) =>
    probeBrokerSet(connection, BROKER_A, 0, new Attempt(clock)),
  );
  assert.equal(master.count(ADMIN_REQUEST.sendMessage), 1);
  assert.equal(master.count(ADMIN_REQUEST.getRuntimeInfo), 0);
  t.after(closeListeners);
  const pollux = await commandsAt(sets);
  await pollux('topic retention');
  assert.match(await pollux('inspect now'), /broker-a .* 25 % .* 40 %/);
});

test("the nodes' probes and sends make no node a writer of a topic", async (t) => {
  const { master, register, sample } = await sampling(t);
  master.topics.set(BROKER_A, PLAIN);
  master.extents.set(BROKER_A, { minOffset: 0, maxOffset: 9 });
  register(master);
  master.extents.set('orders', { minOffset: 0, maxOffset: 1 });
  master.stored.properties = { UNIQ_KEY: v7() };
  assert.deepEqual(writersIn(await sample()), []);

  master.extents.set('orders', { minOffset: 0, maxOffset: 2 });
  master.stored.properties = { UNIQ_KEY: v7(), pollux: '{}' };
  const written = writersIn(await sample()).map(({ topic }) => topic);
  assert.deepEqual(written, ['orders']);
});

test("a member in a lost IDC is not asked for its report, which would block one of the broker's threads", async (t) => {
  const { master, node, brokers, clock, sample } = await sampling(t);
  Object.assign(brokers, { idcOfClient: () => IDC_B });
  master.groups.set('billing', {});
  master.offsets.set('orders@billing', 0);
  master.consumers.set('billing', [{ clientId: 'one', holds: [BROKER_A] }]);
  await sample();
  assert.equal(master.count(ADMIN_REQUEST.getConsumerRunningInfo), 1);
  node.alertRows = [idcLostAlert(IDC_B, clock.now().wallMs)];
  await sample();
  assert.equal(master.count(ADMIN_REQUEST.getConsumerRunningInfo), 1);
});

test('the wait for a silent consumer does not lengthen the pause before the next sample', async (t) => {
  const { master, time, sample } = await sampling(t);
  master.groups.set('billing', {});
  master.offsets.set('orders@billing', 0);
  master.consumers.set('billing', [{ clientId: 'frozen', holds: null }]);
  master.awaitReport = () => {
    time.nowMs += 10_000;
  };
  await sample();
  await sample();
  assert.equal(master.count(ADMIN_REQUEST.getConsumerRunningInfo), 2);
});

test('a sample abridges what a consumer says of itself, and drops a report of too many topics', async (t) => {
  const { master, sample } = await sampling(t);
  const long = 'x'.repeat(100_000);
  const attempts = { consumeOKTPS: 1 };
  master.groups.set('billing', {});
  master.offsets.set('orders@billing', 0);
  master.consumers.set('billing', [
    { clientId: 'one', holds: [BROKER_A] },
    { clientId: long, holds: [] },
  ]);
  master.statusTable = { [long]: attempts };
  const membersIn = ({ groups }: SetSample) => groups.find(({ name }) => name === 'billing')?.members ?? [];
  const members = membersIn(await sample());
  assert.deepEqual([members.length, members[0]?.report?.attempts?.length], [2, 1]);
  assert.ok(JSON.stringify(members).length < 3_000);
  const topics = Array.from({ length: GOVERNANCE_LIMITS.reportedTopics + 1 }, (_, number) => `t${number}`);
  master.statusTable = Object.fromEntries(topics.map((topic) => [topic, attempts]));
  assert.equal(membersIn(await sample())[0]?.report, null);
});
