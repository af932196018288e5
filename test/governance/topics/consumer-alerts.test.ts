import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alertId } from '../../../src/core/alerts/board.ts';
import type { SampledAlert } from '../../../src/core/leader/session-requests.ts';
import { consumerGroupName } from '../../../src/core/primitives/identifiers.ts';
import { ownershipOf } from '../../../src/core/state/applications/ownership.ts';
import { ConsumerAlerts } from '../../../src/governance/topics/consumer-alerts.ts';
import { type Declaration, joinGroups } from '../../../src/governance/topics/consumer-groups.ts';
import { GOVERNANCE_LIMITS } from '../../../src/governance/topics/limits.ts';
import { applicationOf } from '../../core/state/applications/application-fixture.ts';
import { BROKER_A, BROKER_B, CLUSTER, IDC_A, IDC_B } from '../../core/state/broker-set-fixture.ts';
import { member, type Scene, samplesOf } from './sample-fixture.ts';

const { confirmMs, samplePeriodMs, alertsPerName } = GOVERNANCE_LIMITS;
const ONE = member('one', IDC_A, [BROKER_A]);
const TWO = member('two', IDC_B, [BROKER_B]);
const WELL: Scene = { members: [ONE, TWO] };
const HOLE: Scene = { members: [ONE, member('two', IDC_B, [])] };
const TWICE: Scene = { members: [ONE, member('two', IDC_B, [BROKER_A, BROKER_B])] };

const OWNER = {
  ...applicationOf('shop', 'S1', []),
  cluster: CLUSTER,
  consumerGroups: [{ name: 'billing', bounds: {} }],
};

const idsOf = (alerts: readonly SampledAlert[]) =>
  new Set(alerts.map(({ name, subject }) => alertId(name, subject)));

/** The alerts after each sample of two minutes. */
function watch(
  sceneAt: (nowMs: number) => Scene,
  declarations: readonly Declaration[] = [],
  isOwned = false,
): SampledAlert[][] {
  const finder = new ConsumerAlerts(() => ownershipOf(isOwned ? [OWNER] : []));
  const found: SampledAlert[][] = [];
  for (let nowMs = 0; nowMs <= 120_000; nowMs += samplePeriodMs)
    found.push(
      finder.find(joinGroups(samplesOf(sceneAt(nowMs)), declarations), idsOf(found.at(-1) ?? []), nowMs),
    );
  return found;
}

function assertAlert(
  sceneAt: (nowMs: number) => Scene,
  name: string,
  message: RegExp,
  fromMs: number = confirmMs,
): void {
  const found = watch(sceneAt);
  assert.deepEqual(
    found.map((alerts) => alerts.map((alert) => alert.name)),
    found.map((_, nth) => (nth * samplePeriodMs >= fromMs ? [name] : [])),
  );
  assert.match(found.at(-1)?.[0]?.message ?? '', message);
}

const assertQuiet = (...watched: Parameters<typeof watch>): void =>
  assert.deepEqual(watch(...watched).flat(), []);

test('a queue with messages and no reader is an alert once it has lasted', () => {
  assertAlert(() => HOLE, 'queueWithoutReader', /5 messages of topic orders on broker-b .* 2 members/);
  assert.match(watch(() => ({})).at(-1)?.[0]?.message ?? '', /The group has no member/);
});

test("a team's group that does not run is no matter for the operators, but a hole in its allocation is", () => {
  assertQuiet(() => ({}), [], true);
  assert.equal(watch(() => HOLE, [], true).at(-1)?.[0]?.name, 'queueWithoutReader');
});

test('a queue with two readers is an alert that names both', () => {
  assertAlert(() => TWICE, 'queueWithTwoReaders', /orders on broker-a twice: 0\. Their readers are one, two/);
});

test('differing subscriptions are one alert for the group', () => {
  const members = [ONE, member('two', IDC_B, [BROKER_B], 'paid')];
  assertAlert(() => ({ members }), 'subscriptionsDiffer', /one to orders, two to orders \(filter 1\)/);
});

