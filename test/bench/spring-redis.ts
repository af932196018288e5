/**
 * How long a Spring Boot application with its default Lettuce connection is stalled when its Redis master is killed. That
 * connection does not subscribe to switches: it asks for the master whenever it reconnects, after ever longer pauses.
 */
import { findSpringRedisClassPath, SPRING_REDIS } from '../interop/rocketmq/jars.ts';
import { type Client, found } from '../interop/sentinel/client.ts';
import { ClientProcess } from '../interop/sentinel/client-process.ts';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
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
import { holdsWithin } from './distance/within.ts';
import { nearestFirst } from './writing/system.ts';

const GOALS = { killed: { ratio: 0.5 } } as const;
const GROUP = 'orders';
const ROUNDS = { full: 6, tiny: 1 } as const satisfies Record<Size, number>;
/** So many acknowledged writes show that the application is at work. */
const ENOUGH_WRITES = 50;
/** Longer than Lettuce's default command timeout of a minute. */
const RESUME_WITHIN_MS = 90_000;

async function measureGap(redis: RedisSites, client: Client, key: string, defer: Defer): Promise<Gap> {
  const { system, clients } = redis;
  const sentinels = nearestFirst(system.watchers, 'idc-a').map(({ address }) => address);
  const application = new ClientProcess(client, clients['idc-a'], { master: GROUP, key, sentinels });
  defer(() => application.end());
  const writesSince = (fromMs: number) => () => application.successesSince(fromMs) >= ENOUGH_WRITES;
  if (!(await holdsWithin(WAIT_LIMIT_MS, writesSince(0))))
    throw new Error(`the Spring Boot application does not write: ${application.complaint()}`);
  const master = await system.masterOf(GROUP);
  const leaderSite = await leaderSiteOf(redis);
  const killedAtMs = Date.now();
  await master.redis.kill();
  const hasResumed = await holdsWithin(RESUME_WITHIN_MS, writesSince(Date.now()));
  const gapMs = application.longestGapMs(killedAtMs, Date.now());
  await application.end();
  await master.redis.start();
  await system.whole();
  const reader = (await system.masterOf(GROUP)).redis.client();
  defer(() => reader.disconnect());
  const kept = new Set(await reader.smembers(key));
  const { successes } = application;
  const lost = successes.filter(({ n }) => !kept.has(String(n))).length;
  return { leaderSite, gapMs, hasResumed, acknowledged: successes.length, lost };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const classPath = await findSpringRedisClassPath();
  const client: Client = {
    name: 'Spring Boot',
    options: '',
    find: async () => found(SPRING_REDIS.version),
    // The optimizing compiler of a JVM that has just started would take a core from the failover.
    program: ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classPath, 'bench.SpringWriter'],
  };
  const plan = {
    size,
    layout: selection.layout,
    groups: [{ name: GROUP, sites: THREE_SERVERS }],
    hasTopics: false,
  };
  const results: GapRound[] = [];
  await closing(async (defer) => {
    const systems = new Map<SystemName, RedisSites>();
    for (const name of ['pollux', 'Sentinel'] as const)
      systems.set(name, await startRedisSites(name, plan, defer));
    for (let round = 1; round <= (selection.rounds ?? ROUNDS[size]); round += 1)
      for (const [system, redis] of systems) {
        await arrange(redis, leaderSiteOfRound(round));
        await redis.system.prefer(GROUP, 'idc-a');
        const gap = await closing((deferInRound) =>
          measureGap(redis, client, `round-${round}`, deferInRound),
        );
        const result = { fault: 'killed', system, ...gap };
        results.push(result);
        progress(`round ${round}, ${describeRound(result)}`);
      }
  });
  return outcomeOfGaps(
    results,
    GOALS,
    `the same Spring Boot ${SPRING_REDIS.version} application under ${SENTINELS}`,
  );
}

export const springRedis: Benchmark = {
  summary: "a Redis master is killed under Spring Boot's default Lettuce connection, against Sentinel",
  needs: ['javac', 'mvn', ...DISTANCE_NEEDS],
  options: ['layout', 'rounds'],
  measure,
};
