/**
 * How long a Redis writer is stalled when its master is killed, falls silent, is moved, or is cut off with its IDC, and how many
 * acknowledged writes are lost. pollux and Sentinel have servers of their own in the same layout, and take turns. The same
 * ioredis client writes under both, and under pollux the SDK is measured too.
 */
import { setTimeout as pause } from 'node:timers/promises';
import pLimit, { type LimitFunction } from 'p-limit';
import type { Idc } from '../support/ground.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import { describeRound, type Gap, type GapRound, outcomeOfGaps } from './distance/gaps.ts';
import { DISTANCE_NEEDS } from './distance/layouts.ts';
import { leaderSiteOfRound } from './distance/leader.ts';
import {
  arrange,
  leaderSiteOf,
  type RedisSites,
  SENTINELS,
  type SystemName,
  startRedisSites,
  THREE_SERVERS,
} from './distance/redis-sites.ts';
import { findValkey9 } from './tools.ts';
import { NeverWroteAgain, startWriter, type Writer, writesAgain } from './writing/round.ts';
import {
  emptyQueues,
  nearestFirst,
  type PlacedServer,
  readBack,
  type System,
  type Through,
} from './writing/system.ts';

const GOALS = {
  killed: { ratio: 0.15 },
  silent: { ratio: 0.25 },
  planned: { ratio: 1 },
  idc: { longestMs: 2_000 },
} as const;
const GROUP = 'orders';
const SIZES = {
  full: { rounds: 7, load: { lanesPerTarget: 8, pauseMs: 5 } },
  tiny: { rounds: 1, load: { lanesPerTarget: 1, pauseMs: 50 } },
} as const satisfies Record<Size, unknown>;
const TRAFFIC_BEFORE_MS = 1_500;
/** The shortest time for which an IDC stays cut off. It is longer than the time fence of the old master. */
const IDC_CUT_MS = 6_000;
/** Sentinel repeats a failover whose vote was split after 20 s, and this leaves time for that second attempt. */
const RESUME_WITHIN_MS = 30_000;

type Fault = {
  readonly name: string;
  readonly isPlanned?: true;
  /** The IDC of the preferred successor. */
  readonly successorIn: Idc;
  /** The IDCs with a writer. The gap is that of the first writer, and the writes of all are read back. */
  readonly writersIn: readonly [Idc, ...Idc[]];
  strike(redis: RedisSites, master: PlacedServer): Promise<unknown>;
};

const FAULTS: readonly Fault[] = [
  { name: 'killed', successorIn: 'idc-a', writersIn: ['idc-a'], strike: (_, master) => master.redis.kill() },
  {
    name: 'silent',
    successorIn: 'idc-a',
    writersIn: ['idc-a'],
    strike: ({ sites }, master) => sites.cut(master.id, ['idc-a', 'idc-b', 'witness']),
  },
  {
    name: 'planned',
    isPlanned: true,
    successorIn: 'idc-a',
    writersIn: ['idc-a'],
    strike: ({ system }) => system.move(GROUP),
  },
  {
    name: 'planned-across',
    isPlanned: true,
    successorIn: 'idc-b',
    writersIn: ['idc-a'],
    strike: ({ system }) => system.move(GROUP),
  },
  {
    name: 'idc',
    // Only one slave is left to choose, so the priorities stay as they are between rounds.
    successorIn: 'idc-a',
    writersIn: ['idc-b', 'idc-a'],
    strike: async ({ sites }) => {
      await sites.cut('idc-a', ['idc-b', 'witness']);
      await pause(IDC_CUT_MS);
    },
  },
];

type Client = {
  /** Unset for the system's usual client: the SDK under pollux, and ioredis under Sentinel. */
  readonly name?: string | undefined;
  through(system: System, idc: Idc): Through;
};

const USUAL_CLIENT: Client = { through: (system, idc) => system.through(idc) };
/** The client that writes under Sentinel, with nothing changed but its list of addresses. */
const IOREDIS: Client = {
  name: 'ioredis',
  through: ({ watchers }, idc) => ({
    kind: 'sentinel',
    sentinels: nearestFirst(watchers, idc).map(({ address }) => address),
    waitCount: 0,
  }),
};
const CLIENTS: Readonly<Record<SystemName, readonly Client[]>> = {
  pollux: [USUAL_CLIENT, IOREDIS],
  Sentinel: [USUAL_CLIENT],
  'Valkey, coordinated': [USUAL_CLIENT],
};

