/**
 * What sampling, judging and inspection cost the nodes, with many consumer groups on real Redis servers. The worker
 * cannot be switched off, so the figures are the processor time of all threads but the main one, and all memory that
 * a node has gained since it had no state. The main thread's time is shown too, because it hands the worker its tasks.
 */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import pLimit from 'p-limit';
import { streamKey } from '../../src/core/streams/keys.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, TWO_GROUPS, taken } from '../support/ground.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { mainThreadTimeMs, processorTimeMs } from './processes/processor-time.ts';
import { residentBytes } from './processes/resident-memory.ts';
import { rounded } from './samples.ts';

/** A worker that gets too little processor time samples less often, so a low figure counts only with fresh samples. */
const GOAL = { percent: 10, megabytes: 100, sampleAgeMs: 20_000 } as const;
const QUEUES_PER_MASTER = 5;
const GROUPS_PER_APPLICATION = 10;
/** Each second, one topic in so many gets a message in every queue. */
const WRITTEN_EVERY = 10;
/** One consumer group in so many reads nothing. */
const LAGGING_EVERY = 20;
const APPLIED_AT_ONCE = 10;
const SIZES = {
  full: { groups: 1_000, warmMs: 45_000, windowMs: 60_000 },
  tiny: { groups: 10, warmMs: 0, windowMs: 6_000 },
} as const satisfies Record<Size, unknown>;

/** KEYS: a topic's queues. ARGV: the consumer group, the number of messages, and whether the group reads them. */
const TRAFFIC = `
for _, key in ipairs(KEYS) do
  if redis.call('EXISTS', key) == 0 then redis.call('XGROUP', 'CREATE', key, ARGV[1], '0', 'MKSTREAM') end
  for n = 1, ARGV[2] + 0 do redis.call('XADD', key, '*', 'id', n, 'born', 1, 'body', string.rep('x', 100)) end
  if ARGV[3] == 'true' then redis.call('XREADGROUP', 'GROUP', ARGV[1], 'reader', 'NOACK', 'STREAMS', key, '>') end
end`;

const range = (length: number): number[] => [...Array(length).keys()];

async function declare({ admin, groups: masters }: Ground, groups: number): Promise<void> {
  const queues = Object.fromEntries(masters.map(({ name }) => [name, QUEUES_PER_MASTER]));
  await pLimit(APPLIED_AT_ONCE).map(range(groups / GROUPS_PER_APPLICATION), (number) => {
    const own = range(GROUPS_PER_APPLICATION).map((at) => number * GROUPS_PER_APPLICATION + at);
    const application = {
      name: `application-${number}`,
      owner: `team-${number}`,
      contact: 'nobody',
      class: 'S2' as const,
      topics: own.map((n) => ({ name: `topic-${n}`, queues })),
      consumerGroups: own.map((n) => ({ name: `group-${n}`, topics: [`topic-${n}`] })),
    };
    return eventually(`${application.name} is applied`, async () => {
      const { changes } = taken(await admin.call('applicationApply', { body: { application } }), 'apply');
      assert.deepEqual(
        changes.filter(({ outcome }) => outcome === 'failed'),
        [],
      );
    });
  });
}

/** Writes to every queue, and goes on with light traffic until `signal` is aborted. */
async function runTraffic(ground: Ground, groups: number, signal: AbortSignal): Promise<void> {
  const masters = ground.groups.flatMap(({ servers }) => servers[0]?.redis.client() ?? []);
  for (let second = 0; !signal.aborted; second += 1) {
    const due = range(groups).filter((n) => second === 0 || (n + second) % WRITTEN_EVERY === 0);
    const writes = due.flatMap((n) => {
      const keys = range(QUEUES_PER_MASTER).map((queue) => streamKey('default', `topic-${n}`, queue));
      const reads = n % LAGGING_EVERY !== 0;
      return masters.map((master) =>
        master.eval(TRAFFIC, keys.length, ...keys, `group-${n}`, reads ? 1 : 50, String(reads)),
      );
    });
    await Promise.all([...writes, pause(1_000)]);
  }
}

