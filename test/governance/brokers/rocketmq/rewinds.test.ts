/** Offsets that somebody lowers at the master, as `mqadmin resetOffsetByTime` does, and what a change of master makes of them. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { undoneRewindAlerts } from '../../../../src/governance/topics/flows/losses.ts';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A, CLUSTER, elect } from '../../../core/state/broker-set-fixture.ts';
import { eventually } from '../../../support/eventually.ts';
import { workerParts } from '../../worker/sampling/worker-parts.ts';
import { twoSets } from './two-sets.ts';

const OFFSET = 'orders@billing';

/** The group has read all 500 messages, and both brokers know that. */
async function stoppedGroup(t: TestContext) {
  const sets = await twoSets(t);
  const { master, slave, node, port, time, clock, commit, register } = sets;
  for (const broker of [master, slave]) {
    broker.hasPullOffsets = true;
    broker.groups.set('billing', {});
    broker.extents.set('orders', { minOffset: 0, maxOffset: 500 });
    broker.offsets.set(OFFSET, 500);
  }
  const openConnection = () => assert.fail('no Redis is asked');
  const { results, brokers } = workerParts(node, { redis: null, clock, openConnection });
  const job = { kind: 'rocketmq', set: BROKER_A } as const;
  /** Takes a sample, and returns the messages of its alerts. */
  const sample = async (): Promise<string[]> => {
    time.nowMs += GOVERNANCE_LIMITS.samplePeriodMs;
    await results.refresh({ job, nodes: [brokers.self] }, true);
    const read = results.read(job);
    const { undoneRewinds } = read.ok ? read.value.value : assert.fail(read.refusal.message);
    return undoneRewindAlerts({ cluster: CLUSTER, group: BROKER_A, undoneRewinds }).map(
      ({ message }) => message,
    );
  };
  const awaitCopy = () =>
    port.runMoveStep(slave.server.address, { kind: 'awaitCopy', masterAddress: master.server.address });
  const failOver = (): void => {
    commit(elect(2, 1));
    register(slave);
  };
  await sample();
  return { ...sets, sample, awaitCopy, failOver };
}

test('a rewind that has reached the slave survives a failover, and the replay raises no alert', async (t) => {
  const { master, slave, port, sample, failOver } = await stoppedGroup(t);
  master.offsets.set(OFFSET, 200);
  await sample();
  await port.reconcile([BROKER_A]);
  await eventually('the slave has the rewind', () => slave.offsets.get(OFFSET) === 200);
  await sample();
  const reads = slave.count(ADMIN_REQUEST.getAllConsumerOffsets);
  await sample();
  assert.equal(slave.count(ADMIN_REQUEST.getAllConsumerOffsets), reads, 'samples stop reading the slave');
  failOver();
  slave.offsets.set(OFFSET, 450);
  assert.deepEqual(await sample(), []);
});

test('a rewind that a planned move has copied since the last sample raises no alert', async (t) => {
  const { master, slave, sample, awaitCopy, failOver } = await stoppedGroup(t);
  master.offsets.set(OFFSET, 200);
  await sample();
  await awaitCopy();
  assert.equal(slave.offsets.get(OFFSET), 200);
  failOver();
  slave.offsets.set(OFFSET, 450);
  assert.deepEqual(await sample(), []);
});

test('a rewind that a failover has undone is reported, until it is repeated', async (t) => {
  const { master, slave, sample, failOver } = await stoppedGroup(t);
  master.offsets.set(OFFSET, 200);
  await sample();
  master.offsets.set(OFFSET, 220);
  assert.deepEqual(await sample(), []);
  failOver();
  const [message = ''] = await sample();
  assert.match(
    message,
    /billing was rewound in topic orders.* up to 280 messages.* consumer-group rewind billing/,
  );
  assert.deepEqual(await sample(), [message]);
  slave.offsets.set(OFFSET, 200);
  assert.deepEqual(await sample(), []);
});

test('a rewind is reported if the master restarts before it has saved it', async (t) => {
  const { master, sample, commit } = await stoppedGroup(t);
  master.offsets.set(OFFSET, 200);
  await sample();
  commit(elect(1, 1, { reason: 'masterBack' }));
  master.offsets.set(OFFSET, 500);
  assert.match((await sample()).join(), /up to 300 messages/);
});

test('a rewind whose messages were read again is forgotten', async (t) => {
  const { master, sample, failOver } = await stoppedGroup(t);
  for (const offset of [200, 500]) {
    master.offsets.set(OFFSET, offset);
    await sample();
  }
  failOver();
  assert.deepEqual(await sample(), []);
});

test("a deposed master's offsets do not undo a rewind at its successor", async (t) => {
  const { slave, awaitCopy } = await stoppedGroup(t);
  slave.brokerId = 0;
  slave.offsets.set(OFFSET, 200);
  await awaitCopy();
  assert.equal(slave.offsets.get(OFFSET), 200);
});

for (const [what, atSlave, atMaster] of [
  ['a rewind', 200, 200],
  ['progress of the consumers', 510, 520],
] as const)
  test(`${what} between the readings of master and slave is left as it is`, async (t) => {
    const { master, slave, awaitCopy } = await stoppedGroup(t);
    const usual = slave.server.script;
    slave.server.script = (request, socket) => {
      master.offsets.set(OFFSET, atMaster);
      slave.offsets.set(OFFSET, atSlave);
      return usual?.(request, socket);
    };
    assert.deepEqual(await awaitCopy(), { kind: 'acknowledged' });
    assert.equal(slave.count(ADMIN_REQUEST.updateConsumerOffset), 0);
  });
