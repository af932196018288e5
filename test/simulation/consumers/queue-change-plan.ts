/** Draws a run in which the queues of the topic grow, shrink and move, with a fault at some of the steps. */
import type { BrokerFault, PlannedStrike } from '../brokers/broker-plan.ts';
import { Dice } from '../profiles/dice.ts';
import { streamsOf } from '../world/streams.ts';
import {
  type ConsumerEvent,
  type ConsumerPlan,
  consumerPlanSchema,
  drawBrokerGroup,
  drawTier,
  within,
} from './consumer-plan.ts';

/** Longer than two changes, each with its time for producers to change over. */
const FAULTS_MS = 30_000;
const MOMENTS = ['queues.preparing', 'queues.sealing', 'queues.draining', 'queues.finished'] as const;

/** At most one master fails in a run, so no loss ever has to be accepted. */
function drawFaults(dice: Dice, isFull: boolean): PlannedStrike[] {
  const atStep = (strike: PlannedStrike['strike']): PlannedStrike => ({
    atMs: dice.pick([0, 0, 4_000]),
    after: {
      moment: dice.pick(MOMENTS),
      delayMs: dice.pick([0, within(dice, 1, 40), within(dice, 40, 1_200)]),
    },
    strike,
  });
  const forMs = within(dice, 100, 5_000);
  const ofLeader = dice.pick([
    { kind: 'crash', node: 'leader', when: 'now', keptBatches: 0, downMs: forMs },
    { kind: 'pause', node: 'leader', afterStep: true, forMs },
  ] as const);
  const ofMaster = dice.pick<BrokerFault>([
    { kind: 'killServer', victim: 'master', downMs: 8_000 },
    { kind: 'stopServer', victim: 'master', forMs: 8_000 },
    { kind: 'switchover', to: null },
  ]);
  return [
    ...(dice.chance(0.7) ? [atStep({ world: ofLeader })] : []),
    ...(isFull ? [atStep({ brokers: ofMaster })] : []),
  ];
}

function drawChange(dice: Dice, atMs: number): ConsumerEvent {
  const [east, west] = dice.pick([
    [within(dice, 1, 4), 0],
    [0, within(dice, 1, 3)],
    [within(dice, 1, 2), within(dice, 1, 2)],
  ] as const);
  return { atMs, kind: 'changeQueues', counts: [east, west] };
}

export function drawQueueChangePlan(seed: number): ConsumerPlan {
  const dice = new Dice(streamsOf(seed)('queue-changes'));
  const isFull = seed % 4 === 0;
  const isOrdered = dice.chance(0.65);
  const tier = drawTier(dice, seed, isFull);
  const sites = isFull ? ['idc-a', 'idc-b'] : ['idc-a'];
  const groups = [drawBrokerGroup(dice, 'east', sites), drawBrokerGroup(dice, 'west', sites.toReversed())];
  const consumerGroups = ['billing', 'audit']
    .slice(0, dice.chance(0.3) ? 2 : 1)
    .map((name) => ({ name, isTopicDeclared: true, maxAttempts: 3, whenOrdered: 'wait', maxInFlight: 64 }));
  const join = (consumerGroup: string, atMs: number, idc: string): ConsumerEvent => ({
    atMs,
    kind: 'join',
    consumerGroup,
    name: `pod-${within(dice, 1, 4)}`,
    clockRate: 1,
    idc: isFull ? idc : 'idc-a',
  });
  const changeMs = within(dice, 1_500, 3_000);
  // Slow handlers leave a backlog in the old queues, and the last message of a key comes after they have retired.
  const conversation = (key: string): ConsumerEvent => ({
    atMs: within(dice, 0, 1_000),
    kind: 'converse',
    key,
    messages: [300, 300, 600, 600, 900, 2_500, 14_000].map((longestMs) => ({
      producer: within(dice, 0, 1),
      pauseMs: within(dice, longestMs / 2, longestMs * 1.5),
      failures: 0,
      takesMs: dice.pick([0, 300, 2_000]),
      delayMs: !isOrdered && dice.chance(0.15) ? within(dice, 1, 25_000) : 0,
    })),
  });
  const events: ConsumerEvent[] = [
    join('billing', 0, 'idc-a'),
    join('billing', within(dice, 0, 6_000), 'idc-b'),
    ...consumerGroups.slice(1).map(({ name }) => join(name, within(dice, 0, 20_000), 'idc-b')),
    ...['a', 'b', 'c'].map(conversation),
    drawChange(dice, changeMs),
    ...(dice.chance(0.4) ? [drawChange(dice, changeMs + within(dice, 1, 8_000))] : []),
  ];
  if (dice.chance(0.25))
    events.push({ atMs: changeMs + dice.pick([10, within(dice, 0, 5_000)]), kind: 'abortChange' });
  if (dice.chance(0.4)) events.push({ atMs: changeMs - 100, kind: 'cutProducerFromTier', forMs: 24_000 });
  if (dice.chance(0.2))
    events.push({ atMs: changeMs + within(dice, 0, 3_000), kind: 'crashMember', member: 0 });
  return consumerPlanSchema.parse({
    seed,
    ...tier,
    brokers: { ...tier.brokers, groups },
    faultsMs: FAULTS_MS,
    faults: drawFaults(dice, isFull),
    topic: { queuesPerGroup: within(dice, 1, 2), isOrdered, keepMs: 0 },
    consumerGroups,
    events: events.sort((one, other) => one.atMs - other.atMs),
  });
}
