/**
 * The latency and the rate of acknowledged writes under each write policy, for a writer in the master's IDC. The peer is
 * ioredis under Sentinel, with the WAIT count that puts a write on as many slaves.
 */
import { z } from 'zod';
import { WRITE_POLICIES } from '../../src/contract/choices.ts';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import { DISTANCE_NEEDS, type LayoutName, ROUND_TRIPS_MS } from './distance/layouts.ts';
import { type RedisSites, startRedisSites, THREE_SERVERS } from './distance/redis-sites.ts';
import { type Forked, forkBeside } from './processes/forked.ts';
import { median, rounded, sum } from './samples.ts';
import { tableOf } from './table.ts';

type Policy = (typeof WRITE_POLICIES)[number];

/** The goals under `cross-idc`. That for round trips holds in the far layout, where processor time hardly counts. */
const GOALS = { someRatio: 0.95, someRoundTrips: 1.2, manyRatio: 3 } as const;
/** What each policy asks of a master with one slave in its own IDC and one in the other. */
const WAIT_COUNTS: Readonly<Record<Policy, number>> = {
  async: 0,
  'any-one': 1,
  majority: 1,
  'cross-idc': 2,
  all: 2,
};
const SYSTEMS = ['pollux', 'Sentinel'] as const;
const SIZES = {
  full: { rounds: 3, callers: { one: 1, some: 64, many: 1_000 }, warmupMs: 1_000, durationMs: 2_000 },
  tiny: { rounds: 1, callers: { one: 1, some: 4, many: 16 }, warmupMs: 50, durationMs: 150 },
} as const satisfies Record<Size, unknown>;

type Load = keyof (typeof SIZES)[Size]['callers'];

const timedSchema = z.object({
  perSecond: z.number(),
  medianMs: z.number(),
  p99Ms: z.number(),
  failed: z.int(),
});

type Side = { readonly name: string; readonly redis: RedisSites; readonly writer: Forked };
type Timed = z.infer<typeof timedSchema> & { readonly proxyCores: number };
type Round = Timed & { readonly policy: Policy; readonly load: Load; readonly system: string };
type Row = ReturnType<typeof rowOf>;

const policiesOf = ({ parts }: Selection): readonly Policy[] =>
  WRITE_POLICIES.filter((policy) => parts.includes(policy));

const loadsOf = (policy: Policy): readonly Load[] =>
  policy === 'cross-idc' ? ['one', 'some', 'many'] : ['one', 'some'];

const groupOf = (policy: Policy): string => `orders-${policy}`;

async function timeWrites({ redis, writer }: Side, policy: Policy, load: Load, size: Size): Promise<Timed> {
  const { system, proxies } = redis;
  const { callers, warmupMs, durationMs } = SIZES[size];
  const target = groupOf(policy);
  // A degraded group would acknowledge writes without its far slave.
  await system.whole();
  const usual = system.through('idc-a');
  const through = usual.kind === 'pollux' ? usual : { ...usual, waitCount: WAIT_COUNTS[policy] };
  const startedMs = performance.now();
  const proxyBeforeMs = proxies.processorMs();
  const timed = await writer.ask(
    { through, target, callers: callers[load], poolSize: callers.some, warmupMs, durationMs },
    timedSchema,
    WAIT_LIMIT_MS,
  );
  const proxyCores = (proxies.processorMs() - proxyBeforeMs) / (performance.now() - startedMs);
  const { site } = await system.masterOf(target);
  if (site !== 'idc-a') throw new Error(`the master of ${target} has moved to ${site}, away from the writer`);
  return { ...timed, proxyCores };
}

