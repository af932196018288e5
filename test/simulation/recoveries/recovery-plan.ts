/** The plan of a run in which a tier is recovered or restored. The new tier is either kept or given up. */
import { z } from 'zod';
import { Dice } from '../profiles/dice.ts';
import { streamsOf } from '../world/streams.ts';

const waySchema = z.enum(['recover', 'restore']);
/** The sites of a group's servers, the first master's first. */
const layoutSchema = z.array(z.enum(['idc-a', 'idc-b']));
type Layout = z.infer<typeof layoutSchema>;

const commonSchema = z.strictObject({
  seed: z.int(),
  layouts: z.array(layoutSchema).min(1),
  onShortage: z.enum(['block', 'degrade']),
  /** Otherwise the old nodes learn of their successor only from the servers. */
  keepsPeerSecret: z.boolean(),
});

const keptSchema = commonSchema.extend({
  newTier: z.literal('kept'),
  rehearses: z.boolean(),
  /** Otherwise the lost sites are only cut off, and keep running. */
  losesPower: z.boolean(),
  /** A restore always takes the first tier's backup, so a second one knows nothing of the tier before it. */
  ways: z.array(waySchema).min(1).max(2),
  /** Otherwise the lost sites return when the operator has given only the first group a master. */
  promotesAll: z.boolean(),
  /** The new tier's node and servers lose power as the old sites return, and the node is the last to start. */
  restartsSurvivors: z.boolean(),
  /** Each node, server and link returns at a moment within this time. */
  returnMs: z.number(),
});

const givenUpSchema = commonSchema.extend({
  newTier: z.literal('givenUp'),
  /** A restore is a rehearsal, during which production cannot reach the servers of IDC B. For a recovery all of IDC B is cut off. */
  way: waySchema,
  /** Whether the operator of the new tier forces a failover of the first group. */
  forcesFailover: z.boolean(),
  /** How long the new tier still runs after the cut has ended. With 0 it is gone before. */
  outlivesCutMs: z.number(),
  /** Its machine vanishes, so that its connections to the servers stay open. */
  vanishes: z.boolean(),
});

export const recoveryPlanSchema = z.discriminatedUnion('newTier', [keptSchema, givenUpSchema]);
export type RecoveryPlan = z.infer<typeof recoveryPlanSchema>;
export type KeptPlan = z.infer<typeof keptSchema>;
export type GivenUpPlan = z.infer<typeof givenUpSchema>;

const IN_BOTH_IDCS: readonly [Layout, ...Layout[]] = [
  ['idc-a', 'idc-a', 'idc-b'],
  ['idc-a', 'idc-a', 'idc-b', 'idc-b'],
  ['idc-b', 'idc-a', 'idc-a'],
  ['idc-a', 'idc-b'],
];

export function drawRecoveryPlan(seed: number): RecoveryPlan {
  const dice = new Dice(streamsOf(seed)('recoveries'));
  const common = {
    seed,
    onShortage: dice.pick<RecoveryPlan['onShortage']>(['degrade', 'degrade', 'block']),
    keepsPeerSecret: dice.chance(0.5),
  };
  if (dice.chance(0.4)) {
    const way = dice.pick(['recover', 'restore'] as const);
    const first = dice.pick<Layout>([...IN_BOTH_IDCS, ['idc-b', 'idc-b']]);
    // A rehearsal takes every server that production does not probe, so it spares only a group without one in IDC B.
    const second = way === 'restore' ? (['idc-a', 'idc-a'] satisfies Layout) : dice.pick(IN_BOTH_IDCS);
    return {
      ...common,
      newTier: 'givenUp',
      layouts: [first, second],
      way,
      forcesFailover: dice.chance(0.7),
      outlivesCutMs: dice.pick([0, 0, 0, 1_000, 6_000, 20_000]),
      vanishes: dice.chance(0.5),
    };
  }
  return {
    ...common,
    newTier: 'kept',
    layouts: [dice.pick(IN_BOTH_IDCS), dice.pick(IN_BOTH_IDCS)],
    rehearses: dice.chance(0.25),
    losesPower: dice.chance(0.35),
    ways: Array.from({ length: dice.chance(0.35) ? 2 : 1 }, () => dice.pick(['recover', 'restore'] as const)),
    promotesAll: dice.chance(0.6),
    restartsSurvivors: dice.chance(0.25),
    returnMs: dice.pick([0, 1_000, 12_000]),
  };
}
