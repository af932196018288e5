/**
 * What it costs to watch healthy groups: the processor time and resident memory of each node, and of one real Sentinel that
 * watches as many masters. The two take turns, and each has servers of its own.
 */
import { setTimeout as pause } from 'node:timers/promises';
import Table from 'cli-table3';
import { eventually } from '../support/eventually.ts';
import { logLinesOf } from '../support/node-output.ts';
import type { TierNode } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { startFarm } from './fleet/farm.ts';
import { declareTopics, startManaged, watchDisturbances } from './fleet/managed.ts';
import { startSentinel } from './fleet/sentinel.ts';
import { type Servers, startRealServers } from './fleet/servers.ts';
import { measureUsage, type Usage, type Windows } from './fleet/usage.ts';

const WRITES_PER_SECOND = 50;
const TOPICS_PER_GROUP = 10;
const SIZES = {
  full: { few: 10, some: 40, more: 100, many: 1_000, seconds: 20, rounds: 3 },
  tiny: { few: 1, some: 2, more: 3, many: 4, seconds: 1, rounds: 1 },
} as const satisfies Record<Size, unknown>;
/** Before the first window the nodes settle for as long as a window lasts, up to this limit. */
const LONGEST_SETTLING_SECONDS = 30;
/** A Sentinel compiles no code and starts no thread, so it needs no more than this. */
const SENTINEL_SETTLING_MS = 1_000;

const PARTS = ['empty', '10', '40', '40-writes', '100', '1000', '1000-topics'] as const;
type Part = (typeof PARTS)[number];
/** The most that the leader may take in a part, in percent of a core. */
const GOAL_PERCENT: Readonly<Partial<Record<Part, number>>> = { empty: 1.5, 40: 4 };

type Load = {
  readonly groups: number;
  readonly servers: 'real' | 'model';
  readonly topics: number;
  /** To each master. */
  readonly writesPerSecond: number;
};

type TierUsage = {
  readonly leader: Usage;
  readonly followers: readonly Usage[];
  readonly serversPercent: number;
  readonly writesPerSecond: number;
  /** Suspicions, changes of a sync set, alerts and elections during the windows. With any, the tier was not at rest. */
  readonly disturbances: number;
};

type Row = {
  readonly part: Part;
  readonly load: Load;
  readonly tier: TierUsage;
  readonly sentinel: Usage | null;
};

function loadsOf(size: Size, modelGroups: number | null): Readonly<Record<Part, Load>> {
  const { few, some, more } = SIZES[size];
  const many = modelGroups ?? SIZES[size].many;
  const idle = { servers: 'real', topics: 0, writesPerSecond: 0 } as const;
  return {
    empty: { ...idle, groups: 0 },
    10: { ...idle, groups: few },
    40: { ...idle, groups: some },
    '40-writes': { ...idle, groups: some, writesPerSecond: WRITES_PER_SECOND },
    100: { ...idle, groups: more },
    1000: { ...idle, servers: 'model', groups: many },
    '1000-topics': { ...idle, servers: 'model', groups: many, topics: many * TOPICS_PER_GROUP },
  };
}

async function withServers<Value>(load: Load, use: (servers: Servers) => Promise<Value>): Promise<Value> {
  const servers = await (load.servers === 'real' ? startRealServers : startFarm)(load.groups);
  return use(servers).finally(servers.close);
}

/** A leader without topics starts its governance worker only after half a minute. A window before that would leave the worker out. */
const workerStarted = (leader: TierNode): Promise<unknown> =>
  eventually(
    `the governance worker of ${leader.name} has started`,
    async () => logLinesOf(leader, /"governance\.started"/).length > 0,
  );

async function measureTier(
  load: Load,
  servers: Servers,
  windows: Windows & { readonly awaitsWorker: boolean },
  progress: Progress,
): Promise<TierUsage> {
  const { tier, admin } = await startManaged(servers.groups, progress);
  try {
    await declareTopics(admin, servers.groups, load.topics);
    const leader = await tier.leader();
    const nodes = [leader, ...tier.nodes.filter((node) => node !== leader)];
    progress(`all groups are whole; the leader is ${leader.name}, pid ${leader.pid()}`);
    let disturbances = watchDisturbances(tier);
    const settle = async (): Promise<void> => {
      if (windows.awaitsWorker && load.groups > 0) await workerStarted(leader);
      await windows.settle();
      disturbances = watchDisturbances(tier);
    };
    const pids = nodes.map((node) => node.pid());
    const { first, others, ...rest } = await measureUsage(
      pids,
      servers,
      load,
      { ...windows, settle },
      progress,
    );
    const lines = [...disturbances().values()].flat();
    if (lines.length > 0) progress(`${lines.length} disturbances, such as ${lines[0]}`);
    return { leader: first, followers: others, ...rest, disturbances: lines.length };
  } finally {
    await tier.close();
  }
}

