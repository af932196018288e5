/**
 * What the pulses of many RocketMQ masters cost the nodes. Windows with and without pulses alternate, because the machine's speed
 * drifts by more than that cost.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { HURRIES_FOR_MS } from '../../src/core/detection/pulse-watch.ts';
import { must } from '../../src/core/primitives/assert.ts';
import { lookEvery } from '../support/eventually.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing } from './closing.ts';
import { DISTANCE_NEEDS } from './distance/layouts.ts';
import { polluxStarter } from './distance/rocketmq-tiers.ts';
import { prepareStandIns, type Stage } from './distance/stand-in-sets.ts';
import { scheduledTimeMs } from './processes/processor-time.ts';
import { mean, median } from './samples.ts';
import { tableOf } from './table.ts';

const GOAL_PERCENT = 10;
const SIZES = {
  full: { sets: 100, restMs: 15_000, settleMs: HURRIES_FOR_MS + 1_000, windowMs: 6_000, pairs: 7 },
  tiny: { sets: 3, restMs: 500, settleMs: 200, windowMs: 1_000, pairs: 1 },
} as const satisfies Record<Size, unknown>;
/** Few topics keep the registrations from hiding the pulses. */
const TOPICS = 10;
const LOOK_EVERY_MS = 250;

/** The nodes' mean percent of one core. */
async function loadOf({ tier, brokers }: Stage, isOn: boolean, size: Size): Promise<number> {
  const { settleMs, windowMs } = SIZES[size];
  await brokers['idc-a'].process.ask({ ask: 'pulse', isOn }, z.literal(true));
  // When pulses stop, the nodes check the masters' hosts for a while.
  await pause(settleMs);
  const { nodes } = must(tier.pollux, 'the tier is of pollux');
  const timeMs = (): number => mean(nodes.map((node) => scheduledTimeMs(node.pid())));
  const beforeMs = timeMs();
  await pause(windowMs);
  return (100 * (timeMs() - beforeMs)) / windowMs;
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { restMs, pairs } = SIZES[size];
  const sets = selection.groups ?? SIZES[size].sets;
  const rows: { pair: number; percentWith: number; percentWithout: number }[] = [];
  await closing(async (defer) => {
    const plan = { sets, topics: TOPICS, restMs, layout: selection.layout, leaderSite: 'idc-a' } as const;
    const stage = await prepareStandIns(polluxStarter(size), plan, defer);
    for (let pair = 1; pair <= pairs; pair += 1) {
      progress(`measuring ${sets} sets with and without pulses, ${pair} of ${pairs}`);
      const percentWith = await loadOf(stage, true, size);
      rows.push({ pair, percentWith, percentWithout: await loadOf(stage, false, size) });
    }
  });
  const figure = median(rows.map(({ percentWith }) => percentWith));
  const peer = median(rows.map(({ percentWithout }) => percentWithout));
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
