/** The course of a run with a rotation, drawn before it begins. */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import type { BrokerFault, GroupPlan, PlannedStrike } from '../brokers/broker-plan.ts';
import { streamsOf } from '../world/streams.ts';
import { Dice, whole } from './dice.ts';
import { drawFailoverPlan, type FailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';

/** Commands by hand and other drills are left to the failover profile. */
const FAULTS: readonly BrokerFault['kind'][] = [
  'killServer',
  'stopServer',
  'lagReplica',
  'cutBrokers',
  'switchover',
  'stopAutomatic',
];
/** Those of a node that is configured without any. */
const SHIPPED_TIMING = { electionTimeoutMs: 500, heartbeatIntervalMs: 50, probeIntervalMs: 100 };
const OUTAGE_MS = 11_000;

/** It follows the first time that this happens in that step of the rotation. */
const orderSchema = z.strictObject({
  step: z.int().min(0),
  moment: z.enum(['begun', 'moving', 'fencing', 'promoting']),
  delayMs: z.number(),
  kind: z.enum(['killLeader', 'pause', 'abort', 'abortAndStay']),
  /** Until the node is started again, or the pause is ended. */
  forMs: z.number(),
});
export type Order = z.infer<typeof orderSchema>;

export const rotationPlanSchema = failoverPlanSchema.extend({
  /** Nothing but the orders disturbs it, so its outcome and its gaps are known beforehand. */
  isCalm: z.boolean(),
  terms: z.strictObject({
    idcs: z.array(z.string()),
    holdMs: z.int(),
    parallel: z.int(),
    healthyMs: z.int(),
    resumeAfterMs: z.int(),
    giveUpAfterMs: z.int().nullable(),
  }),
  /** A window of one minute: the one in which the run begins, or the next. Null: an operator begins the rotation. */
  schedule: z
    .strictObject({ zone: z.int().min(0), minute: z.int().min(0).max(1), isQuiet: z.boolean() })
    .nullable(),
  orders: z.array(orderSchema),
});
export type RotationPlan = z.infer<typeof rotationPlanSchema>;

const mirrored = (site: string): string => (site === 'idc-a' ? 'idc-b' : 'idc-a');

/** Every other group has its master in the second IDC. */
function drawGroups(dice: Dice, seed: number): GroupPlan[] {
  return Array.from({ length: dice.chance(0.6) ? 2 : 3 }, (_, index) => {
    const group = must(drawFailoverPlan(seed + index).brokers.groups[0], 'a plan has a group');
    const name = `group${index}`;
    const servers = group.servers.map(({ id, site }) => ({
      id: id.replace(group.name, name),
      site: index % 2 === 0 ? site : mirrored(site),
    }));
    return { ...group, name, servers, policy: group.policy === 'async' ? 'any-one' : group.policy };
  });
}

function drawOrder(dice: Dice, kind: Order['kind'], isScheduled: boolean): Order {
  const step = dice.random.integer(0, 6);
  return {
    step,
    moment:
      step % 3 === 1 ? 'begun' : dice.pick(['begun', 'moving', 'moving', 'fencing', 'promoting'] as const),
    delayMs: whole(dice.upTo(step % 3 === 1 ? 500 : 40)),
    kind,
    forMs: whole(dice.between(200, kind === 'pause' && isScheduled ? 45_000 : 4_000)),
  };
}

function drawFaults(dice: Dice, base: FailoverPlan): PlannedStrike[] {
  if (dice.chance(0.25)) {
    const strike = { brokers: { kind: 'killServer', victim: 'member', downMs: OUTAGE_MS } } as const;
    return [{ atMs: whole(dice.upTo(2_000)), after: null, strike }];
  }
  const share = dice.between(0.1, 0.7);
  return base.faults.filter(
    ({ strike }) => ('world' in strike || FAULTS.includes(strike.brokers.kind)) && dice.chance(share),
  );
}

export function drawRotationPlan(seed: number): RotationPlan {
  const dice = new Dice(streamsOf(seed)('rotations'));
  const base = drawFailoverPlan(seed);
  const isCalm = dice.chance(0.5);
  const faults = isCalm ? [] : drawFaults(dice, base);
  const kinds = (['pause', 'abort', 'abortAndStay'] as const).filter((kind) =>
    dice.chance(kind === 'pause' ? 0.35 : 0.15),
  );
  const calm = { lateShare: 0, witnessReaches: true, backlogBytes: 1_048_576, probeIntervalMs: 100 };
  const schedule = {
    zone: dice.random.integer(0, 3),
    minute: Number(dice.chance(0.1)),
    isQuiet: dice.chance(0.1),
  };
  const isScheduled = dice.chance(0.3);
  return rotationPlanSchema.parse({
    ...base,
    ...(isCalm && { timing: { ...base.timing, ...SHIPPED_TIMING } }),
    brokers: {
      ...base.brokers,
      groups: drawGroups(dice, seed),
      producers: 1,
      naiveWriters: 0,
      ...(isCalm && { ...calm, thinkMs: 160 }),
    },
    faultsMs: faults.length === 1 ? OUTAGE_MS : base.faultsMs,
    faults,
    isCalm,
    terms: {
      idcs: dice.chance(0.5) ? ['idc-a', 'idc-b'] : ['idc-b', 'idc-a'],
      holdMs: dice.random.integer(0, 2_500),
      parallel: dice.random.integer(1, 3),
      healthyMs: dice.random.integer(0, 1_000),
      resumeAfterMs: dice.random.integer(0, 1_500),
      giveUpAfterMs: !isCalm && dice.chance(0.3) ? dice.random.integer(1_000, 8_000) : null,
    },
    schedule: isScheduled ? schedule : null,
    orders: [...kinds, 'killLeader' as const].map((kind) => drawOrder(dice, kind, isScheduled)),
  });
}
