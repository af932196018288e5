/**
 * One tier gets the requests, reconnections and failovers of a week, as fast as it takes them. The nodes are the bundled command
 * with V8's usual heap sizes, because the question is whether resident memory levels off in production.
 */
import { readdirSync } from 'node:fs';
import { eventually, lookEvery } from '../support/eventually.ts';
import { declareConsumerGroup, type Ground, prepareGround } from '../support/ground.ts';
import { BYTES_PER_MIB, LiveHeaps } from '../support/live-heaps.ts';
import { type Tier, UNLIMITED_RATES } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing } from './closing.ts';
import {
  freezeLeader,
  freezeRocketmqMasters,
  killRedisMaster,
  type StandIns,
  startStandIns,
} from './memory/failovers.ts';
import {
  CONSUMER_GROUP,
  type Counts,
  GROUP,
  runApplication,
  sendRequestsOfAnHour,
} from './memory/requests.ts';
import { residentBytes } from './processes/resident-memory.ts';
import { tableOf } from './table.ts';

const GOAL_RATIO = 1.05;
const SIZES = {
  full: { days: 14, shiftsPerDay: 3 },
  tiny: { days: 2, shiftsPerDay: 1 },
} as const satisfies Record<Size, unknown>;
const HOURS_PER_SHIFT = 8;
const LOOK_EVERY_MS = 500;
const DETECTION_MS = 20_000;
const CONFIGURATION = {
  ...UNLIMITED_RATES,
  // By default the Raft log would grow for five weeks of this load before its first snapshot, which looks like a leak.
  consensus: { electionTimeoutMs: 8_000, heartbeatIntervalMs: 500, entriesBeforeSnapshot: 500 },
  redis: { steeringSecret: { file: 'steering-secret' }, probeIntervalMs: 500 },
};

async function playShift(ground: Ground, standIns: StandIns, counts: Counts): Promise<void> {
  for (let hour = 0; hour < HOURS_PER_SHIFT; hour += 1) await sendRequestsOfAnHour(ground.tier, counts);
  await Promise.all([runApplication(ground.tier), killRedisMaster(ground), freezeRocketmqMasters(standIns)]);
}

/** Reads resident memory first, so that it includes the day's garbage. */
function sampleNodes({ nodes }: Tier, heaps: LiveHeaps, day: number) {
  const samples = nodes.map(async ({ name, pid }) => ({
    day,
    node: name,
    residentMiB: residentBytes(pid()) / BYTES_PER_MIB,
    liveHeapMiB: await eventually(`${name} reports its live heap`, () => heaps.takeMiB(pid())),
    openFiles: readdirSync(`/proc/${pid()}/fd`).length,
  }));
  heaps.request();
  return Promise.all(samples);
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const days = selection.rounds ?? SIZES[size].days;
  const counts: Counts = { requests: 0, connections: 0, failures: 0 };
  const heaps = new LiveHeaps();
  const rows = await closing(async (defer) => {
    const ground = await prepareGround({
      layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
      detectionMs: DETECTION_MS,
      tier: { configuration: CONFIGURATION, environment: { NODE_OPTIONS: heaps.processOptions.join(' ') } },
      progress,
    });
    defer(ground.close);
    await declareConsumerGroup(ground.admin, CONSUMER_GROUP);
    const standIns = await startStandIns(ground.tier, defer);
    const samples = [];
    for (let day = 1; day <= days; day += 1) {
      if (day > 1) await freezeLeader(ground.tier);
      for (let shift = 0; shift < SIZES[size].shiftsPerDay; shift += 1) {
        await playShift(ground, standIns, counts);
        progress(`day ${day}: ${JSON.stringify(counts)}`);
      }
      const ofDay = await sampleNodes(ground.tier, heaps, day);
      progress(`day ${day} has ended\n${tableOf(ofDay)}`);
      samples.push(...ofDay);
    }
    return samples;
  });
  const peakUntil = (lastDay: number): number =>
    Math.max(...rows.filter(({ day }) => day <= lastDay).map(({ residentMiB }) => residentMiB));
  const figure = peakUntil(days);
  const peer = days > 1 ? peakUntil(days / 2) : Number.NaN;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'MiB',
    met: figure / peer <= GOAL_RATIO,
    goal: `a node's highest resident memory in ${days} days is at most ${GOAL_RATIO} times that of the first half`,
    comparedWith: 'the first half of the run',
    details: { ...counts, rows },
    table: `${tableOf(rows)}\n${tableOf([counts])}`,
  };
}

export const memory: Benchmark = {
  summary: "the nodes' memory through two weeks' worth of requests, reconnections and failovers",
  options: ['rounds'],
  measure,
};
