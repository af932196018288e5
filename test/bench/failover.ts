/**
 * How long a Redis writer is stalled when its master is killed, falls silent, is moved, or is cut off with its IDC, and how many
 * acknowledged writes are lost. pollux and Sentinel have servers of their own in the same layout, and take turns.
 */
import { setTimeout as pause } from 'node:timers/promises';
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
import { NeverWroteAgain, startWriter, type Writer, writesAgain } from './writing/round.ts';
import { type PlacedServer, readBack } from './writing/system.ts';

const GOALS = {
  killed: { ratio: 0.15 },
  silent: { ratio: 0.25 },
  planned: { ratio: 0.75 },
  idc: { longestMs: 2_000 },
} as const;
const GROUP = 'orders';
const SIZES = {
  full: { rounds: 6, peers: ['Sentinel', 'Sentinel, WAIT 1'], load: { lanesPerTarget: 8, pauseMs: 5 } },
  tiny: { rounds: 1, peers: ['Sentinel'], load: { lanesPerTarget: 1, pauseMs: 50 } },
} as const satisfies Record<Size, unknown>;
const TRAFFIC_BEFORE_MS = 1_500;
/** The shortest time for which an IDC stays cut off. It is longer than the time fence of the old master. */
const IDC_CUT_MS = 6_000;
/** Sentinel repeats a failover whose vote was split after 20 s, and this leaves time for that second attempt. */
const RESUME_WITHIN_MS = 30_000;

type Fault = {
  readonly name: string;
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
  { name: 'planned', successorIn: 'idc-a', writersIn: ['idc-a'], strike: ({ system }) => system.move(GROUP) },
  {
    name: 'planned-across',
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

/** A writer that stays stalled is a result, for example with WAIT 1 at a master that has no slave left. */
async function resumes(writer: Writer): Promise<boolean> {
  try {
    await writesAgain(writer, RESUME_WITHIN_MS);
    return true;
  } catch (error) {
    if (error instanceof NeverWroteAgain) return false;
    throw error;
  }
}

async function measureGap(redis: RedisSites, fault: Fault, size: Size, defer: Defer): Promise<Gap> {
  const { system, sites, clients } = redis;
  const writerIn = async (idc: Idc): Promise<Writer> => {
    const writer = await startWriter(system, idc, SIZES[size].load, clients[idc].command);
    defer(writer.end);
    return writer;
  };
  const [timedIdc, ...otherIdcs] = fault.writersIn;
  const timed = await writerIn(timedIdc);
  const others = await Promise.all(otherIdcs.map(writerIn));
  const master = await system.masterOf(GROUP);
  const leaderSite = await leaderSiteOf(redis);
  await pause(TRAFFIC_BEFORE_MS);
  await timed.mark();
  await fault.strike(redis, master);
  const hasResumed = await resumes(timed);
  const { gapsMs } = await timed.gaps();
  const acknowledged = (await Promise.all([timed, ...others].map((writer) => writer.stop()))).flat();
  await sites.heal();
  if (!master.redis.isRunning()) await master.redis.start();
  await system.whole();
  const kept = await readBack(system);
  return {
    leaderSite,
    gapMs: Math.max(...gapsMs),
    hasResumed,
    acknowledged: acknowledged.length,
    lost: acknowledged.filter((id) => !kept.has(id)).length,
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const names: readonly SystemName[] = selection.alone ? ['pollux'] : ['pollux', ...SIZES[size].peers];
  const plan = { size, layout: selection.layout, groups: [{ name: GROUP, sites: THREE_SERVERS }] };
  const faults = FAULTS.filter(({ name }) => selection.parts.includes(name));
  const results: GapRound[] = [];
  await closing(async (defer) => {
    const systems = new Map<SystemName, RedisSites>();
    for (const name of names) systems.set(name, await startRedisSites(name, plan, defer));
    for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
      for (const fault of faults) {
        // Arranging is mostly a wait for Sentinel's timers, so all systems do it at once.
        await Promise.all(
          [...systems.values()].map(async (redis) => {
            await arrange(redis, leaderSiteOfRound(round));
            await redis.system.prefer(GROUP, fault.successorIn);
          }),
        );
        for (const [system, redis] of systems) {
          const gap = await closing((deferInRound) => measureGap(redis, fault, size, deferInRound));
          const result = { fault: fault.name, system, ...gap };
          results.push(result);
          progress(`round ${round}, ${describeRound(result)}`);
        }
      }
  });
  return outcomeOfGaps(results, GOALS, `${SENTINELS}, the quicker of with and without WAIT 1`);
}

export const failover: Benchmark = {
  summary: 'a Redis master is killed, falls silent, is moved, or is lost with its IDC, against Sentinel',
  needs: DISTANCE_NEEDS,
  parts: FAULTS.map(({ name }) => name),
  options: ['layout', 'rounds', 'alone'],
  measure,
};
