/**
 * Judges many lives (`set-life.ts`) of each way to run a broker set. The seed also chooses between three and four
 * brokers, and between degrading and blocking. `TEST_SEED=7` begins with that seed.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { cases, SEED } from '../../../support/run-length.ts';
import { BrokerTier } from './broker-tier.ts';
import { DISK_FAULTS } from './disk-faults.ts';
import { appendEpoch } from './epoch-file.ts';
import { type FakeBroker, OBSTACLES } from './fake-brokers.ts';
import { type Fault, HANDOVER_FAULTS, live, silenceSlave } from './set-life.ts';
import {
  BEFORE_5_4,
  blockOnShortage,
  COARSE_TICK_MS,
  FOUR,
  HANDS_OVER,
  PLUG_IN,
  runningSet,
  STOCK,
  THREE,
} from './set-ups.ts';

/** The lives never yield, so node:test reports nothing until the last one has ended. */
const PROGRESS_EVERY_LIVES = 100;

function worldOf(traits: Partial<FakeBroker>, seed: number): BrokerTier {
  const world = runningSet(traits, seed % 2 === 0 ? FOUR : THREE, seed);
  if (seed % 3 === 0) blockOnShortage(world);
  return world;
}

function losesNothing(world: BrokerTier): void {
  world.judge();
  assert.deepEqual(world.unhandled(), [], 'acknowledged messages have reached no handler');
  assert.ok(!world.state.brokerSetHistory.some(({ unsafe }) => unsafe), 'an election has claimed a loss');
}

type Members = BrokerTier['state']['brokerSetHistory'][number]['candidates'];

/**
 * A stock slave of 5.5 keeps the epoch of a tail that it has truncated. Each later handshake truncates its log to that
 * epoch's start again, so such a member can really lack confirmed messages.
 */
function withNewestEpoch(members: Members): Members {
  const newest = Math.max(...members.map(({ epoch }) => epoch ?? 0));
  return members.filter(({ epoch }) => epoch === newest);
}

/** With sound disks, every member holds all that was confirmed. A floor that says otherwise can block a failover. */
function refusesNoMember(world: BrokerTier, judged = (members: Members): Members => members): void {
  const members = world.state.brokerSetHistory
    .filter(({ reason }) => reason === 'masterLost' || reason === 'masterBack')
    .flatMap(({ candidates }) => judged(candidates));
  assert.deepEqual(
    members.filter(({ detail }) => detail.startsWith('it lacks at least')),
    [],
  );
}

function withSoundDisks(world: BrokerTier): void {
  losesNothing(world);
  refusesNoMember(world);
}

type Lives = {
  readonly count: number;
  readonly begin: (seed: number) => BrokerTier;
  readonly judge?: (world: BrokerTier) => void;
  readonly moreFaults?: readonly Fault[];
};

function runLives(t: TestContext, { count, begin, judge = withSoundDisks, moreFaults }: Lives) {
  const totals = {
    lives: count,
    elections: 0,
    handovers: 0,
    acknowledged: 0,
    livesWithLoss: 0,
    dropsByNodes: 0,
    emptied: 0,
  };
  const failures: string[] = [];
  for (let seed = SEED; seed < SEED + count; seed += 1) {
    const world = begin(seed);
    try {
      totals.emptied += live(world, seed, moreFaults);
      judge(world);
      totals.handovers += world.state.brokerSetHistory.filter(({ reason }) => reason === 'handover').length;
      if (world.lost().length > 0) totals.livesWithLoss += 1;
    } catch (error) {
      failures.push(`seed ${seed}: ${String(error)}`);
    }
    totals.elections += world.logged.filter((line) => line.endsWith('brokerSet.elected')).length - 1;
    totals.dropsByNodes += world.logged.filter((line) => line.endsWith('brokerSet.membersStuck')).length;
    totals.acknowledged += world.acknowledged.size;
    const lived = seed - SEED + 1;
    if (lived % PROGRESS_EVERY_LIVES === 0)
      console.error(`  ${t.name}: ${lived} of ${count} lives, ${failures.length} failed`);
  }
  t.diagnostic(JSON.stringify(totals));
  assert.ok(failures.length === 0, failures.join('\n'));
  assert.ok(totals.elections >= count, 'lives without elections prove nothing');
  return totals;
}

