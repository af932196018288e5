/** The plan of a run with brokers that register by heartbeat: the group, and which faults strike when. */
import { z } from 'zod';
import { Dice, whole } from '../profiles/dice.ts';
import { drawFailoverPlan } from '../profiles/failover-plan.ts';
import { faultSchema, timingSchema, weatherSchema } from '../profiles/plan-schema.ts';
import { streamsOf } from '../world/streams.ts';

const BROKER_FAULTS = ['kill', 'freeze', 'cutOff', 'cutFromNodes', 'cutFromBrokers', 'switchover'] as const;
const FAULTS_MS = 16_000;
const MOST_BROKER_FAULTS = 7;

/** In a run with lasting faults, they outlast the time within which the tier has to page its operators. */
const LASTING_MS = 36_000;
const LIES = ['tooHigh', 'frozen', 'falling', 'claimsMaster'] as const;
export type Lie = (typeof LIES)[number];

const brokerFaultSchema = z.strictObject({
  kind: z.enum([...BROKER_FAULTS, 'killAll']),
  /** The master, or a position in the group. */
  victim: z.union([z.literal('master'), z.int().min(0)]),
  forMs: z.number().min(0),
});
export type BrokerFault = z.infer<typeof brokerFaultSchema>;

export const heartbeatPlanSchema = z.strictObject({
  seed: z.int(),
  timing: timingSchema,
  tickIntervalMs: z.number().positive(),
  weather: weatherSchema,
  sites: z.array(z.string()).min(2),
  policy: z.enum(['any-one', 'majority', 'cross-idc', 'all']),
  onShortage: z.enum(['block', 'degrade']),
  /** The first master's adapter never truncates. */
  hasCarelessAdapter: z.boolean(),
  /** An adapter that lies from before the faults on, until its broker is restarted. */
  liar: z.strictObject({ lie: z.enum(LIES), position: z.int().min(0) }).optional(),
  faultsMs: z.number().min(0),
  faults: z.array(
    z.strictObject({
      atMs: z.number().min(0),
      strike: z.union([
        z.strictObject({ world: faultSchema }),
        z.strictObject({ broker: brokerFaultSchema }),
      ]),
    }),
  ),
});
export type HeartbeatPlan = z.infer<typeof heartbeatPlanSchema>;

/** The nodes' timing, and the faults of nodes and sites, are those of the failover profile. */
function drawShortFaults(seed: number): HeartbeatPlan {
  const dice = new Dice(streamsOf(seed)('heartbeat plan'));
  const { timing, tickIntervalMs, weather, faults } = drawFailoverPlan(seed);
  const sites = ['idc-a', 'idc-a', 'idc-b', 'idc-b'].slice(0, dice.pick([3, 3, 4]));
  const ofBrokers = Array.from({ length: dice.random.integer(1, MOST_BROKER_FAULTS + 1) }, () => ({
    atMs: whole(dice.between(0, FAULTS_MS)),
    strike: {
      broker: {
        kind: dice.chance(0.05) ? 'killAll' : dice.pick(BROKER_FAULTS),
        victim: dice.chance(0.6) ? 'master' : dice.random.integer(0, sites.length),
        forMs: whole(dice.between(50, 3_500)),
      },
    },
  }));
  const ofNodes = faults
    .filter(({ strike }) => 'world' in strike)
    .map(({ atMs, strike }) => ({ atMs, strike }));
  return heartbeatPlanSchema.parse({
    seed,
    timing,
    tickIntervalMs,
    weather,
    sites,
    policy: dice.pick(['any-one', 'any-one', 'majority', 'cross-idc', 'all']),
    onShortage: dice.pick(['block', 'degrade']),
    hasCarelessAdapter: dice.chance(0.3),
    faultsMs: FAULTS_MS,
    faults: [...ofBrokers, ...ofNodes].sort((one, other) => one.atMs - other.atMs),
  });
}

function withLastingFaults(plan: HeartbeatPlan): HeartbeatPlan {
  const faults = plan.faults
    .flatMap(({ atMs, strike }) =>
      'broker' in strike
        ? { atMs: atMs / 4, strike: { broker: { ...strike.broker, forMs: LASTING_MS - atMs / 4 } } }
        : [],
    )
    .slice(0, 3);
  return { ...plan, faultsMs: LASTING_MS, faults };
}

/** A node forgets at its restart whom it did not believe, so these runs have no crashes of nodes. */
function withLiar(plan: HeartbeatPlan, dice: Dice): HeartbeatPlan {
  const lie = dice.pick(LIES);
  // The first broker is the master. Its offset can be refuted only if it is too low.
  const position = dice.random.integer(lie === 'frozen' || lie === 'falling' ? 0 : 1, plan.sites.length);
  const liar = { lie, position };
  // One slave falls behind just before the master dies, so that the choice between the slaves matters.
  const laggard = dice.chance(0.5) ? position : dice.random.integer(1, plan.sites.length);
  const ambush: HeartbeatPlan['faults'] = [
    { atMs: 0, strike: { broker: { kind: 'cutFromBrokers', victim: laggard, forMs: 900 } } },
    { atMs: 600, strike: { broker: { kind: 'kill', victim: 'master', forMs: 5_000 } } },
  ];
  const faults = plan.faults.filter(({ strike }) => 'broker' in strike || strike.world.kind !== 'crash');
  return { ...plan, liar, faults: dice.chance(0.5) ? [...ambush, ...faults] : faults };
}

export function drawHeartbeatPlan(seed: number): HeartbeatPlan {
  const dice = new Dice(streamsOf(seed)('lies'));
  const plan = drawShortFaults(seed);
  // A careless adapter is fault enough for one run.
  if (plan.hasCarelessAdapter) return plan;
  if (dice.chance(0.4)) return withLiar(plan, dice);
  return dice.chance(0.4) ? withLastingFaults(plan) : plan;
}
