/** A tier whose state is at its budget: a node restarts, snapshots are taken, and one is sent to an empty node. */
import { readFileSync } from 'node:fs';
import { must } from '../../src/core/primitives/assert.ts';
import type { TierNode } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import {
  countElections,
  peakBytes,
  rejoinEmpty,
  restart,
  startFullTier,
  takeSnapshots,
  whenReady,
} from './full-tier.ts';
import type { LoopTimes } from './processes/loop-watch.ts';
import { median } from './samples.ts';

const GOAL_MS = 20;
const MEGABYTE = 1024 * 1024;
const GOAL_MEGABYTES = 1_000;
const SIZES = {
  full: { fraction: 1, electionTimeoutMs: 500 },
  tiny: { fraction: 0.01, electionTimeoutMs: 1_500 },
} as const satisfies Record<Size, unknown>;
const loopWatch = new URL('./processes/loop-watch.js', import.meta.url).href;

function slicesMs(node: TierNode): readonly number[] {
  const times = JSON.parse(readFileSync(`${node.configFile}.loop-times`, 'utf8')) as LoopTimes;
  return Object.entries(times).flatMap(([tookMs, count]) => Array<number>(count).fill(Number(tookMs)));
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  progress('filling the state, and starting three nodes on it');
  const { tier, snapshotBytes, inOneTurnMs } = await startFullTier(SIZES[size], {
    processOptions: () => ['--import', loopWatch],
  });
  const timed = async (what: string, work: Promise<void>): Promise<number> => {
    const startedMs = performance.now();
    progress(what);
    await work;
    return Math.round(performance.now() - startedMs);
  };
  try {
    const leader = await whenReady(tier, tier.nodes[0]);
    const follower = must(
      tier.nodes.find((node) => node !== leader),
      'a tier has followers',
    );
    const electionsBefore = countElections(tier);
    const restartMs = await timed('a follower restarts', restart(tier, follower));
    // Three nodes that write at once would wait for each other on two cores.
    await follower.kill();
    const snapshotMs = await timed('the other two take a snapshot', takeSnapshots(tier, leader));
    const rejoinMs = await timed('the follower comes back empty', rejoinEmpty(tier, follower));
    const elections = countElections(tier) - electionsBefore;
    const peakMegabytes = tier.nodes.map((node) => Math.round(peakBytes(node) / MEGABYTE));
    const slices = tier.nodes.flatMap(slicesMs).sort((one, other) => other - one);
    const figure = slices[0] ?? Number.NaN;
    return {
      figure,
      peer: inOneTurnMs,
      ratio: figure / inOneTurnMs,
      unit: 'ms',
      met: figure <= GOAL_MS && elections === 0 && Math.max(...peakMegabytes) < GOAL_MEGABYTES,
      goal: `no slice over ${GOAL_MS} ms, every node under ${GOAL_MEGABYTES} MB, no election`,
      comparedWith: 'the same snapshot written in one turn',
      details: {
        snapshotBytes,
        slices: slices.length,
        medianSliceMs: median(slices),
        slicesOverGoal: slices.filter((tookMs) => tookMs > GOAL_MS).length,
        peakMegabytes,
        elections,
        restartMs,
        snapshotMs,
        rejoinMs,
      },
    };
  } finally {
    await tier.close();
  }
}

export const state: Benchmark = {
  summary: 'snapshots, restart and memory with the state at its budget',
  measure,
};
