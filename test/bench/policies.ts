/**
 * The latency and the rate of acknowledged writes under each write policy, for a writer in the master's IDC. The peer is
 * ioredis under Sentinel, with the WAIT count that puts a write on as many slaves.
 */
import { z } from 'zod';
import { WRITE_POLICIES } from '../../src/contract/choices.ts';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import { DISTANCE_NEEDS } from './distance/layouts.ts';
import { type RedisSites, startRedisSites, THREE_SERVERS } from './distance/redis-sites.ts';
import { type Forked, forkBeside } from './processes/forked.ts';
import { median, sum } from './samples.ts';
import { tableOf } from './table.ts';

type Policy = (typeof WRITE_POLICIES)[number];

const GOAL_RATE_RATIO = 1;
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
  full: { rounds: 3, callers: 64, warmupMs: 1_000, durationMs: 3_000 },
  tiny: { rounds: 1, callers: 4, warmupMs: 50, durationMs: 150 },
} as const satisfies Record<Size, unknown>;

const timedSchema = z.object({
  perSecond: z.number(),
  medianMs: z.number(),
  p99Ms: z.number(),
  failed: z.int(),
});

type Side = { readonly name: string; readonly redis: RedisSites; readonly writer: Forked };
type Timed = z.infer<typeof timedSchema> & { readonly proxyCores: number };
type Round = {
  readonly policy: Policy;
  readonly system: string;
  readonly single: Timed;
  readonly loaded: Timed;
};

const policiesOf = ({ parts }: Selection): readonly Policy[] =>
  WRITE_POLICIES.filter((policy) => parts.includes(policy));

const groupOf = (policy: Policy): string => `orders-${policy}`;

async function timeWrites(
  { redis, writer }: Side,
  policy: Policy,
  callers: number,
  size: Size,
): Promise<Timed> {
  const { system, proxies } = redis;
  const { warmupMs, durationMs } = SIZES[size];
  const target = groupOf(policy);
  // A degraded group would acknowledge writes without its far slave.
  await system.whole();
  const usual = system.through('idc-a');
  const through = usual.kind === 'pollux' ? usual : { ...usual, waitCount: WAIT_COUNTS[policy] };
  const startedMs = performance.now();
  const proxyBeforeMs = proxies.processorMs();
  const timed = await writer.ask(
    { through, target, callers, warmupMs, durationMs },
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
      for (const side of round % 2 === 1 ? sides : sides.toReversed()) {
        const single = await timeWrites(side, policy, 1, size);
        const loaded = await timeWrites(side, policy, SIZES[size].callers, size);
        results.push({ policy, system: side.name, single, loaded });
        progress(
          `round ${round}, ${policy}, ${side.name}: ${single.medianMs.toFixed(2)} ms, ${Math.round(loaded.perSecond)} writes a second`,
        );
      }
  return results;
}

function rowOf(all: readonly Round[], policy: Policy, system: (typeof SYSTEMS)[number]) {
  const rounds = all.filter((round) => round.policy === policy && round.system === system);
  return {
    policy,
    client: system === 'pollux' ? 'SDK' : 'ioredis',
    singleMs: median(rounds.map(({ single }) => single.medianMs)),
    singleP99Ms: median(rounds.map(({ single }) => single.p99Ms)),
    perSecond: median(rounds.map(({ loaded }) => loaded.perSecond)),
    loadedMs: median(rounds.map(({ loaded }) => loaded.medianMs)),
    loadedP99Ms: median(rounds.map(({ loaded }) => loaded.p99Ms)),
    proxyCores: median(rounds.map(({ loaded }) => loaded.proxyCores)),
    failed: sum(rounds.map(({ single, loaded }) => single.failed + loaded.failed)),
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const rounds = await closing((defer) => measureRounds(size, progress, selection, defer));
  const rows = policiesOf(selection).flatMap((policy) =>
    SYSTEMS.map((system) => rowOf(rounds, policy, system)),
  );
  const figure = rowOf(rounds, 'cross-idc', 'pollux').perSecond;
  const peer = rowOf(rounds, 'cross-idc', 'Sentinel').perSecond;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'writes/s',
    met: figure / peer >= GOAL_RATE_RATIO && rows.every(({ failed }) => failed === 0),
    goal: `under cross-idc at least ${GOAL_RATE_RATIO} of the peer's rate; every write is acknowledged`,
    comparedWith: `ioredis with the same WAIT count, and a connection for each of ${SIZES[size].callers} callers`,
    details: { rows },
    table: tableOf(rows),
  };
}

export const policies: Benchmark = {
  summary: 'latency and rate of acknowledged Redis writes under each policy, against ioredis with WAIT',
  needs: DISTANCE_NEEDS,
  parts: WRITE_POLICIES,
  options: ['layout', 'rounds'],
  measure,
};
