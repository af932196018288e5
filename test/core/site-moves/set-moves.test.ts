/** RocketMQ's broker sets in evacuations, returns and rotations, over brokers that acknowledge as real ones do. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import type { SiteName } from '../../../src/core/primitives/identifiers.ts';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { STEPPED_DOWN_CLOSED } from '../../../src/core/primitives/stored-details.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { brokerSetWarnings, setMovesOf } from '../../../src/http/endpoints/plan-warnings.ts';
import { BrokerTier, IDC_A, IDC_B } from '../failover/rocketmq/broker-tier.ts';
import { OBSTACLES } from '../failover/rocketmq/fake-brokers.ts';
import { registration } from '../state/broker-set-fixture.ts';
import { drillBegin } from '../state/ledger.ts';
import { command, terms } from '../state/rotations/rotation-fixture.ts';

const LIVES = 16;

function propose(world: BrokerTier, said: Command): void {
  const { wallMs } = world.tier.now;
  const reply = world.tier.ask(world.leader, {
    type: 'propose',
    command: 'wallMs' in said ? { ...said, wallMs } : said,
  });
  assert.ok(reply.ok, JSON.stringify(reply));
}

function running(sites: readonly SiteName[] = [IDC_A, IDC_A, IDC_B], seed = 1): BrokerTier {
  return new BrokerTier(sites, seed).begin();
}

function outcomeOf(world: BrokerTier): string | undefined {
  const outcome = () => (world.tier.leader() === null ? 'running' : world.state.reports.at(-1)?.outcome);
  world.until(() => outcome() !== 'running', 'the end', 240_000);
  return outcome();
}

const rowOf = (world: BrokerTier) => must([...world.state.reportRows.values()][0], 'the set takes part');

test('an evacuation elects the broker that its preview names, and a return brings the set back', () => {
  const world = running();
  const plan = world.tier.ask(world.leader, {
    type: 'drillPlan',
    kind: 'evacuation',
    idc: IDC_A,
    groups: null,
  });
  assert.ok(plan.ok && plan.value.kind === 'drillPlan');
  const [row] = plan.value.rows;
  assert.deepEqual(
    [row?.isBrokerSet, row?.move?.to, row?.move?.after.state],
    [true, { replica: '3', site: IDC_B }, 'met'],
  );
  propose(world, drillBegin());
  assert.equal(outcomeOf(world), 'completed');
  assert.deepEqual([world.set.master, world.set.syncStateSet], [3, [1, 2, 3]]);
  const record = world.state.brokerSetHistory.at(-1);
  const [move] = rowOf(world).moves;
  // These brokers never register, so nobody knows their release. Only the master's closure rules a loss out.
  assert.ok(record?.steps.some(({ step }) => step === STEPPED_DOWN_CLOSED));
  assert.deepEqual([record?.reason, record?.id, rowOf(world).lostBytes], ['drill', move?.recordId, 0n]);
  assert.ok(move?.heldMs != null && move.heldMs > 0 && move.heldMs <= 1_200, `${move?.heldMs} ms`);
  propose(world, drillBegin({ drillId: 'back', kind: 'return', healthyMs: 1_000 }));
  assert.equal(outcomeOf(world), 'completed');
  assert.deepEqual([world.currentMaster.site, world.state.evacuatedSets.size], [IDC_A, 0]);
  world.judge();
});

test('an id that was given out and never used keeps no set from returning', () => {
  const world = running();
  const { cluster, name } = world.set;
  // The second id takes the address away from the first. Its broker never starts, and is cleaned away.
  const asked = { type: 'brokerSet.applyId', cluster, name, address: '10.1.0.9:10911', site: IDC_A } as const;
  for (const brokerId of [4, 5]) propose(world, { ...asked, brokerId, registerCheckCode: `${brokerId}` });
  propose(world, { type: 'brokerSet.clean', name, brokerIds: [5], by: 'eve', wallMs: 0 });
  propose(world, command('rotation.begin'));
  assert.equal(outcomeOf(world), 'completed');
  assert.equal(world.currentMaster.site, IDC_A);
});

test('the alert about a known fault holds no rotation back', () => {
  const world = running();
  const { cluster, name } = world.set;
  propose(
    world,
    registration(3, {
      cluster,
      name,
      address: world.broker(3).address,
      brokerId: 3,
      site: IDC_B,
      version: 479,
    }),
  );
  world.until(() => world.alertOf('knownFault') !== undefined, 'told');
  propose(world, command('rotation.begin'));
  assert.equal(outcomeOf(world), 'completed');
  assert.ok(world.set.masterEpoch >= 3);
});

test('the preview says that a set whose brokers cannot be asked is not moved, and it is not', () => {
  const world = new BrokerTier([IDC_A, IDC_B]).with({ obstacle: OBSTACLES.acl }).begin();
  world.run(8_000);
  const plan = world.tier.ask(world.leader, {
    type: 'drillPlan',
    kind: 'evacuation',
    idc: IDC_A,
    groups: null,
  });
  assert.ok(plan.ok && plan.value.kind === 'drillPlan');
  assert.match(plan.value.rows[0]?.problem?.message ?? '', /cannot ask broker 1 .*no credentials/);
  propose(world, drillBegin());
  assert.deepEqual([outcomeOf(world), world.set.master], ['incomplete', 1]);
});

test('a set without a broker elsewhere is named at once, and one whose slave is out of sync is not moved', () => {
  const alone = running([IDC_A, IDC_A]);
  propose(alone, drillBegin());
  assert.equal(outcomeOf(alone), 'incomplete');
  assert.match(rowOf(alone).moves[0]?.detail ?? '', /has no slave in an IDC that its master could go to/);
  const world = running();
  world.kill(3);
  propose(world, drillBegin());
  assert.equal(outcomeOf(world), 'incomplete');
  assert.match(
    rowOf(world).moves[0]?.detail ?? '',
    /No slave of broker set broker-a can take over: broker 3 is not/,
  );
  assert.equal(world.set.masterEpoch, 1);
});

/** A set of two, whose new master takes no writes until the old one follows it. */
function pair(): BrokerTier {
  const world = running([IDC_A, IDC_B]);
  propose(world, { type: 'brokerSet.noteWrites', name: world.set.name, minInSyncReplicas: 2 });
  for (const broker of world.brokers) broker.minInSyncReplicas = 2;
  return world;
}

