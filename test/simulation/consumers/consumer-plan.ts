/** The course of a run with consumers: what it may say, and how it is drawn. */
import { z } from 'zod';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerFault, GroupPlan, PlannedStrike } from '../brokers/broker-plan.ts';
import { Dice } from '../profiles/dice.ts';
import { drawFailoverPlan } from '../profiles/failover-plan.ts';
import { failoverPlanSchema } from '../profiles/failover-plan-schema.ts';
import { streamsOf } from '../world/streams.ts';

const durationMs = z.number().min(0);
const timed = z.strictObject({ atMs: durationMs });
/** `member` counts through the members that run at that moment. */
const ofMember = timed.extend({ member: z.int().min(0) });

const handlingSchema = z.strictObject({
  takesMs: durationMs,
  /** So many handlers of each consumer group fail on the message before one succeeds. */
  failures: z.int().min(0),
});

const eventSchema = z.discriminatedUnion('kind', [
  timed.extend({
    kind: z.literal('send'),
    queue: z.int().min(0),
    delayMs: durationMs,
    messages: z.array(handlingSchema),
  }),
  timed.extend({
    /** Each message is sent a pause after the one before it was acknowledged, by one of two producers. */
    kind: z.literal('converse'),
    key: z.string(),
    messages: z.array(
      handlingSchema.extend({ producer: z.int().min(0), pauseMs: durationMs, delayMs: durationMs }),
    ),
  }),
  timed.extend({ kind: z.literal('cutProducerFromTier'), forMs: durationMs }),
  /** `counts`: the queues on each broker group. The change begins as soon as no other is under way. */
  timed.extend({ kind: z.literal('changeQueues'), counts: z.array(z.int().min(0)) }),
  timed.extend({ kind: z.literal('abortChange') }),
  timed.extend({
    kind: z.literal('join'),
    consumerGroup: z.string(),
    name: z.string(),
    idc: z.string(),
    clockRate: z.number(),
  }),
  ofMember.extend({ kind: z.enum(['leave', 'crashMember']) }),
  ofMember.extend({
    kind: z.literal('pauseConsumers'),
    scope: z.enum(['group', 'idc', 'member']),
    forMs: durationMs,
  }),
  ofMember.extend({
    /** A stopped process sees the lost time on both clocks, a suspended machine only on its wall clock. */
    kind: z.enum(['stopMember', 'suspendMember', 'cutMember', 'cutFromTier']),
    /** `atDelivery`: it strikes the next member that messages arrive at, before that has seen them. */
    when: z.enum(['now', 'atDelivery']),
    forMs: durationMs,
  }),
]);

export const consumerPlanSchema = failoverPlanSchema.extend({
  size: z.literal([1, 3]),
  topic: z.strictObject({ queuesPerGroup: z.int().min(1), isOrdered: z.boolean(), keepMs: z.int().min(0) }),
  consumerGroups: z.array(
    z.strictObject({
      name: z.string(),
      /** Otherwise only the Streams know that it reads the topic. */
      isTopicDeclared: z.boolean(),
      maxAttempts: z.int().min(1),
      whenOrdered: z.enum(['wait', 'putAside']),
      maxInFlight: z.int().min(1),
      /** How its members handle batches. Without this, they handle single messages. */
      batches: z.strictObject({ maxBatchSize: z.int().min(1), retriesForEver: z.boolean() }).optional(),
    }),
  ),
  events: z.array(eventSchema),
});

export type ConsumerPlan = z.infer<typeof consumerPlanSchema>;
export type ConsumerEvent = z.infer<typeof eventSchema>;
export const changesQueues = ({ events }: ConsumerPlan): boolean =>
  events.some(({ kind }) => kind === 'changeQueues');
export type Handling = z.infer<typeof handlingSchema>;

/** One in so many runs has three nodes and slaves. Such a run costs several times as much as the others. */
const SEEDS_PER_FULL_TIER = 10;
/** Events begin within this time. */
const EVENTS_MS = 6_000;
/** Mostly longer than it takes to end a session and then a lease. */
const OUTAGE_MS = { shortest: 7_500, longest: 10_500 } as const;