async function measureRounds(
  size: Size,
  progress: Progress,
  selection: Selection,
  defer: Defer,
): Promise<Round[]> {
  const groups = policiesOf(selection).map((policy) => ({
    name: groupOf(policy),
    sites: THREE_SERVERS,
    policy,
  }));
  const sides: Side[] = [];
  for (const name of SYSTEMS) {
    const redis = await startRedisSites(name, { size, layout: selection.layout, groups }, defer);
    const writer = forkBeside('timed-writes', redis.clients['idc-a'].command);
    defer(writer.end);
    sides.push({ name, redis, writer });
  }
  const results: Round[] = [];
  for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
    for (const policy of policiesOf(selection))
      for (const load of loadsOf(policy))
        for (const side of round % 2 === 1 ? sides : sides.toReversed()) {
          const timed = await timeWrites(side, policy, load, size);
          results.push({ policy, load, system: side.name, ...timed });
          progress(
            `round ${round}, ${policy}, ${side.name}, ${SIZES[size].callers[load]} at once: ${timed.medianMs.toFixed(2)} ms, ${Math.round(timed.perSecond)} writes a second`,
          );
        }
  return results;
}

function rowOf(
  all: readonly Round[],
  { policy, load, system }: Pick<Round, 'policy' | 'load' | 'system'>,
  size: Size,
  layout: LayoutName,
) {
  const rounds = all.filter(
    (round) => round.policy === policy && round.load === load && round.system === system,
  );
  const medianMs = median(rounds.map((round) => round.medianMs));
  const roundTripMs = ROUND_TRIPS_MS[layout].betweenIdcs;
  return {
    policy,
    callers: SIZES[size].callers[load],
    client: system === 'pollux' ? 'SDK' : 'ioredis',
    perSecond: median(rounds.map(({ perSecond }) => perSecond)),
    worstPerSecond: Math.min(...rounds.map(({ perSecond }) => perSecond)),
    medianMs,
    roundTrips: roundTripMs === 0 ? Number.NaN : medianMs / roundTripMs,
    p99Ms: median(rounds.map(({ p99Ms }) => p99Ms)),
    proxyCores: median(rounds.map(({ proxyCores }) => proxyCores)),
    failed: sum(rounds.map(({ failed }) => failed)),
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const { layout } = selection;
  const { callers } = SIZES[size];
  const rounds = await closing((defer) => measureRounds(size, progress, selection, defer));
  const rows = policiesOf(selection).flatMap((policy) =>
    loadsOf(policy).flatMap((load) =>
      SYSTEMS.map((system) => rowOf(rounds, { policy, load, system }, size, layout)),
    ),
  );
  const crossIdc = (load: Load, system: (typeof SYSTEMS)[number]): Row =>
    rowOf(rounds, { policy: 'cross-idc', load, system }, size, layout);
  const { perSecond: figure, roundTrips } = crossIdc('some', 'pollux');
  const peer = crossIdc('some', 'Sentinel').perSecond;
  const manyRatio = crossIdc('many', 'pollux').perSecond / crossIdc('many', 'Sentinel').perSecond;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'writes/s',
    met:
      figure / peer >= GOALS.someRatio &&
      (layout !== 'far' || roundTrips <= GOALS.someRoundTrips) &&
      manyRatio >= GOALS.manyRatio &&
      rows.every(({ failed }) => failed === 0),
    goal:
      `under cross-idc ${callers.some} callers reach ${GOALS.someRatio} of the peer's rate, in the far layout within ${GOALS.someRoundTrips} round trips; ` +
      `${callers.many} callers reach ${GOALS.manyRatio} times its rate; every write is acknowledged`,
    comparedWith: `ioredis with the same WAIT count, and a pool of ${callers.some} connections`,
    details: { rows, manyRatio },
    table: `${tableOf(rows)}\nratio with ${callers.many} callers: ${rounded(manyRatio)}`,
  };
}

export const policies: Benchmark = {
  summary: 'latency and rate of acknowledged Redis writes under each policy, against ioredis with WAIT',
  needs: DISTANCE_NEEDS,
  parts: WRITE_POLICIES,
  options: ['layout', 'rounds'],
  measure,
};