async function measureSentinel(
  load: Load,
  servers: Servers,
  windows: Windows,
  progress: Progress,
): Promise<Usage> {
  const sentinel = await startSentinel(servers.groups);
  try {
    const pids = [sentinel.pid()];
    progress(`all groups are whole; pid ${pids.join()}`);
    const settle = (): Promise<void> => pause(SENTINEL_SETTLING_MS);
    return (await measureUsage(pids, servers, load, { ...windows, settle }, progress)).first;
  } finally {
    await sentinel.stop();
  }
}

const fixed = (value: number, digits: number): string => (Number.isNaN(value) ? '-' : value.toFixed(digits));
const cellOf = (usage: Usage | null): string =>
  usage === null ? '-' : `${fixed(usage.percent, 2)} % ${fixed(usage.megabytes, 0).padStart(4)} MB`;

function tableOf(rows: readonly Row[]): string {
  const head = [
    'groups',
    'topics',
    'writes/s',
    'leader',
    'follower',
    'follower',
    'Sentinel',
    'goal',
    'disturbed',
  ];
  const table = new Table({
    head,
    colAligns: head.map(() => 'right'),
    style: { head: [], border: [], compact: true },
  });
  for (const { part, load, tier, sentinel } of rows) {
    table.push([
      load.groups === 0 ? 'none' : `${load.groups} ${load.servers}`,
      load.topics,
      fixed(tier.writesPerSecond, 0),
      ...[tier.leader, ...tier.followers, sentinel].map(cellOf),
      part in GOAL_PERCENT ? `${GOAL_PERCENT[part]} %` : '-',
      tier.disturbances,
    ]);
  }
  return table.toString();
}

const meetsGoal = ({ part, tier }: Row): boolean => tier.leader.percent <= (GOAL_PERCENT[part] ?? Infinity);

function outcomeOf(rows: readonly Row[], { seconds, rounds }: Windows): Outcome {
  const shown = rows.find(({ part }) => part === '40') ?? rows.at(-1);
  const figure = shown?.tier.leader.percent ?? Number.NaN;
  const peer = shown?.sentinel?.percent ?? Number.NaN;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: '% of a core',
    met: rows.some(({ part }) => part in GOAL_PERCENT) && rows.every(meetsGoal),
    goal: `the leader takes at most ${GOAL_PERCENT.empty} % of a core without groups, and ${GOAL_PERCENT[40]} % with 40 idle groups`,
    comparedWith: `one Redis Sentinel that watches ${shown?.load.groups} masters`,
    details: { windows: rounds, windowSeconds: seconds, rows },
    table: `${tableOf(rows)}\nshare of one core and resident memory, median of ${rounds} x ${seconds} s`,
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const seconds = selection.seconds ?? SIZES[size].seconds;
  const windows = {
    awaitsWorker: size === 'full',
    seconds,
    rounds: selection.rounds ?? SIZES[size].rounds,
    settle: () => pause(Math.min(seconds, LONGEST_SETTLING_SECONDS) * 1_000),
  };
  const loads = loadsOf(size, selection.groups);
  const rows: Row[] = [];
  for (const part of PARTS.filter((one) => selection.parts.includes(one))) {
    const load = loads[part];
    const say = (who: string) => (line: string) => progress(`${part}, ${who}: ${line}`);
    const tier = await withServers(load, (servers) => measureTier(load, servers, windows, say('pollux')));
    // A Sentinel knows nothing of topics.
    let sentinel =
      part === '1000-topics' ? (rows.find((row) => row.part === '1000')?.sentinel ?? null) : null;
    if (!selection.alone)
      sentinel ??= await withServers(load, (servers) =>
        measureSentinel(load, servers, windows, say('Sentinel')),
      );
    rows.push({ part, load, tier, sentinel });
  }
  return outcomeOf(rows, windows);
}

export const watching: Benchmark = {
  summary: 'processor time and memory of nodes that watch up to 1,000 groups, against Redis Sentinel',
  parts: PARTS,
  options: ['seconds', 'rounds', 'groups', 'alone'],
  measure,
};
