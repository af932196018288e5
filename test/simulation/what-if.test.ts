/**
 * Forecasts against simulated tiers. A seed draws layouts, policies, a trouble that is there already, and a failure. A node is
 * asked, the failure is made, and a writer beside each master finds out what came of it. Time is virtual here, so the
 * estimates of pauses are judged too.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import { siteName } from '../../src/core/primitives/identifiers.ts';
import { type SeededRandom, seededRandom } from '../../src/core/primitives/seeded-random.ts';
import type { ForecastRow } from '../../src/core/what-if/forecast.ts';
import { namesOf } from '../../src/core/what-if/present.ts';
import type { Asked } from '../../src/core/what-if/question.ts';
import { askLoop } from '../core/what-if/asking.ts';
import { cases } from '../support/run-length.ts';
import type { GroupPlan } from './brokers/broker-plan.ts';
import type { TierGroup } from './brokers/broker-tier.ts';
import { termsFrom } from './brokers/producers.ts';
import { Life } from './profiles/failover.ts';
import { drawFailoverPlan } from './profiles/failover-plan.ts';
import { ModelClient } from './redis/model-connections.ts';
import { WALL_ORIGIN_MS } from './world/node-clock.ts';

const SITES = ['idc-a', 'idc-b', 'witness'];
const LAYOUTS = ['ab', 'ba', 'aab', 'aab', 'bba', 'abb', 'aabb', 'aa'];
const COOLDOWN_MS = 16_000;
const WATCHED_MS = 15_000;
const WRITE_EVERY_MS = 200;
/** An estimate may be off by this much, and by half of itself. */
const OFF_BY_MS = 1_200;

const pick = <Item>(random: SeededRandom, items: readonly Item[]): Item =>
  must(items[random.integer(0, items.length)], 'something to pick');

function lifeOf(seed: number, random: SeededRandom): Life {
  const plan = drawFailoverPlan(seed);
  const groups = ['orders', 'invoices'].map(
    (name): GroupPlan => ({
      name,
      servers: [...pick(random, LAYOUTS)].map((idc, at) => ({ id: `${name}-${at + 1}`, site: `idc-${idc}` })),
      policy: pick(random, ['async', 'any-one', 'majority', 'cross-idc', 'cross-idc', 'all'] as const),
      onShortage: pick(random, ['block', 'degrade'] as const),
      timeFenceSeconds: 3,
      detectionMs: pick(random, [1_000, 1_000, 2_000]),
      cooldownMs: COOLDOWN_MS,
      persistence: 'none',
      beginning: 'running',
    }),
  );
  const isPossible = ({ policy, servers }: GroupPlan) =>
    policy !== 'cross-idc' || servers.some(({ site }) => site !== servers[0]?.site);
  const brokers = { lateShare: 0, transferMs: 1, loadMs: 1, producers: 1, naiveWriters: 0, thinkMs: 200 };
  return new Life({
    ...plan,
    faults: [],
    weather: { loss: 0, duplication: 0, delayMs: 2, longDelayShare: 0, longDelayMs: 0 },
    brokers: {
      ...plan.brokers,
      ...brokers,
      groups: groups.map((group) => (isPossible(group) ? group : { ...group, policy: 'any-one' })),
      witnessReaches: random.next() < 0.6,
    },
  });
}

const placesAt = ({ world }: Life, site: string) => [
  siteName(site),
  ...world.standings.filter((one) => one.site === site).map(({ node }) => node),
];

function cut(life: Life, one: string, other: string): void {
  life.world.network.cut(placesAt(life, one), placesAt(life, other));
  life.world.network.cut(placesAt(life, other), placesAt(life, one));
}

type Failure = { readonly asked: Asked; readonly make: () => void };

