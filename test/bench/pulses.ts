/** What the pulses of many RocketMQ masters cost the nodes. The same stand-in brokers first send none, and then ten a second each. */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { must } from '../../src/core/primitives/assert.ts';
import { lookEvery } from '../support/eventually.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing } from './closing.ts';
import { DISTANCE_NEEDS } from './distance/layouts.ts';
import { polluxStarter } from './distance/rocketmq-tiers.ts';
import { prepareStandIns, type Stage } from './distance/stand-in-sets.ts';
import { scheduledTimeMs } from './processes/processor-time.ts';
import { mean } from './samples.ts';
import { tableOf } from './table.ts';

const GOAL_PERCENT = 10;
const SIZES = {
  full: { sets: 100, restMs: 15_000, windowMs: 30_000 },
  tiny: { sets: 3, restMs: 500, windowMs: 1_000 },
} as const satisfies Record<Size, unknown>;
/** Few topics keep the registrations from hiding the pulses. */
const TOPICS = 10;
const LOOK_EVERY_MS = 250;

/** Each node's percent of one core. */
async function loadOf({ tier }: Stage, windowMs: number): Promise<number[]> {
  const { nodes } = must(tier.pollux, 'the tier is of pollux');
  const timesMs = (): number[] => nodes.map((node) => scheduledTimeMs(node.pid()));
  const before = timesMs();
  await pause(windowMs);
  return timesMs().map((timeMs, at) => (100 * (timeMs - (before[at] ?? 0))) / windowMs);
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { restMs, windowMs } = SIZES[size];
  const sets = selection.groups ?? SIZES[size].sets;
  const rows = await closing(async (defer) => {
    const plan = { sets, topics: TOPICS, restMs, layout: selection.layout, leaderSite: 'idc-a' } as const;
    const stage = await prepareStandIns(polluxStarter(size), plan, defer);
    progress(`${sets} sets have registered; measuring without pulses`);
    const without = await loadOf(stage, windowMs);
    await stage.brokers['idc-a'].process.ask({ ask: 'pulse' }, z.literal(true));
    progress('measuring with pulses');
    await pause(restMs);
    const withPulses = await loadOf(stage, windowMs);
    return stage.tier.nodes.map(({ site }, at) => ({
      site,
      percentWithout: without[at] ?? Number.NaN,
      percentWith: withPulses[at] ?? Number.NaN,
    }));
  });
  const figure = mean(rows.map(({ percentWith }) => percentWith));
  const peer = mean(rows.map(({ percentWithout }) => percentWithout));
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'percent of a core',
    // Pulses cannot save time, so a lower figure shows that the noise was larger than their cost.
    met: figure >= peer && figure - peer <= GOAL_PERCENT,
    goal: `the pulses of ${sets} masters take at most ${GOAL_PERCENT}% of a core at a node, and more than the noise`,
    comparedWith: 'the same nodes and brokers without pulses',
    details: { rows },
    table: tableOf(rows),
  };
}

export const pulses: Benchmark = {
  summary: 'the processor time that the pulses of 100 RocketMQ masters take at the nodes',
  needs: DISTANCE_NEEDS,
  options: ['layout', 'groups'],
  measure,
};