export const within = (dice: Dice, low: number, high: number): number => dice.random.integer(low, high + 1);
const some = <Item>(count: number, draw: () => Item): Item[] => Array.from({ length: count }, draw);
const lasting = (dice: Dice): number =>
  dice.chance(0.6)
    ? within(dice, OUTAGE_MS.shortest, OUTAGE_MS.longest)
    : within(dice, 100, OUTAGE_MS.shortest);

function drawSend(dice: Dice, atMs: number, mayDelay: boolean, shortestMs = 0): ConsumerEvent {
  const messages = some(within(dice, 1, 3), () => ({
    takesMs: dice.chance(0.04) ? within(dice, 4_500, 9_000) : shortestMs + Math.round(dice.upTo(600)),
    failures: dice.chance(0.15) ? within(dice, 1, 3) : 0,
  }));
  const delayMs = mayDelay && dice.chance(0.15) ? within(dice, 1, 3_000) : 0;
  return { atMs, kind: 'send', queue: within(dice, 0, 11), delayMs, messages };
}

function drawMemberEvent(dice: Dice): ConsumerEvent {
  const common = { atMs: within(dice, 500, EVENTS_MS), member: within(dice, 0, 11) };
  if (dice.chance(0.3)) return { ...common, kind: dice.pick(['leave', 'crashMember'] as const) };
  if (dice.chance(0.25))
    return {
      ...common,
      kind: 'pauseConsumers',
      scope: dice.pick(['group', 'idc', 'member'] as const),
      forMs: within(dice, 200, 5_000),
    };
  const kind = dice.pick(['stopMember', 'suspendMember', 'cutMember', 'cutFromTier'] as const);
  return { ...common, kind, when: dice.pick(['now', 'atDelivery'] as const), forMs: lasting(dice) };
}

/** No two servers of a group end in one run, so no loss ever has to be accepted. */
function drawTierFaults(dice: Dice, isFull: boolean): PlannedStrike[] {
  const atMs = within(dice, 1_000, EVENTS_MS);
  const at = (whenMs: number, strike: PlannedStrike['strike']): PlannedStrike => ({
    atMs: whenMs,
    after: null,
    strike,
  });
  const forMs = lasting(dice);
  const crash = {
    kind: 'crash',
    node: 'leader',
    when: 'now',
    keptBatches: 0,
    downMs: within(dice, 100, 5_000),
  } as const;
  const pause = { kind: 'pause', node: 'leader', afterStep: true, forMs: crash.downMs } as const;
  const ofLeader = dice.pick([
    crash,
    pause,
    isFull ? ({ kind: 'handOver', node: 'leader' } as const) : crash,
  ]);
  const faults = dice.chance(isFull ? 0.5 : 0.15)
    ? [at(within(dice, 0, EVENTS_MS), { world: ofLeader })]
    : [];
  if (!isFull) return faults;
  if (dice.chance(0.4)) {
    const from = [siteName(dice.pick(['idc-a', 'idc-a', 'idc-b']))];
    return [
      ...faults,
      at(atMs, { world: { kind: 'cut', from, to: ['others'], bothWays: true, forMs: forMs + 4_000 } }),
    ];
  }
  const kill = { kind: 'killServer', victim: 'master', downMs: forMs } as const;
  const ofMaster = dice.pick<BrokerFault>([
    kill,
    kill,
    { kind: 'stopServer', victim: 'master', forMs },
    { kind: 'switchover', to: null },
  ]);
  // What the slaves have not got yet is lost with the master.
  const lags = (['nearMember', 'farMember'] as const).map((victim) =>
    at(atMs - 900, { brokers: { kind: 'lagReplica', victim, forMs: 2_500 } }),
  );
  return [...faults, ...(dice.chance(0.6) ? lags : []), at(atMs, { brokers: ofMaster })];
}

export function drawBrokerGroup(dice: Dice, name: string, sites: readonly string[]): GroupPlan {
  return {
    name,
    servers: sites.map((site, at) => ({ id: `${name}-${at + 1}`, site })),
    policy: sites.length === 1 ? 'async' : 'cross-idc',
    onShortage: 'degrade',
    timeFenceSeconds: sites.length === 1 ? 0 : dice.pick([0, 3]),
    detectionMs: sites.length === 1 ? 20_000 : 2_000,
    cooldownMs: 0,
    version: dice.pick(['7.0.15', '7.2.4']),
    persistence: 'none',
    beginning: 'prepared',
  };
}