/** In percent of a core, for each process: all its threads, and its main thread. */
async function loadOver(pids: readonly number[], windowMs: number) {
  const read = () => pids.map((pid) => ({ all: processorTimeMs(pid), main: mainThreadTimeMs(pid) }));
  const before = read();
  await pause(windowMs);
  return read().map(({ all, main }, at) => ({
    all: (100 * (all - (before[at]?.all ?? 0))) / windowMs,
    main: (100 * (main - (before[at]?.main ?? 0))) / windowMs,
  }));
}

const worstFlow = async ({ admin }: Ground) =>
  taken(await admin.call('flowList', { query: { limit: '1' } }), 'flows');

const sampledFlows = (ground: Ground, groups: number): Promise<boolean> =>
  eventually('every flow is sampled', async () => {
    await pause(1_000);
    const { flows, leftOff, problems } = await worstFlow(ground);
    return leftOff + 1 === groups && problems.length === 0 && (flows[0]?.backlog ?? 0) > 0;
  });

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const { groups, warmMs, windowMs } = SIZES[size];
  let emptyBytes: readonly number[] = [];
  const ground = await prepareGround({
    layout: TWO_GROUPS,
    tier: { timing: 'default' },
    detectionMs: 30_000,
    progress,
    onTier: ({ nodes }) => {
      emptyBytes = nodes.map((node) => residentBytes(node.pid()));
    },
  });
  const end = new AbortController();
  try {
    await declare(ground, groups);
    progress(`applications own ${groups} topics and consumer groups`);
    const traffic = runTraffic(ground, groups, end.signal);
    await Promise.race([traffic, sampledFlows(ground, groups)]);
    progress(`all flows are sampled; ${warmMs / 1_000} s to warm up, and ${windowMs / 1_000} s to measure`);
    await pause(warmMs);
    const { nodes } = ground.tier;
    const pids = nodes.map((node) => node.pid());
    const load = await loadOver(pids, windowMs);
    const addedMegabytes = pids.map((pid, at) => rounded((residentBytes(pid) - (emptyBytes[at] ?? 0)) / 1e6));
    const sampleAgeMs = (await worstFlow(ground)).flows[0]?.sampledMsAgo ?? Number.POSITIVE_INFINITY;
    end.abort();
    await traffic;
    const figure = Math.max(...load.map(({ all, main }) => all - main));
    const peer = Math.max(...load.map(({ all }) => all));
    return {
      figure: rounded(figure),
      peer: rounded(peer),
      ratio: rounded(figure / peer),
      unit: '% of a core at the busiest node',
      met:
        figure < GOAL.percent &&
        Math.max(...addedMegabytes) < GOAL.megabytes &&
        sampleAgeMs < GOAL.sampleAgeMs,
      goal: `at each node, the threads beside the main one take less than ${GOAL.percent} % of a core, and memory grows by less than ${GOAL.megabytes} MB, with samples younger than ${GOAL.sampleAgeMs / 1_000} s`,
      comparedWith: 'all threads, with the main one that keeps consensus and trims Streams',
      details: {
        groups,
        queues: groups * QUEUES_PER_MASTER * ground.groups.length,
        sampleAgeMs,
        nodes: nodes.map(({ name }) => name),
        leader: (await ground.tier.leader()).name,
        otherThreadsPercent: load.map(({ all, main }) => rounded(all - main)),
        mainThreadPercent: load.map(({ main }) => rounded(main)),
        addedMegabytes,
      },
    };
  } finally {
    end.abort();
    await ground.close();
  }
}

export const governance: Benchmark = {
  summary:
    'processor time and memory that governance takes at a node, for 1,000 consumer groups with 10,000 Streams',
  measure,
};
