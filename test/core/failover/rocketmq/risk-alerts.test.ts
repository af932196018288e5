import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OperatorPages } from '../../../../src/governance/paging/operator-pages.ts';
import { drillBegin } from '../../state/ledger.ts';
import { NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import {
  DEFAULT_SETTINGS,
  loseIdcA,
  notePlugIn,
  recordedWorld,
  registerAsNewest,
  setOnShortage,
} from './recorded-brokers.ts';

/** The names of the alerts that the operators' webhook gets if they last for another minute. */
function pagesOf({ tier, leader }: BrokerTier): string[] {
  const due = new OperatorPages().due(tier.loop(leader).alerts(), tier.now.wallMs + 60_000);
  return [...due].map(({ name }) => name).sort();
}

for (const [who, id] of [
  ['slave', 2],
  ['replaced master', 1],
] as const) {
  test(`a dead ${who} reaches the operators, until it is back`, () => {
    const world = recordedWorld([1, 1, 1]);
    world.kill(id);
    world.run(3_000);
    assert.equal(world.alertOf('brokerDown'), undefined);
    world.run(4_000);
    assert.match(world.alertOf('brokerDown') ?? '', new RegExp(`^No node hears broker ${id} `));
    assert.deepEqual(pagesOf(world), ['brokerDown']);
    world.broker(id).restart();
    world.until(() => pagesOf(world).length === 0, 'cleared');
  });
}

test("a lost IDC is one page, which names the consumers' wait, with the dead brokers and the single copy beneath it", () => {
  const world = recordedWorld([1, 1, 1]);
  registerAsNewest(world);
  for (const id of [1, 2, 3]) notePlugIn(world, id);
  loseIdcA(world);
  world.run(15_000);
  assert.match(world.alertOf('brokerDown') ?? '', /brokers 1, 2/);
  assert.match(world.alertOf('singleCopy') ?? '', /^Master 3 .* only one copy/);
  assert.match(world.alertOf('idcLost') ?? '', /consumers .* unread for up to 150 s/);
  assert.deepEqual(pagesOf(world), ['idcLost']);
});

test('the brokers of an evacuated IDC may be down, but the single copy is reported under any policy', () => {
  const world = recordedWorld([1, 1, 1]);
  const unchanged = { onShortage: null, detectionMs: null };
  world.commit({
    type: 'brokerSet.setPolicy',
    name: NAME,
    ...unchanged,
    policy: 'all',
    by: 'eve',
    wallMs: 1,
  });
  world.commit(drillBegin({ wallMs: world.tier.now.wallMs }));
  world.run(15_000);
  for (const id of [1, 2]) world.kill(id);
  world.run(10_000);
  assert.deepEqual(pagesOf(world), ['singleCopy']);
});

test('a master whose plug-in blocks has a critical alert, and the command in it ends the refusal', () => {
  const world = recordedWorld([1, 1, 1]);
  notePlugIn(world, 3);
  setOnShortage(world, 'block');
  loseIdcA(world);
  world.run(15_000);
  assert.match(world.alertOf('noRemoteMember') ?? '', /broker-set set broker-a --on-shortage degrade/);
  assert.match(world.alertOf('idcLost') ?? '', /Taking no writes: C\/broker-a/);
  assert.equal(world.alertOf('singleCopy'), undefined);
  assert.deepEqual(pagesOf(world), ['idcLost']);
  setOnShortage(world, 'degrade');
  world.until(() => world.alertOf('noRemoteMember') === undefined, 'cleared', 2_000);
});

test('each broker of 5.4.0 or newer is named until its plug-in is recorded, without a request to it', () => {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  const warning = (): string => {
    world.run(1_000);
    return world.alertOf('brokerDropsSlaves') ?? '';
  };
  assert.equal(warning(), '');
  registerAsNewest(world);
  assert.match(warning(), /brokers 1, 2, 3, .*no running plug-in/);
  notePlugIn(world, 1);
  assert.match(warning(), /brokers 2, 3, .*no running plug-in.*are lost.*messageStorePlugIn/);
  assert.deepEqual(pagesOf(world), ['brokerDropsSlaves']);
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId: 3, minInSyncReplicas: 1 });
  assert.match(warning(), /With minInSyncReplicas=1, broker 3 /);
  for (const id of [2, 3]) notePlugIn(world, id);
  assert.equal(warning(), '');
});

test('a slave that counts acknowledgements is a warning, even if it counts all brokers', () => {
  const world = recordedWorld([1, 1, 1]);
  const settings = { ...DEFAULT_SETTINGS, fixedCopies: 3 };
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId: 3, settings });
  world.run(1_000);
  assert.match(world.alertOf('brokerCountsCopies') ?? '', /on broker 3, .*skip/);
  assert.deepEqual(pagesOf(world), ['brokerCountsCopies']);
});

test('a minimum that was lowered on one broker is a warning until it is restored', () => {
  const world = recordedWorld([2, 2, 2]);
  const warningWith = (brokerId: number, minInSyncReplicas: number): string => {
    world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId, minInSyncReplicas });
    world.run(1_000);
    return world.alertOf('minInSyncLowered') ?? '';
  };
  assert.match(warningWith(3, 1), /^Broker 3 .* broker 1 has 2\..* -k minInSyncReplicas -v 2$/);
  assert.deepEqual(pagesOf(world), ['minInSyncLowered']);
  assert.equal(warningWith(3, 2), '');
  assert.equal(warningWith(1, 3), '', 'the others are right, and this value is too high');
  notePlugIn(world, 3);
  warningWith(1, 2);
  assert.equal(warningWith(3, 1), '', 'the plug-in is being installed');
});
