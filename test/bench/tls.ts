/** What TLS and tokens cost: commits, route reads and a failover, each in a secured and in a plain tier that take turns. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { issue } from '../support/certificates.ts';
import { TOPIC } from '../support/ground.ts';
import { UNLIMITED_RATES } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { type CommitNodes, startCommitNodes } from './commit-nodes.ts';
import { committed } from './processes/commit-messages.ts';
import { forkBeside } from './processes/forked.ts';
import { load } from './routes.ts';
import { median, rounded } from './samples.ts';
import { type PolluxSystem, startPolluxSystem } from './writing/pollux-system.ts';
import { round } from './writing/round.ts';
import { REDIS_CONFIG } from './writing/system.ts';

const GOAL_RATIO = 0.8;
/** The medians of two plain tiers differ by about this much. */
const GOAL_FAILOVER_RATIO = 1.1;
const COMMIT_TIMEOUT_MS = 120_000;
const SIZES = {
  full: { rounds: 9, commands: 20_000, trafficMs: 1_000 },
  tiny: { rounds: 1, commands: 640, trafficMs: 200 },
} as const satisfies Record<Size, unknown>;

type Pair<Value> = { readonly secured: Value; readonly plain: Value };
type Compared = Pair<number> & { readonly ratio: number };

/** The first round warms up and is not counted. */
async function inTurns<Tier>(
  tiers: Pair<Tier>,
  size: Size,
  progress: Progress,
  measureOne: (tier: Tier) => Promise<number>,
): Promise<Compared> {
  const figures: Pair<number[]> = { secured: [], plain: [] };
  for (let turn = 0; turn <= SIZES[size].rounds; turn += 1) {
    const order = turn % 2 === 0 ? (['secured', 'plain'] as const) : (['plain', 'secured'] as const);
    for (const which of order) figures[which].push(await measureOne(tiers[which]));
    progress(order.map((which) => `${which} ${Math.round(figures[which].at(-1) ?? 0)}`).join(', '));
  }
  const secured = median(figures.secured.slice(1));
  const plain = median(figures.plain.slice(1));
  return { secured: rounded(secured), plain: rounded(plain), ratio: rounded(secured / plain) };
}

async function compareCommits(size: Size, progress: Progress): Promise<Compared> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-tls-'));
  const started: CommitNodes[] = [];
  const start = async (name: string, certificates: string | null): Promise<CommitNodes> => {
    const tier = await startCommitNodes(join(directory, name), certificates);
    started.push(tier);
    return tier;
  };
  try {
    issue(directory, 'ca');
    issue(directory, 'node', 'ca');
    const tiers = { secured: await start('secured', directory), plain: await start('plain', null) };
    const { commands } = SIZES[size];
    return await inTurns(tiers, size, progress, async (tier) => {
      const leader = await tier.leader();
      const question = { kind: 'commit', inFlight: 64, commands, commandBytes: 200 };
      return (commands * 1_000) / (await leader.ask(question, committed, COMMIT_TIMEOUT_MS)).elapsedMs;
    });
  } finally {
    await Promise.all(started.map((tier) => tier.end()));
    rmSync(directory, { recursive: true, force: true });
  }
}

async function compareRoutes(systems: Pair<PolluxSystem>, size: Size, progress: Progress): Promise<Compared> {
  const generator = forkBeside('load-generator');
  try {
    return await inTurns(systems, size, progress, async ({ tier }) => {
      const leader = await tier.leader();
      const access = tier.caFile && { secured: { ca: readFileSync(tier.caFile, 'utf8'), token: tier.token } };
      const run = await load(generator, { url: leader.httpUrl, pid: leader.pid(), ...access }, size);
      if (run.failed > 0) throw new Error(`${run.failed} route requests failed`);
      return run.requestsPerSecond;
    });
  } finally {
    await generator.end();
  }
}

async function gapAfterKill(system: PolluxSystem, size: Size): Promise<number> {
  const { redis } = await system.masterOf(TOPIC);
  const settings = {
    idc: 'idc-a',
    load: { lanesPerTarget: 8, pauseMs: 2 },
    trafficMs: SIZES[size].trafficMs,
  };
  const { gapsMs, lost } = await round(
    system,
    settings,
    () => redis.kill(),
    () => redis.start(),
  );
  if (lost > 0) throw new Error(`${lost} acknowledged messages were lost`);
  return Math.max(...gapsMs);
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const about =
    (what: string): Progress =>
    (line) =>
      progress(`${what}: ${line}`);
  const commitsPerSecond = await compareCommits(size, about('commits/s'));
  const started: PolluxSystem[] = [];
  const start = async (isSecured: boolean): Promise<PolluxSystem> => {
    const system = await startPolluxSystem({
      groups: [{ name: TOPIC, sites: ['idc-a', 'idc-a', 'idc-b'] }],
      redisConfig: REDIS_CONFIG,
      tier: { isSecured, configuration: UNLIMITED_RATES },
    });
    started.push(system);
    return system;
  };
  try {
    const systems = { secured: await start(true), plain: await start(false) };
    const routesPerSecond = await compareRoutes(systems, size, about('routes/s'));
    const failoverMs = await inTurns(systems, size, about('failover, ms'), (one) => gapAfterKill(one, size));
    return {
      figure: routesPerSecond.secured,
      peer: routesPerSecond.plain,
      ratio: routesPerSecond.ratio,
      unit: 'requests/s',
      met:
        Math.min(commitsPerSecond.ratio, routesPerSecond.ratio) >= GOAL_RATIO &&
        failoverMs.ratio <= GOAL_FAILOVER_RATIO,
      goal: `commits and route reads at least ${GOAL_RATIO} of plain, a failover at most ${GOAL_FAILOVER_RATIO}`,
      comparedWith: 'the same tier in plain text, whose reads need no token',
      details: { rounds: SIZES[size].rounds, commitsPerSecond, routesPerSecond, failoverMs },
    };
  } finally {
    await Promise.all(started.map((system) => system.close()));
  }
}

export const tls: Benchmark = {
  summary: 'commits, route reads and a failover with TLS and tokens, against plain text',
  measure,
};
