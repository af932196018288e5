/** The plan of a run in which a tier is recovered or restored, and the lost sites return. */
import { z } from 'zod';
import { Dice } from '../profiles/dice.ts';
import { streamsOf } from '../world/streams.ts';

const waySchema = z.enum(['recover', 'restore']);

export const recoveryPlanSchema = z.strictObject({
  seed: z.int(),
  /** The sites of the group's servers, the first master's first. */
  sites: z.array(z.enum(['idc-a', 'idc-b'])),
  onShortage: z.enum(['block', 'degrade']),
  rehearses: z.boolean(),
  /** Otherwise the lost sites are only cut off, and keep running. */
  losesPower: z.boolean(),
  /** A restore always takes the first tier's backup, so a second one knows nothing of the tier before it. */
  ways: z.array(waySchema).min(1).max(2),
  /** Otherwise the old nodes learn of their successor only from the servers. */
  keepsPeerSecret: z.boolean(),
  /** The new tier's node and servers lose power as the old sites return, and the node is the last to start. */
  restartsSurvivors: z.boolean(),
  /** Each node, server and link returns at a moment within this time. */
  returnMs: z.number(),
});
export type RecoveryPlan = z.infer<typeof recoveryPlanSchema>;

export function drawRecoveryPlan(seed: number): RecoveryPlan {
  const dice = new Dice(streamsOf(seed)('recoveries'));
  return {
    seed,
    sites: dice.pick<RecoveryPlan['sites']>([
      ['idc-a', 'idc-a', 'idc-b'],
      ['idc-a', 'idc-a', 'idc-b', 'idc-b'],
      ['idc-b', 'idc-a', 'idc-a'],
      ['idc-a', 'idc-b'],
    ]),
    onShortage: dice.pick(['degrade', 'degrade', 'block']),
    rehearses: dice.chance(0.25),
    losesPower: dice.chance(0.35),
    ways: Array.from({ length: dice.chance(0.35) ? 2 : 1 }, () => dice.pick(['recover', 'restore'] as const)),
    keepsPeerSecret: dice.chance(0.5),
    restartsSurvivors: dice.chance(0.25),
    returnMs: dice.pick([0, 1_000, 12_000]),
  };
}