test('with the plug-in, every acknowledged message reaches the handlers, and no broker needs an operator', (t) => {
  const { emptied, handovers } = runLives(t, {
    count: cases(3_000, 18),
    begin: (seed) => worldOf(HANDS_OVER, seed),
    moreFaults: HANDOVER_FAULTS,
  });
  assert.equal(emptied, 0);
  assert.ok(handovers > 0);
});

test('a master that has no successor, and that only one node reaches, is not elected again and again', () => {
  // This life leads to that situation.
  const seed = 147;
  const world = worldOf(HANDS_OVER, seed);
  live(world, seed, HANDOVER_FAULTS);
  withSoundDisks(world);
  assert.ok(world.set.masterEpoch < 20, `the set is in epoch ${world.set.masterEpoch}`);
});

test('nothing is lost with older and emptied disks, or with damaged logs', (t) => {
  const moreFaults = [...DISK_FAULTS, ...DISK_FAULTS, ...DISK_FAULTS];
  runLives(t, {
    count: cases(200, 8),
    begin: (seed) => worldOf(seed % 5 < 2 ? PLUG_IN : HANDS_OVER, seed),
    judge: losesNothing,
    moreFaults,
  });
});

test('releases before 5.4 lose nothing either, also where only the nodes drop silent slaves', (t) => {
  const begin = (seed: number): BrokerTier => {
    const world = worldOf({ ...BEFORE_5_4, noticesSilence: seed % 5 === 0 }, seed);
    silenceSlave(world, seed);
    return world;
  };
  const { lives, dropsByNodes } = runLives(t, { count: cases(600, 18), begin });
  assert.ok(dropsByNodes >= lives / 2, `${dropsByNodes} drops in ${lives} lives`);
});

test('stock brokers of 5.5 lose messages, but no member ever differs from its master', (t) => {
  const judge = (world: BrokerTier): void => {
    assert.deepEqual(world.divergedMembers(), [], world.describe());
    refusesNoMember(world, withNewestEpoch);
  };
  assert.ok(
    runLives(t, { count: cases(600, 18), begin: (seed) => worldOf(STOCK, seed), judge }).livesWithLoss > 0,
  );
});

test('nothing is lost while only some brokers have the plug-in', (t) => {
  const begin = (seed: number): BrokerTier => {
    const world = new BrokerTier(THREE, seed, COARSE_TICK_MS).with(PLUG_IN);
    Object.assign(world.broker(1 + (seed % THREE.length)), BEFORE_5_4, { hasPlugIn: false });
    return world.begin();
  };
  runLives(t, { count: cases(300, 6), begin });
});

test('nothing is lost where no broker can be asked, also with rare heartbeats', (t) => {
  const variants = [HANDS_OVER, BEFORE_5_4].flatMap((traits) =>
    Object.values(OBSTACLES).map((obstacle) => ({ ...traits, obstacle })),
  );
  const begin = (seed: number) =>
    worldOf({ ...variants[seed % variants.length], heartbeatMs: seed % 5 < 2 ? 2_000 : 1_000 }, seed);
  runLives(t, { count: cases(300, 8), begin });
});

test('nothing is lost if a member reports an epoch that this tier has never given', (t) => {
  const skipEpochs: Fault = (world, pick) => {
    const broker = world.broker(pick(world.set.syncStateSet));
    appendEpoch(broker, { epoch: world.set.masterEpoch + 2, start: broker.log.length });
  };
  runLives(t, {
    count: cases(100, 8),
    begin: (seed) => worldOf(PLUG_IN, seed),
    moreFaults: [skipEpochs, skipEpochs],
  });
});
