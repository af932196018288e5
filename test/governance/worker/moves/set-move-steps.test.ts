/** The master's `transactionTimeOut` around a planned move. The row `probed-gaps` shows its effect on real brokers. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SetMoveSteps } from '../../../../src/governance/worker/moves/set-move-steps.ts';
import { systemClock } from '../../../../src/platform/clock.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { AdminBroker } from '../../brokers/rocketmq/admin-broker.ts';

const OWN_TIMEOUT = '6000';

async function masterWith(t: TestContext, transactions: number) {
  const master = await AdminBroker.start(t, 'set-a');
  master.extents.set('RMQ_SYS_TRANS_HALF_TOPIC', { minOffset: 0, maxOffset: transactions });
  const { address } = master.server;
  const clock = systemClock();
  let now = clock.now();
  const warnings: unknown[] = [];
  const newNode = (): SetMoveSteps =>
    new SetMoveSteps({
      node: { controlledBrokers: async () => [{ cluster: 'lab', address }] },
      logger: { warn: (fields) => void warnings.push(fields) },
      brokers: {
        clock: { ...clock, now: () => now },
        mayDial: () => true,
        accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
      },
    });
  const node = newNode();
  return {
    master,
    node,
    newNode,
    warnings,
    beginMove: () => node.run('lab', address, { kind: 'awaitCopy', masterAddress: address }),
    pass(ms: number): void {
      now = { ...now, monotonicMs: now.monotonicMs + ms, wallMs: now.wallMs + ms };
    },
  };
}

test('a master without transactions keeps its settings', async (t) => {
  const { master, beginMove } = await masterWith(t, 0);
  await beginMove();
  assert.equal(master.count(ADMIN_REQUEST.updateBrokerConfig), 0);
});

test("two attempts raise the timeout, and the reopening restores the operator's value", async (t) => {
  const { master, node, beginMove } = await masterWith(t, 1);
  await beginMove();
  await beginMove();
  assert.match(master.transactionTimeOut, /^77\d{10}0006000$/);
  await node.run('lab', master.server.address, { kind: 'reopenMaster' });
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('a follower ends its own suspension when it expires', async (t) => {
  const { master, node, beginMove, pass } = await masterWith(t, 1);
  await beginMove();
  pass(40_000);
  await node.tick(false);
  assert.notEqual(master.transactionTimeOut, OWN_TIMEOUT);
  pass(5_000);
  await node.tick(false);
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('the leader ends the suspension of a node that has stopped, but not before it expires', async (t) => {
  const { master, newNode, beginMove, pass } = await masterWith(t, 1);
  const leader = newNode();
  await leader.tick(true);
  pass(45_000);
  await beginMove();
  await leader.tick(true);
  assert.notEqual(master.transactionTimeOut, OWN_TIMEOUT);
  pass(45_000);
  await leader.tick(true);
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('a master that refuses the change is moved anyway, with a warning in the log', async (t) => {
  const { master, beginMove, warnings } = await masterWith(t, 1);
  master.refusedCodes.add(ADMIN_REQUEST.updateBrokerConfig);
  assert.equal((await beginMove()).kind, 'acknowledged');
  assert.deepEqual(warnings, [{ event: 'transactionChecks.notSuspended', address: master.server.address }]);
});