export function drawTier(dice: Dice, seed: number, isFull: boolean) {
  const { timing, weather, brokers } = drawFailoverPlan(seed);
  const sites = isFull
    ? dice.pick([
        ['idc-a', 'idc-b'],
        ['idc-a', 'idc-a', 'idc-b'],
      ])
    : ['idc-a'];
  const groups = [drawBrokerGroup(dice, 'east', sites)];
  if (sites.length === 2 && dice.chance(0.5)) groups.push(drawBrokerGroup(dice, 'west', sites.toReversed()));
  const probeIntervalMs = isFull ? 600 : 4_000;
  return {
    size: isFull ? 3 : 1,
    timing: { ...timing, electionTimeoutMs: 1_500, heartbeatIntervalMs: 400, probeIntervalMs },
    tickIntervalMs: isFull ? 200 : 400,
    weather,
    brokers: {
      ...brokers,
      groups,
      probeIntervalMs,
      lateShare: 0,
      witnessReaches: true,
      producers: 0,
      naiveWriters: 0,
    },
  };
}

export function drawConsumerPlan(seed: number): ConsumerPlan {
  const dice = new Dice(streamsOf(seed)('consumers'));
  const isFull = seed % SEEDS_PER_FULL_TIER === 0;
  const topic = {
    queuesPerGroup: within(dice, 1, isFull ? 2 : 3),
    isOrdered: dice.chance(0.4),
    keepMs: dice.pick([0, 0, 1_500]),
  };
  const consumerGroups = ['billing', 'audit'].slice(0, dice.chance(0.3) ? 2 : 1).map((name) => ({
    name,
    isTopicDeclared: dice.chance(0.5),
    maxAttempts: within(dice, 2, 3),
    whenOrdered: dice.pick(['wait', 'putAside']),
    maxInFlight: dice.pick([1, 2, 64]),
  }));
  const join = (consumerGroup: string, atMs: number, idc: string): ConsumerEvent => ({
    atMs,
    kind: 'join',
    consumerGroup,
    name: `pod-${within(dice, 1, 4)}`,
    idc: isFull ? idc : 'idc-a',
    clockRate: within(dice, 97, 103) / 100,
  });
  const soon = (): number => within(dice, 0, EVENTS_MS);
  const faults = drawTierFaults(dice, isFull);
  const ofMembers = some(within(dice, isFull ? 0 : 1, 2), () => drawMemberEvent(dice));
  const ends = [
    ...ofMembers,
    ...faults.map(({ atMs, strike }) => ({ atMs, ...('world' in strike && strike.world) })),
  ].map((one) => one.atMs + ('forMs' in one ? Number(one.forMs) : 0));
  const faultsMs = Math.max(EVENTS_MS + (isFull ? 4_000 : 0), ...ends);
  // Messages are few, so they are sent where something happens.
  const sendsMs = [
    soon(),
    faultsMs - 200,
    ...(isFull ? [faultsMs - 1_200] : []),
    ...faults.slice(-1).map(({ atMs }) => Math.max(0, atMs - 500)),
  ];
  const events = [
    join('billing', 0, 'idc-a'),
    join('billing', Math.round(soon() / 2), 'idc-b'),
    ...(dice.chance(0.25) ? [join('billing', soon(), dice.pick(['idc-a', 'idc-b']))] : []),
    ...consumerGroups.slice(1).map(({ name }) => join(name, soon(), dice.pick(['idc-a', 'idc-b']))),
    ...ofMembers,
    // Slow handlers keep the next owner at work until the commands of a member that was cut off arrive.
    ...ofMembers.map(({ atMs, kind }) => drawSend(dice, atMs, false, kind === 'cutMember' ? 2_000 : 0)),
    ...sendsMs.map((atMs) => drawSend(dice, atMs, !topic.isOrdered)),
  ].sort((one, other) => one.atMs - other.atMs);
  const tier = drawTier(dice, seed, isFull);
  return consumerPlanSchema.parse({
    seed,
    ...tier,
    faultsMs,
    faults,
    topic,
    consumerGroups,
    events,
  });
}
