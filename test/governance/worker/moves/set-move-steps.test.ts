/** The master's `transactionTimeOut` around a planned move. The row `probed-gaps` shows its effect on real brokers. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import { SetMoveSteps } from '../../../../src/governance/worker/moves/set-move-steps.ts';
import type { ControlledBroker } from '../../../../src/governance/worker/ports.ts';
import { systemClock } from '../../../../src/platform/clock.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A, CLUSTER } from '../../../core/state/broker-set-fixture.ts';
import { AdminBroker } from '../../brokers/rocketmq/admin-broker.ts';

const OWN_TIMEOUT = '6000';

async function masterWith(t: TestContext, transactions: number, facts: Partial<ControlledBroker> = {}) {
  const master = await AdminBroker.start(t, 'set-a');
  master.extents.set('RMQ_SYS_TRANS_HALF_TOPIC', { minOffset: 0, maxOffset: transactions });
  const { address } = master.server;
  const clock = systemClock();
  let now = clock.now();
  const warnings: unknown[] = [];
  const tier = { hasMajority: true, actsAsMaster: true, suspendedUntil: null as number | null };
  const broker = (): ControlledBroker => ({
    cluster: CLUSTER,
    name: BROKER_A,
    id: 1,
    address,
    actsAsMaster: tier.actsAsMaster,
    ...(tier.suspendedUntil !== null && { checksSuspendedUntilWallMs: tier.suspendedUntil }),
    ...facts,
  });
  const newNode = (): SetMoveSteps =>
    new SetMoveSteps({
      node: {
        controlledBroker: async () => broker(),
        brokersWithSuspendedChecks: async () => (tier.suspendedUntil === null ? [] : [broker()]),
        propose: async (command) => {
          if (!tier.hasMajority || command.type !== 'brokerSet.noteChecks')
            return refused('noLeader', 'No leader.');
          tier.suspendedUntil = command.isSuspended ? command.untilWallMs : null;
          return accepted({ kind: 'applied', index: 1, changed: true });
        },
      },
      logger: { warn: (fields) => void warnings.push(fields) },
      brokers: {
        clock: { ...clock, now: () => now },
        mayDial: () => true,
        accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
      },
    });
  return {
    master,
    tier,
    newNode,
    warnings,
    /** The node that runs this step is never heard of again. */
    beginMove: () => newNode().run('lab', address, { kind: 'awaitCopy', masterAddress: address }),
    pass(ms: number): void {
      now = { ...now, monotonicMs: now.monotonicMs + ms, wallMs: now.wallMs + ms };
    },
  };
}

test('a master without transactions keeps its settings, and so does one with the plug-in', async (t) => {
  for (const { master, beginMove } of [await masterWith(t, 0), await masterWith(t, 1, { hasPlugIn: true })]) {
    await beginMove();
    assert.equal(master.count(ADMIN_REQUEST.updateBrokerConfig), 0);
  }
});

test("after two attempts, any leader restores the operator's value once the master has stepped down", async (t) => {
  const { master, tier, newNode, beginMove } = await masterWith(t, 1);
  await beginMove();
  await beginMove();
  await newNode().tick(true);
  assert.match(master.transactionTimeOut, /^77\d{10}0006000$/);
  tier.actsAsMaster = false;
  await newNode().tick(true);
  assert.deepEqual([master.transactionTimeOut, tier.suspendedUntil], [OWN_TIMEOUT, null]);
});

test('the suspension of a master that was not moved expires', async (t) => {
  const { master, newNode, beginMove, pass } = await masterWith(t, 1);
  await beginMove();
  pass(40_000);
  await newNode().tick(true);
  assert.notEqual(master.transactionTimeOut, OWN_TIMEOUT);
  pass(5_000);
  await newNode().tick(true);
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('a failed restoration is repeated until it succeeds, and logged once', async (t) => {
  const { master, tier, newNode, beginMove, pass, warnings } = await masterWith(t, 1);
  const leader = newNode();
  await beginMove();
  tier.actsAsMaster = false;
  master.refusedCodes.add(ADMIN_REQUEST.updateBrokerConfig);
  for (const ms of [0, 5_000, 600_000]) {
    pass(ms);
    await leader.tick(true);
  }
  assert.deepEqual(warnings, [{ event: 'transactionChecks.notResumed', address: master.server.address }]);
  master.refusedCodes.clear();
  pass(5_000);
  await leader.tick(true);
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('a suspension that the tier cannot record changes nothing', async (t) => {
  const { master, tier, beginMove } = await masterWith(t, 1);
  tier.hasMajority = false;
  await beginMove();
  assert.equal(master.transactionTimeOut, OWN_TIMEOUT);
});

test('a master that refuses the change is moved anyway, with a warning in the log', async (t) => {
  const { master, beginMove, warnings } = await masterWith(t, 1);
  master.refusedCodes.add(ADMIN_REQUEST.updateBrokerConfig);
  assert.equal((await beginMove()).kind, 'acknowledged');
  assert.deepEqual(warnings, [{ event: 'transactionChecks.notSuspended', address: master.server.address }]);
});