test("members that carry far more than the other IDC's are an alert, unless traffic is light", () => {
  const written =
    (inA: number, inB: number) =>
    (nowMs: number): Scene => ({
      ...WELL,
      queueOn: (set) => ({ end: ((set === BROKER_A ? inA : inB) * nowMs) / 1_000 }),
    });
  const message = /30\.0 in idc-a \(1 member\), and 10\.0 in idc-b/;
  assertAlert(written(30, 10), 'consumersUneven', message, confirmMs + samplePeriodMs);
  assertQuiet(written(20, 10));
  assertQuiet(written(0.5, 0));
});

test('rebalances raise no alert, however often they come', () => {
  for (const scene of [HOLE, TWICE])
    assertQuiet((nowMs) => (nowMs % (confirmMs + samplePeriodMs) < confirmMs ? scene : WELL));
});

test('a queue needs no reader while it is empty or its group is paused', () => {
  assertQuiet(() => ({ ...HOLE, queueOn: () => ({ behind: 0 }) }));
  assertQuiet(() => ({ ...HOLE, mayConsume: false }));
  const pauses = [{ scope: { kind: 'group' }, by: 'ada', reason: '', sinceWallMs: 0 }] as const;
  assertQuiet(() => ({}), [{ cluster: CLUSTER, name: consumerGroupName('billing'), owner: '', pauses }]);
});

test('an offset that moves, or a fetch by a member without a report, shows a reader', () => {
  assertQuiet((nowMs) => ({ ...HOLE, queueOn: () => ({ committed: nowMs }) }));
  const members = [ONE, { ...TWO, report: null }];
  assertQuiet(() => ({ members, queueOn: () => ({ inFlight: 2 }) }));
  assertAlert(() => ({ members }), 'queueWithoutReader', /broker-b/);
});

test('one sample that grows old confirms nothing', () => {
  assertQuiet((ageMs) => ({ ...HOLE, ageMs }));
});

test('a new worker keeps an alert that is up, and clears it with the first good sample', () => {
  const raised = idsOf(watch(() => HOLE).flat());
  const finder = new ConsumerAlerts();
  const found = (scene: Scene, nowMs: number) =>
    idsOf(finder.find(joinGroups(samplesOf(scene), []), raised, nowMs));
  assert.deepEqual([found(HOLE, 0), found(HOLE, 5_000), found(WELL, 10_000)], [raised, raised, new Set()]);
});

test('the last alert of a name says how many more there are', () => {
  const names = Array.from({ length: alertsPerName }, (_, nth) => `group-${nth}`);
  const groups = joinGroups(
    names.flatMap((name) => samplesOf({ name })),
    [],
  );
  const finder = new ConsumerAlerts();
  finder.find(groups, new Set(), 0);
  const alerts = finder.find(groups, new Set(), confirmMs);
  assert.equal(alerts.length, alertsPerName);
  assert.match(
    alerts.at(-1)?.message ?? '',
    new RegExp(`${alertsPerName} more places, for which no separate alert`),
  );
});

test('a queue without a reader names the lost IDC of its member', () => {
  const finder = new ConsumerAlerts();
  const groups = joinGroups(samplesOf({ members: [{ ...ONE, report: null }, TWO] }), []);
  finder.find(groups, new Set(), 0);
  const [alert] = finder.find(groups, new Set(), confirmMs, [{ idc: IDC_A, agoMs: confirmMs }]);
  assert.match(alert?.message ?? '', /had 1 member in the lost IDC idc-a: the other members take over/);
});

test("the alerts of abandoned groups do not hide that of an application's group", () => {
  const abandoned = Array.from({ length: alertsPerName }, (_, nth) =>
    samplesOf({ name: `abandoned-${nth}` }),
  );
  const groups = joinGroups([...abandoned.flat(), ...samplesOf(HOLE)], []);
  const finder = new ConsumerAlerts(() => ownershipOf([OWNER]));
  finder.find(groups, new Set(), 0);
  const alerts = finder.find(groups, new Set(), confirmMs);
  assert.equal(alerts.length, alertsPerName);
  assert.ok(alerts.some(({ subject }) => subject.consumerGroup === 'billing'));
});
