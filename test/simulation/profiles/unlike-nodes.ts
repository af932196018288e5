/**
 * Runs in which nodes are unlike each other. One gets another Redis setting and is made the leader. Then one clock is wrong
 * while an operator stops automatic action for a time, nodes restart, and sometimes all clocks are set. The length of the stop
 * is judged by the world's time. All oracles of the failover profile look on as well.
 */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import type { World } from '../world/world.ts';
import { Dice } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const STOP_MS = 10_000;
const EARLY_AT_MOST_MS = 2_000;
const LATE_AT_MOST_MS = 4_000;
const SETTLE_MS = 2_000;
const HANDED_OVER_WITHIN_MS = 15_000;
const HAND_OVERS = 6;

const position = z.int().min(0).max(2);
const planSchema = failoverPlanSchema.extend({
  /** Positions of the node that is unlike the others, and of the one that the operator asks. */
  odd: position,
  asked: position,
  aheadMs: z.number(),
  meanwhile: z.enum(['leaderRestarts', 'allRestart', 'oneIsLostAndOddRestarts', 'allClocksAreSet']),
});
type Plan = z.infer<typeof planSchema>;

function drawPlan(seed: number): Plan {
  const dice = new Dice(streamsOf(seed)('unlike nodes'));
  const base = drawFailoverPlan(seed);
  return planSchema.parse({
    ...base,
    brokers: { ...base.brokers, groups: base.brokers.groups.slice(0, 1), lateShare: 0, witnessReaches: true },
    faults: [],
    odd: dice.pick([0, 1, 2]),
    asked: dice.pick([0, 1, 2]),
    aheadMs: dice.pick([-3_600_000, -8_000, 8_000, 600_000]),
    meanwhile: dice.pick(['leaderRestarts', 'allRestart', 'oneIsLostAndOddRestarts', 'allClocksAreSet']),
  });
}

function restart(node: SimulatedNode): void {
  node.crash(0);
  node.start();
}

async function leadWithOddSetting(world: World, odd: SimulatedNode): Promise<void> {
  for (const node of world.nodes) {
    node.sharedSettings = { 'redis.admin': node === odd ? 'mistyped' : 'right' };
    restart(node);
  }
  for (let turn = 0; turn < HAND_OVERS; turn += 1) {
    if (await world.runUntil(() => world.leader() === odd, SETTLE_MS)) break;
    world.leader()?.input('operator', { kind: 'handOver' });
  }
  if (world.leader() !== odd) return;
  world.count('oddLeaders');
  const isReplaced = await world.runUntil(() => (world.leader() ?? odd) !== odd, HANDED_OVER_WITHIN_MS);
  demand(isReplaced, 'a leader with odd settings gives way', () => `${odd.name} still leads`);
}

function disturb(world: World, { meanwhile, aheadMs }: Plan, odd: SimulatedNode): void {
  world.note(`during the stop: ${meanwhile}`);
  switch (meanwhile) {
    case 'leaderRestarts':
      restart(world.leader() ?? odd);
      return;
    case 'allRestart':
      world.nodes.forEach(restart);
      return;
    case 'oneIsLostAndOddRestarts':
      world.nodes.find((node) => node !== odd)?.crash(0);
      restart(odd);
      return;
    case 'allClocksAreSet':
      for (const { clock } of world.nodes) clock.jumpWall(aheadMs);
  }
}

async function stopWithOddClock(life: Life, plan: Plan, odd: SimulatedNode): Promise<void> {
  const { world } = life;
  await world.run(SETTLE_MS);
  odd.clock.jumpWall(plan.aheadMs);
  const asked = must(world.nodes[plan.asked], 'a node');
  const sinceWallMs = Math.round(asked.loop().tierTime(asked.clock.now()).wallMs);
  const stop = {
    scope: { kind: 'all' },
    by: 'operator',
    reason: '',
    sinceWallMs,
    untilWallMs: sinceWallMs + STOP_MS,
  } as const;
  const askedMs = world.nowMs;
  life.insist({ type: 'propose', command: { type: 'automatic.stop', stop } }, () => undefined);
  world.at(SETTLE_MS, () => disturb(world, plan, odd));
  const hasEnded = (node: SimulatedNode): boolean =>
    node.isRunning &&
    node
      .loop()
      .state()
      .changes.some(({ change }) => change === 'stopExpired');
  const isOver = await world.runUntil(() => world.nodes.some(hasEnded), STOP_MS + LATE_AT_MOST_MS);
  const lastedMs = Math.round(world.nowMs - askedMs);
  demand(
    isOver && lastedMs > STOP_MS - EARLY_AT_MOST_MS,
    'a stop lasts as long as was asked for',
    () => `${isOver ? 'over' : 'not over'} after ${lastedMs} of ${STOP_MS} ms`,
  );
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const { world } = life;
  const odd = must(world.nodes[plan.odd], 'a node');
  await life.adoptAll();
  life.producers.stop();
  await leadWithOddSetting(world, odd);
  await stopWithOddClock(life, plan, odd);
  return life.report();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const unlikeNodes: Profile = {
  name: 'unlike-nodes',
  mustHappen: { oddLeaders: 0.3 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