test('the plan says what each kind of send meets, and names the sets that an open transaction would stall', () => {
  const warningsOf = (world: BrokerTier): string => {
    const plan = world.tier.ask(world.leader, {
      type: 'drillPlan',
      kind: 'evacuation',
      idc: IDC_A,
      groups: null,
    });
    assert.ok(plan.ok && plan.value.kind === 'drillPlan');
    return brokerSetWarnings(world.state, setMovesOf(world.state, plan.value.rows)).join('\n');
  };
  assert.match(warningsOf(pair()), /open transaction .* 60 s.*broker-a/);
  const ofThree = warningsOf(running());
  assert.doesNotMatch(ofThree, /open transaction/);
  assert.match(ofThree, /ordered sends are not retried and fail, and one-way sends vanish.*broker-a/);
  assert.match(ofThree, /Delayed messages and retries .* delivered twice.*broker-a/);
});

test('a set that is not probed pauses a rotation by its sync state set, and its move lasts until it takes writes', () => {
  const world = pair();
  propose(world, command('rotation.begin'));
  world.until(() => world.set.master === 2, 'the election');
  world.kill(1);
  world.run(60_000);
  assert.equal(world.state.reports.at(-1)?.pauses[0]?.cause, 'stall');
  assert.equal(rowOf(world).moves[0]?.state, 'moving');
  world.broker(1).restart();
  assert.equal(outcomeOf(world), 'completed');
  assert.ok((rowOf(world).moves[0]?.heldMs ?? 0) >= 60_000);
});

test('an abort ends the move of a set whose brokers all die during it', () => {
  for (const isElected of [false, true]) {
    const world = pair();
    propose(world, drillBegin());
    const isMoving = () => rowOf(world).moves[0]?.state === 'moving';
    world.until(() => (isElected ? world.set.master === 2 : isMoving()), 'the move');
    for (const id of [1, 2]) world.kill(id);
    world.run(5_000);
    propose(world, { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 0 });
    assert.equal(outcomeOf(world), 'aborted');
  }
});

test('the command in the alert ends a rotation whose return waits for a dead broker', () => {
  const world = running();
  propose(world, command('rotation.begin'));
  world.until(() => world.state.reports.at(-1)?.steps[1]?.state === 'running', 'the hold');
  world.kill(1);
  const stalled = () =>
    world.tier
      .loop(world.leader)
      .alerts()
      .find(({ name }) => name === 'procedureStalled');
  world.until(() => stalled() !== undefined, 'an alert', 120_000);
  const stay = stalled()?.message.endsWith('pollux drill abort --stay') === true;
  propose(world, command('rotation.abort', { stay }));
  world.run(2_000);
  assert.equal(world.state.reports.at(-1)?.outcome, 'aborted');
});

test('a broker that dies pauses a rotation', () => {
  const world = running();
  world.kill(2);
  world.run(1_000);
  propose(world, command('rotation.begin'));
  world.until(() => world.state.reports.at(-1)?.pauses.length === 1, 'a pause');
  assert.equal(
    world.state.reports.at(-1)?.pauses[0]?.detail,
    'in broker set broker-a, broker 2 is not heard',
  );
});

test(`in ${LIVES} rotations under dying leaders and brokers nothing is lost, and the master is back`, () => {
  let elections = 0;
  for (let seed = 1; seed <= LIVES; seed += 1) {
    const world = running([IDC_A, IDC_A, IDC_B], seed);
    const random = seededRandom(seed);
    propose(world, command('rotation.begin', { terms: terms({ idcs: [IDC_B, IDC_A] }) }));
    for (let faults = 0; faults < 3; faults += 1) {
      world.run(random.integer(0, 2_500));
      const leader = world.tier.leader();
      const broker = world.broker(random.integer(1, 4));
      const killsBroker = seed % 2 === 0 && faults === 1;
      if (killsBroker) world.kill(broker.id);
      else if (leader !== null) world.tier.crash(leader);
      world.run(random.integer(500, 4_000));
      if (killsBroker) broker.restart();
      else if (leader !== null) world.tier.start(leader);
    }
    const outcome = outcomeOf(world);
    // A failover after the last return of its IDC leaves a master elsewhere, which the outcome has to say.
    assert.equal(
      outcome === 'completed',
      rowOf(world).latest?.replica === '1',
      `seed ${seed}: ${outcome}; ${world.describe()}`,
    );
    if (seed % 2 === 1) assert.deepEqual([outcome, world.set.master], ['completed', 1], `seed ${seed}`);
    assert.equal(world.state.idcStates.size, 0);
    world.until(() => world.isWhole(), `at rest (seed ${seed})`, 60_000);
    world.judge();
    elections += world.state.brokerSetHistory.filter(({ reason }) => reason === 'drill').length;
  }
  assert.ok(elections >= 1.5 * LIVES, `${elections} planned elections`);
});
