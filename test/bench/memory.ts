/**
 * Memory of a node that holds 10,000 topics and 1,000 broker groups, against the same node before it held them. The
 * commands are written into the logs of three real node processes while these are down, as if they had been committed;
 * the nodes start, replay them, and the largest of the three counts, once it has settled.
 */
import { z } from 'zod';
import { commitOffline, largeTier, REPLICAS_PER_GROUP } from '../support/large-tier.ts';
import { startTier, type Tier, type TierNode } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { rounded } from './samples.ts';

const GOAL_MB = 200;
const MEGABYTE = 1024 * 1024;
const SIZES = {
  full: { groups: 1_000, topics: 10_000, settleMs: 15_000 },
  tiny: { groups: 4, topics: 8, settleMs: 100 },
} as const satisfies Record<Size, unknown>;

type Memory = { readonly residentMb: number; readonly heapMb: number };

const metricsPage = z.string();

function metric(page: string, name: string): number {
  const value = new RegExp(`^${name} (\\S+)$`, 'm').exec(page)?.[1];
  if (value === undefined) throw new Error(`/metrics does not show ${name}`);
  return Number(value);
}

async function memoryOf(tier: Tier, node: TierNode): Promise<Memory> {
  const page = metricsPage.parse((await tier.call('GET', '/metrics', undefined, node)).body);
  return {
    residentMb: metric(page, 'process_resident_memory_bytes') / MEGABYTE,
    heapMb: metric(page, 'nodejs_heap_size_used_bytes') / MEGABYTE,
  };
}

const memories = (tier: Tier): Promise<readonly Memory[]> =>
  Promise.all(tier.nodes.map((node) => memoryOf(tier, node)));

const largest = (all: readonly Memory[]): Memory => ({
  residentMb: Math.max(...all.map(({ residentMb }) => residentMb)),
  heapMb: Math.max(...all.map(({ heapMb }) => heapMb)),
});

const pause = (durationMs: number): Promise<void> =>
  new Promise((done) => {
    setTimeout(done, durationMs);
  });

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const { groups, topics, settleMs } = SIZES[size];
  const commands = largeTier(groups, topics);
  const tier = await startTier({ logLevel: 'warn', timing: 'default' });
  try {
    await pause(settleMs);
    const empty = largest(await memories(tier));
    progress(`empty: ${rounded(empty.residentMb)} MB`);
    await commitOffline(tier, commands);
    progress(`every node has applied ${commands.length} commands`);
    const replayed = largest(await memories(tier));
    progress(`right after the replay: ${rounded(replayed.residentMb)} MB`);
    await pause(settleMs);
    const settled = await memories(tier);
    const { residentMb, heapMb } = largest(settled);
    return {
      figure: residentMb,
      peer: empty.residentMb,
      ratio: residentMb / empty.residentMb,
      unit: 'MB resident',
      met: residentMb < GOAL_MB,
      goal: `under ${GOAL_MB} MB`,
      comparedWith: 'the same node before it held anything',
      details: {
        groups,
        topics,
        replicas: groups * REPLICAS_PER_GROUP,
        heapMb: rounded(heapMb),
        emptyHeapMb: rounded(empty.heapMb),
        residentMbPerNode: settled.map((each) => rounded(each.residentMb)),
        rightAfterReplayMb: rounded(replayed.residentMb),
      },
    };
  } finally {
    await tier.close();
  }
}

export const memory: Benchmark = {
  summary: 'memory of a node with 10,000 topics and 1,000 broker groups',
  measure,
};