function drawFailure(life: Life, random: SeededRandom): Failure {
  const { world, tier } = life;
  const servers = tier.groups
    .flatMap(({ byReplica }) => [...byReplica])
    .filter(([, { process }]) => process !== null);
  const isMaster = ([, { process }]: (typeof servers)[number]): boolean => process?.link.master === null;
  const [id, server] = pick(random, [...servers, ...servers.filter(isMaster), ...servers.filter(isMaster)]);
  const node = pick(
    random,
    world.nodes.filter(({ isRunning }) => isRunning),
  );
  const site = pick(random, ['idc-a', 'idc-a', 'idc-b', ...SITES]);
  const others = SITES.filter((other) => other !== site);
  const peer = pick(random, [...others, ...others.filter((other) => other !== 'witness')]);
  const loseSite = (): void => {
    for (const other of others) cut(life, site, other);
    for (const one of world.nodes) if (one.site === site && one.isRunning) one.crash(0);
    for (const one of tier.servers.values()) if (one.place === site) one.kill();
  };
  const siteLost: Failure = { asked: { failure: 'lost', target: site }, make: loseSite };
  return pick<Failure>(random, [
    { asked: { failure: 'lost', target: id }, make: () => server.kill() },
    { asked: { failure: 'frozen', target: id }, make: () => server.stop() },
    { asked: { failure: 'lost', target: node.name }, make: () => node.crash(0) },
    { asked: { failure: 'linkCut', target: site, peer }, make: () => cut(life, site, peer) },
    siteLost,
    siteLost,
  ]);
}

/** Returns what is amiss before the question is asked. */
async function makeTrouble(life: Life, random: SeededRandom): Promise<string> {
  const { world, tier } = life;
  const group = pick(random, tier.groups);
  const [id, server] = pick(random, [...group.byReplica]);
  const node = pick(random, world.nodes);
  const scope = pick(random, [
    { kind: 'group', group: group.key },
    ...SITES.slice(0, 2).map((site) => ({ kind: 'idc', site: siteName(site) }) as const),
  ] as const);
  const stop = { scope, by: 'operator', reason: '', sinceWallMs: WALL_ORIGIN_MS, untilWallMs: null };
  const [name, make] = pick<readonly [string, () => void]>(random, [
    ['nothing', () => undefined],
    ['nothing', () => undefined],
    [`${id} is down`, () => server.kill()],
    [`${node.name} is down`, () => node.crash(0)],
    [
      `a stop of ${JSON.stringify(scope)}`,
      () => life.insist({ type: 'propose', command: { type: 'automatic.stop', stop } }, () => undefined),
    ],
  ]);
  make();
  await world.run(name === 'nothing' ? 2_000 : 7_000);
  return name;
}

/** When writes to the group were acknowledged, and by whom. The writer stands beside whoever the newest state names. */
function writeTo(
  life: Life,
  { key, byReplica }: TierGroup,
): { readonly atMs: number; readonly by: string }[] {
  const { world, tier } = life;
  const acknowledged: { atMs: number; by: string }[] = [];
  const write = (): void => {
    world.at(WRITE_EVERY_MS, write);
    const states = world.nodes.filter(({ isRunning }) => isRunning).map((node) => node.loop().state());
    const [newest] = states.sort((one, other) => other.appliedIndex - one.appliedIndex);
    const terms = newest === undefined ? null : termsFrom(newest, key, 0);
    const [by, server] = [...byReplica].find(([, { address }]) => address === terms?.address) ?? [];
    if (terms === null || by === undefined || server === undefined) return;
    const commands = [
      ['AUTH', `w-${terms.version}`, 'any'],
      ['SET', 'probe', 'x'],
      ['WAIT', String(terms.waitCount), '100'],
    ];
    const client = new ModelClient(tier.ground, server, server.place, 'clients', (refusal) => {
      if (refusal !== null) return;
      client.send(commands, WRITE_EVERY_MS, (answer) => {
        if (answer.ok && answer.value[1] === 'OK' && Number(answer.value[2]) >= terms.waitCount)
          acknowledged.push({ atMs: world.nowMs, by });
        client.close();
      });
    });
  };
  write();
  return acknowledged;
}

type Happened = {
  readonly outcomes: readonly string[];
  readonly master: string | null;
  readonly pauseMs: number;
};

