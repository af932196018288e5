/** The ways in which RocketMQ loses acknowledged messages, each with and without the plug-in, and what the history says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drillBegin } from '../../state/ledger.ts';
import { type BrokerTier, IDC_A, IDC_B, NODES } from './broker-tier.ts';
import { BEFORE_5_4, blockOnShortage, FOUR, PLUG_IN, runningSet, STOCK, THREE } from './set-ups.ts';

const CUT_MS = 30_000;

/** Cuts off the master's IDC for longer than the kernel keeps a silent connection. */
function cutForLong(world: BrokerTier): void {
  world.kernelTimeoutMs = CUT_MS / 2;
  world.cutSite(IDC_A);
  world.run(CUT_MS);
  assert.equal(world.currentMaster.site, IDC_B);
}

function recover(world: BrokerTier): void {
  world.heal();
  world.untilWhole();
}

/** After a short cut, the old master finds its successor's connection closed before it reaches any node. */
function healReplicationFirst(world: BrokerTier): void {
  world.cutSite(IDC_A);
  world.run(10_000);
  world.heal();
  for (const node of NODES) world.broker(1).unreachableFrom.add(node);
  world.run(1_000);
  recover(world);
}

const hasWrittenSinceElection = ({ acknowledged, set }: BrokerTier): boolean =>
  [...acknowledged].some((message) => message.startsWith(`${set.masterEpoch}:`));

test('a stock master acknowledges its waiting sends when a connection closes, and one with the plug-in does not', () => {
  const stock = runningSet(STOCK);
  healReplicationFirst(stock);
  assert.ok(stock.lost().length > 0);
  const guarded = runningSet(PLUG_IN);
  healReplicationFirst(guarded);
  guarded.judge();
});

for (const sites of [THREE, FOUR]) {
  test(`a long cut of ${sites.length} stock brokers loses messages, and the history gives the old master's tail`, () => {
    const world = runningSet(STOCK, sites);
    cutForLong(world);
    assert.ok(world.lost().length > 150, 'the old master acknowledges before the cut heals');
    assert.equal(hasWrittenSinceElection(world), sites === FOUR);
    world.isIdle = true;
    const tail = world.broker(1).log.filter((message) => !world.currentMaster.log.includes(message));
    recover(world);
    const { loss, predictedLossBytes, tailBytes } = world.lastElection;
    assert.deepEqual([loss, predictedLossBytes, tailBytes], ['unknown', null, BigInt(tail.length)]);
  });

  test(`with the plug-in, a long cut of ${sites.length} brokers loses nothing, and the other IDC writes`, () => {
    const world = runningSet(PLUG_IN, sites);
    cutForLong(world);
    assert.ok(hasWrittenSinceElection(world));
    recover(world);
    world.judge();
    assert.deepEqual(world.unhandled(), []);
    assert.deepEqual([world.lastElection.loss, world.lastElection.predictedLossBytes], ['none', 0n]);
  });

  test(`with the plug-in, ${sites.length} brokers that block on shortage take no write in one IDC`, () => {
    const world = runningSet(PLUG_IN, sites);
    blockOnShortage(world);
    cutForLong(world);
    assert.ok(!hasWrittenSinceElection(world));
    recover(world);
    world.until(() => hasWrittenSinceElection(world), 'writes');
  });
}

test('counted acknowledgements keep the log whole, but a consumer skips messages', () => {
  const world = runningSet({ ...BEFORE_5_4, countedCopies: 2 }, [IDC_A, IDC_B, IDC_B]);
  cutForLong(world);
  recover(world);
  assert.deepEqual(world.lost(), []);
  assert.ok(world.unhandled().length > 150);
  assert.equal(world.lastElection.loss, 'unknown');
});

test('the prediction stands for a master that has died, and for a release that waits for consent', () => {
  const killed = runningSet(STOCK);
  killed.kill(1);
  killed.run(3_000);
  const older = runningSet(BEFORE_5_4);
  cutForLong(older);
  recover(older);
  for (const world of [killed, older]) {
    const { reason, loss, predictedLossBytes } = world.lastElection;
    assert.deepEqual([reason, loss, predictedLossBytes], ['masterLost', undefined, 0n]);
    world.judge();
  }
});

test('a planned move of a stock master is lossless in the history only if that master was closed', () => {
  const world = runningSet(STOCK);
  world.moveTo(3);
  assert.deepEqual([world.lastElection.loss, world.lastElection.predictedLossBytes], ['none', 0n]);
  world.with({ closing: { kind: 'refused', error: 'no permission' } }).moveTo(1);
  assert.deepEqual([world.lastElection.loss, world.lastElection.predictedLossBytes], ['unknown', null]);
});

test("a drill's report has no figure for a stock master that falls silent", () => {
  for (const [traits, lostBytes] of [
    [STOCK, null],
    [PLUG_IN, 0n],
  ] as const) {
    const world = runningSet({ ...traits, copy: null });
    world.commit(drillBegin());
    world.broker(1).state = 'silent';
    world.until(() => world.lastElection.reason === 'masterLost', 'the failover');
    assert.equal([...world.state.reportRows.values()][0]?.lostBytes, lostBytes);
  }
});
