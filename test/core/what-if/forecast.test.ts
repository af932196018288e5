import assert from 'node:assert/strict';
import { test } from 'node:test';
import { groupName } from '../../../src/core/primitives/identifiers.ts';
import { advance, finish } from '../../../src/core/primitives/steps.ts';
import { forecast } from '../../../src/core/what-if/forecast.ts';
import { costOfNextFailure } from '../../../src/core/what-if/next-failure.ts';
import { namesOf } from '../../../src/core/what-if/present.ts';
import { type Asked, understand } from '../../../src/core/what-if/question.ts';
import { A2, B1, SITE_A } from '../promotion/group-fixture.ts';
import { NO_CAPACITY } from './asking.ts';
import { foresee, present, stopOf, view } from './fixture.ts';

const named = (
  name: string,
  change: Parameters<typeof view>[1] = {},
  seen: Parameters<typeof view>[2] = {},
) => view([A2, B1], { name: groupName(name), onShortage: 'degrade', ...change }, seen);

test('what does not come back stands first, then the others in their order', () => {
  const groups = [
    named('slow', { detectionMs: 5_000 }),
    named('one'),
    named('weak', { policy: 'any-one' }),
    named('two'),
  ];
  const { rows, verdict, level, tier } = foresee(groups, 'idc-a');
  assert.deepEqual(
    rows.map((row) => `${namesOf(row.view).name} ${row.order}`),
    ['weak null', 'one 1', 'two 1', 'slow 2'],
  );
  assert.equal(level, 'critical');
  assert.match(
    verdict,
    /^If IDC idc-a is lost, 1 group takes no writes and 3 groups are back by themselves within about 5\.1 s\. Nothing/,
  );
  assert.deepEqual(tier.nextLeaders, ['pollux-b', 'pollux-w']);
});

test('a group that is down anyway is not blamed on the failure', () => {
  const down = named('down', { policy: 'any-one' }, { m: { isUp: false }, a2: { isUp: false } });
  assert.match(foresee([down], 'witness').verdict, /1 group takes no writes \(1 already now\)/);
});

test('an IDC carries what is declared or proven; beyond the proof nobody knows', () => {
  const carries = (declared: number | null, proven: number | null, groups = [named('one'), named('two')]) =>
    foresee(groups, 'idc-a', present(), {
      declaredBytesPerSecond: declared,
      provenBytesPerSecond: proven,
    }).idcs.map((load) => `${load.idc} ${load.bytesPerSecondAfter} ${load.carries}`);
  assert.deepEqual(carries(2_048, null), ['idc-b 2048 yes']);
  assert.deepEqual(carries(2_047, 9_000), ['idc-b 2048 no']);
  assert.deepEqual(carries(null, 2_048), ['idc-b 2048 yes']);
  assert.deepEqual(carries(null, 2_047), ['idc-b 2048 unknown']);
  assert.deepEqual(carries(9_000, null, [named('one'), { ...named('two'), bytesPerSecond: null }]), [
    'idc-b 1024 unknown',
  ]);
});

test('names are found as people type them, and a wrong one gets the known ones', () => {
  const said = (asked: Asked, groups = [named('orders')]): string => {
    const found = understand(present(), groups, asked);
    return found.ok ? found.value.text : `${found.refusal.message} [${found.refusal.expected}]`;
  };
  for (const target of ['m', 'M', 'orders', 'main/orders', 'orders/m', 'main/orders/m', 'm:6379'])
    assert.equal(said({ failure: 'lost', target }), 'master m of orders dies');
  assert.equal(said({ failure: 'lost', target: 'leader' }), 'the leading node pollux-a dies');
  assert.equal(
    said({ failure: 'linkCut', target: 'pollux-a', peer: 'witness' }),
    'the link between idc-a and witness is cut',
  );
  assert.match(
    said({ failure: 'lost', target: 'idc-c' }),
    /is called idc-c. \[sites: idc-a, idc-b, witness; nodes: pollux-a, .*servers: m, a2, b1\]/,
  );
  assert.match(
    said({ failure: 'lost', target: 'm' }, [named('one'), named('two')]),
    /has 2 matches.*main\/one\/m, main\/two\/m/,
  );
  assert.match(said({ failure: 'lagging', target: 'orders' }), /only a slave can lag. \[a2, b1\]/);
  assert.match(said({ failure: 'frozen', target: 'idc-a' }), /idc-a is a site/);
  assert.match(said({ failure: 'linkCut', target: 'idc-a', peer: 'pollux-a' }), /two different sites/);
});

test('the cost of one more failure follows the group, its servers and the stops', () => {
  const whole = named('orders');
  const cost = (...given: Parameters<typeof costOfNextFailure>) =>
    `${costOfNextFailure(...given)?.cost} ${costOfNextFailure(...given)?.of}`;
  assert.equal(cost(present(), whole), 'nothing null');
  assert.equal(cost(present({ stops: [stopOf({ kind: 'all' })] }), whole), 'stop m');
  const servers = whole.servers.map((server) => ({ ...server, isUp: server.id !== B1 }));
  const tier = present();
  assert.equal(cost(tier, whole), 'nothing null');
  assert.equal(cost(tier, { ...whole, servers }), 'loss idc-a');
  assert.equal(cost(tier, named('weak', { policy: 'any-one' })), 'stop idc-a');
  assert.equal(costOfNextFailure(tier, named('theirs', { watchOnly: true })), null);
});

test('ten thousand groups are answered in small steps', (t) => {
  const groups = Array.from({ length: 10_000 }, (_, at) => named(`group-${at}`));
  const question = { failure: { kind: 'siteLost', site: SITE_A }, text: 'idc-a is lost' } as const;
  const steps = forecast(present(), groups, question, () => NO_CAPACITY);
  const before = process.cpuUsage();
  assert.equal(advance(steps, groups.length), null);
  const { counts, verdict } = finish(steps);
  t.diagnostic(`${Math.round(process.cpuUsage(before).user / 1_000)} ms of processor time: ${verdict}`);
  assert.equal(counts.failsOver, 10_000);
});

test('without a majority, the tier and the groups agree that a master which lacks a slave stops', () => {
  const groups = [named('fenced', { timeFenceSeconds: 3 }), named('open', { timeFenceSeconds: 0 })];
  const { verdict, tier, rows } = foresee(groups, { failure: 'linkCut' }, present({}, ['pollux-w']));
  assert.match(verdict, /2 groups take no writes/);
  assert.match(
    tier.detail,
    /with 2 of 3 nodes, which do not reach each other\. .*acknowledges no writes, even with/,
  );
  assert.doesNotMatch(tier.detail, /go on serving/);
  assert.match(rows[0]?.detail ?? '', /The time fence refuses all writes/);
  assert.match(rows[1]?.detail ?? '', /clients that do not wait go on writing/);
});