function happened(
  writes: ReturnType<typeof writeTo>,
  before: string | null,
  fromMs: number,
  toMs: number,
): Happened {
  const moments = [fromMs, ...writes.map(({ atMs }) => atMs)];
  const pauseMs = Math.max(0, ...moments.slice(1).map((atMs, at) => atMs - (moments[at] ?? 0)));
  const last = writes.at(-1);
  if (last === undefined || toMs - last.atMs > 2 * WRITE_EVERY_MS)
    return { outcomes: ['blocked', 'staysDown'], master: null, pauseMs };
  if (last.by !== before) return { outcomes: ['failsOver'], master: last.by, pauseMs };
  return {
    outcomes: pauseMs > 2.5 * WRITE_EVERY_MS ? ['goesOn'] : ['unaffected', 'goesOn'],
    master: last.by,
    pauseMs,
  };
}

function judge(row: ForecastRow, seen: Happened, degraded: boolean, story: string): void {
  const { view: _, ...foreseen } = row;
  const said = `${story}\nforeseen: ${JSON.stringify(foreseen, (key, value) => (key === 'report' ? undefined : value))}\nhappened: ${JSON.stringify(seen)}`;
  const outcomes = [row.outcome, ...(row.race?.otherOutcomes ?? [])];
  assert.ok(
    outcomes.some((outcome) => seen.outcomes.includes(outcome)),
    said,
  );
  if (seen.master === null) return;
  assert.ok(
    [row.nextMaster, ...row.otherCandidates].some((one) => one?.id === seen.master),
    said,
  );
  if (row.pauseMs === null) return;
  assert.equal(row.degraded, degraded, said);
  assert.ok(Math.abs(seen.pauseMs - row.pauseMs) <= OFF_BY_MS + row.pauseMs / 2, said);
}

async function trySeed(seed: number): Promise<readonly ForecastRow[]> {
  const random = seededRandom(seed * 7_919 + 1);
  const life = lifeOf(seed, random);
  const { world, tier } = life;
  await life.adoptAll();
  await world.run(5_000);
  const trouble = await makeTrouble(life, random);
  const { asked, make } = drawFailure(life, random);
  const node = pick(
    random,
    world.nodes.filter(({ isRunning }) => isRunning),
  );
  const forecast = askLoop(node.loop(), node.clock.now(), asked);
  const before = tier.groups.map(({ key }) => life.committed.of(key)?.now.master ?? null);
  const fromMs = world.nowMs;
  make();
  const writes = tier.groups.map((group) => writeTo(life, group));
  await world.run(WATCHED_MS);
  const story = `seed ${seed}: ${trouble}; the witness reaches servers: ${tier.plan.witnessReaches}; ${forecast.verdict} ${forecast.tier.detail}`;
  const leader = world.nodes.find((one) => one.isRunning && one.leads)?.name ?? null;
  assert.ok(
    leader === null ? !forecast.tier.keepsMajority : forecast.tier.nextLeaders.includes(leader),
    `${story} But ${leader} leads.`,
  );
  for (const [at, group] of tier.groups.entries()) {
    const row = must(
      forecast.rows.find(({ view }) => namesOf(view).key === group.key),
      'a row',
    );
    const seen = happened(writes[at] ?? [], before[at] ?? null, fromMs, world.nowMs);
    const degraded = life.committed.of(group.key)?.now.syncSets.at(-1)?.degraded === true;
    judge(row, seen, degraded, `${story}\n${JSON.stringify(group.plan)}\n${life.describe(group)}`);
  }
  return forecast.rows;
}

const [first = 1, seeds = cases(16, 2)] = process.env['WHAT_IF_SEEDS']?.split('+').map(Number) ?? [];

test(`forecasts come true in ${seeds} simulated tiers`, async (t) => {
  const causes = new Map<string, number>();
  const wrong: string[] = [];
  for (let seed = first; seed < first + seeds; seed += 1) {
    const rows = await trySeed(seed).catch((error: unknown) => {
      wrong.push(`seed ${seed}: ${String(error)}`);
      return [];
    });
    for (const { outcome, cause } of rows)
      causes.set(`${outcome} ${cause}`, (causes.get(`${outcome} ${cause}`) ?? 0) + 1);
  }
  t.diagnostic(
    [...causes]
      .sort()
      .map(([cause, count]) => `${cause}: ${count}`)
      .join(', '),
  );
  assert.equal(wrong.length, 0, wrong.join('\n\n'));
});