type Trial = {
  readonly redis: RedisSites;
  readonly fault: Fault;
  readonly client: Client;
  readonly size: Size;
};

/** A writer that stays stalled is a result, not a failure of the benchmark. */
async function resumes(writer: Writer): Promise<boolean> {
  try {
    await writesAgain(writer, RESUME_WITHIN_MS);
    return true;
  } catch (error) {
    if (error instanceof NeverWroteAgain) return false;
    throw error;
  }
}

/** Strikes under traffic, and returns when the writers have stopped. */
async function timeFault({ redis, fault, client, size }: Trial, master: PlacedServer, defer: Defer) {
  const { system, clients } = redis;
  const writerIn = async (idc: Idc): Promise<Writer> => {
    const destination = { targets: system.targets, through: () => client.through(system, idc) };
    const writer = await startWriter(destination, idc, SIZES[size].load, clients[idc].command);
    defer(writer.end);
    return writer;
  };
  const [timedIdc, ...otherIdcs] = fault.writersIn;
  const timed = await writerIn(timedIdc);
  const others = await Promise.all(otherIdcs.map(writerIn));
  const leaderSite = await leaderSiteOf(redis);
  await pause(TRAFFIC_BEFORE_MS);
  await timed.mark();
  await fault.strike(redis, master);
  const hasResumed = await resumes(timed);
  const { gapsMs } = await timed.gaps();
  const acknowledged = (await Promise.all([timed, ...others].map((writer) => writer.stop()))).flat();
  return { leaderSite, gapMs: Math.max(...gapsMs), hasResumed, acknowledged };
}

/**
 * Only one system at a time has traffic or is read back. Repairs and arrangements are mostly waits for timers, so they
 * overlap the turns of the other system.
 */
async function measureGap(trial: Trial, round: number, inTurn: LimitFunction): Promise<Gap> {
  const { redis, fault } = trial;
  const { system, sites } = redis;
  await arrange(redis, leaderSiteOfRound(round));
  await system.prefer(GROUP, fault.successorIn);
  const master = await system.masterOf(GROUP);
  const { acknowledged, ...gap } = await inTurn(() => closing((defer) => timeFault(trial, master, defer)));
  await sites.heal();
  if (!master.redis.isRunning()) await master.redis.start();
  await system.whole();
  const kept = await inTurn(async () => {
    const ids = await readBack(system);
    await emptyQueues(system);
    return ids;
  });
  const lost = acknowledged.filter((id) => !kept.has(id)).length;
  return { ...gap, acknowledged: acknowledged.length, lost };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const faults = FAULTS.filter(({ name }) => selection.parts.includes(name));
  const moves = faults.filter(({ isPlanned }) => isPlanned);
  const names: SystemName[] = selection.alone ? ['pollux'] : ['pollux', 'Sentinel'];
  const coordinatingValkey = selection.alone || moves.length === 0 ? undefined : findValkey9(progress);
  if (coordinatingValkey !== undefined) names.push('Valkey, coordinated');
  const groups = [{ name: GROUP, sites: THREE_SERVERS }];
  const plan = { size, layout: selection.layout, groups, coordinatingValkey };
  const inTurn = pLimit(1);
  const measureRounds = async (system: SystemName, redis: RedisSites): Promise<GapRound[]> => {
    const results: GapRound[] = [];
    for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
      for (const fault of system === 'Valkey, coordinated' ? moves : faults)
        for (const client of CLIENTS[system]) {
          const gap = await measureGap({ redis, fault, client, size }, round, inTurn);
          const result = { fault: fault.name, system, otherClient: client.name, ...gap };
          results.push(result);
          progress(`round ${round}, ${describeRound(result)}`);
        }
    return results;
  };
  const results = await closing(async (defer) => {
    const systems = new Map<SystemName, RedisSites>();
    for (const name of names) systems.set(name, await startRedisSites(name, plan, defer));
    return Promise.all([...systems].map(([name, redis]) => measureRounds(name, redis)));
  });
  return outcomeOfGaps(results.flat(), GOALS, `ioredis under ${SENTINELS}`);
}

export const failover: Benchmark = {
  summary: 'a Redis master is killed, falls silent, is moved, or is lost with its IDC, against Sentinel',
  needs: DISTANCE_NEEDS,
  parts: FAULTS.map(({ name }) => name),
  options: ['layout', 'rounds', 'alone'],
  measure,
};
