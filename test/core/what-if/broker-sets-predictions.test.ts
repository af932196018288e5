/** `what-if`, the plan of an evacuation and the advice after it, against what the brokers do without the IDC. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import { needsOfIdc } from '../../../src/core/promotion/draining.ts';
import { takesWrites } from '../../../src/core/what-if/outlook.ts';
import { switchOffWarnings } from '../../../src/http/endpoints/plan-warnings.ts';
import { NAME } from '../failover/rocketmq/broker-signs.ts';
import { B, type BrokerTier, IDC_A, IDC_B } from '../failover/rocketmq/broker-tier.ts';
import {
  DEFAULT_SETTINGS,
  notePlugIn,
  recordedWorld,
  registerAsNewest,
  setOnShortage,
} from '../failover/rocketmq/recorded-brokers.ts';
import { FOUR, PLUG_IN, runningSet, STOCK, THREE } from '../failover/rocketmq/set-ups.ts';
import { drillBegin } from '../state/ledger.ts';
import { askLoop } from './asking.ts';

const forecastOf = ({ tier }: BrokerTier, target: string = IDC_A) =>
  askLoop(tier.loop(B), tier.now, { failure: 'lost', target });
const rowOf = (world: BrokerTier, target?: string) => must(forecastOf(world, target).rows[0], 'a row');

function planWarning({ tier, leader }: BrokerTier): string {
  const plan = tier.ask(leader, { type: 'drillPlan', kind: 'evacuation', idc: IDC_A, groups: null });
  assert.ok(plan.ok && plan.value.kind === 'drillPlan');
  return switchOffWarnings(plan.value.rows).join();
}

function advice(world: BrokerTier): string {
  const needs = needsOfIdc(world.state, IDC_A, {
    leader: B,
    isConnected: () => true,
    reportOf: () => null,
    isBrokerUp: (_set, { id }) => world.broker(id).state === 'up',
  });
  return [...needs].flatMap((need) => need?.message ?? []).join();
}

function evacuate(world: BrokerTier): void {
  world.commit(drillBegin({ wallMs: world.tier.now.wallMs }));
  world.run(15_000);
  assert.equal(world.set.master, 3);
}

function writesAfterShutdown(world: BrokerTier): boolean {
  for (const id of [1, 2]) world.kill(id);
  world.run(10_000);
  const { size } = world.acknowledged;
  world.run(1_000);
  return world.acknowledged.size > size;
}

function allWarn(world: BrokerTier, reason: RegExp): void {
  assert.equal(rowOf(world).outcome, 'blocked');
  assert.match(rowOf(world).detail, reason);
  assert.match(planWarning(world), reason);
  evacuate(world);
  assert.match(advice(world), reason);
  assert.doesNotMatch(advice(world), /Shut/);
}

test("the successor's minInSyncReplicas stops writes, and the IDC stays needed after a shutdown", () => {
  const world = recordedWorld([1, 1, 2]);
  allWarn(world, /broker 3 has minInSyncReplicas=2/);
  assert.equal(writesAfterShutdown(world), false);
  assert.match(advice(world), /takes no writes/);
  assert.equal(rowOf(world).outcome, 'blocked');
});

test('a set that blocks on shortage needs the other IDC', () => {
  const world = recordedWorld([1, 1, 1]);
  notePlugIn(world, 3);
  setOnShortage(world, 'block');
  world.run(500);
  allWarn(world, /blocks writes on shortage/);
  assert.equal(writesAfterShutdown(world), false);
});

test('a setting that pollux has not read promises nothing', () => {
  allWarn(recordedWorld([]), /has not read whether its minInSyncReplicas/);
});

test('a setting that was read before its broker registered anew promises nothing', () => {
  const world = recordedWorld([1, 1, 1]);
  assert.equal(rowOf(world).outcome, 'failsOver');
  registerAsNewest(world);
  world.run(500);
  assert.equal(rowOf(world).outcome, 'blocked');
  assert.match(rowOf(world).detail, /has not read whether its minInSyncReplicas/);
});

test("a successor that may write alone frees the IDC, whatever the old master's setting is", () => {
  const world = recordedWorld([2, 2, 1]);
  assert.deepEqual([rowOf(world).outcome, rowOf(world).race, planWarning(world)], ['failsOver', null, '']);
  evacuate(world);
  assert.match(advice(world), /Shut those brokers down first.*one copy/);
  assert.equal(writesAfterShutdown(world), true);
  assert.equal(advice(world), '');
  world.kill(3);
  assert.match(advice(world), /no master that answers/);
});

test('the loss of a master without the plug-in is in the verdict, unless only its process ends', () => {
  const world = recordedWorld([1, 1, 1]);
  registerAsNewest(world);
  world.run(500);
  assert.match(forecastOf(world).verdict, /1 group may lose acknowledged writes/);
  assert.equal(rowOf(world, NAME).loss.kind, 'none');
  notePlugIn(world, 1);
  world.run(500);
  assert.match(forecastOf(world).verdict, /Nothing acknowledged is lost/);
});

test("the consumers' wait follows the timeout of the broker that is the master afterwards", () => {
  const world = recordedWorld([1, 1, 1]);
  const settings = { ...DEFAULT_SETTINGS, channelExpiredMs: 15_000 };
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId: 3, settings });
  world.run(500);
  assert.match(forecastOf(world, 'idc-a').verdict, /unread for up to 45 s/);
  assert.match(forecastOf(world, 'idc-b').verdict, /unread for up to 150 s/);
  assert.doesNotMatch(forecastOf(world, 'witness').verdict, /consumers/);
});

const PAIR = [IDC_A, IDC_B];
const SET_UPS = [
  ['three brokers with the plug-in', PLUG_IN, THREE],
  ['two brokers with the plug-in', PLUG_IN, PAIR],
  ['four brokers with the plug-in', PLUG_IN, FOUR],
  ['three stock brokers', STOCK, THREE],
  ['four stock brokers', STOCK, FOUR],
  ['two stock brokers that may write alone', { ...STOCK, minInSyncReplicas: 1 }, PAIR],
] as const;

function comparesWithLoss(world: BrokerTier, idc: typeof IDC_A): void {
  world.run(6_000);
  const { outcome, pauseMs, detail } = rowOf(world, idc);
  world.cutSite(idc);
  for (const broker of world.brokers) if (broker.site === idc) broker.state = 'silent';
  world.run(pauseMs ?? 15_000);
  const { size } = world.acknowledged;
  world.run(1_000);
  const forecast = `${idc} under ${world.set.onShortage}: ${outcome} in ${pauseMs} ms. ${detail}`;
  assert.equal(world.acknowledged.size > size, takesWrites(outcome), forecast);
}

for (const [name, traits, sites] of SET_UPS) {
  test(`${name} write without either IDC if and when the forecast says so`, () => {
    for (const onShortage of ['degrade', 'block'] as const) {
      for (const idc of PAIR) {
        const world = runningSet(traits, sites);
        setOnShortage(world, onShortage);
        comparesWithLoss(world, idc);
      }
    }
  });
}
