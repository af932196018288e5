/** Runs with consumers of batches: a plan of one of the other two kinds, with more messages in each send. */
import { Dice } from '../profiles/dice.ts';
import { streamsOf } from '../world/streams.ts';
import { type ConsumerEvent, type ConsumerPlan, drawConsumerPlan, within } from './consumer-plan.ts';
import { drawQueueChangePlan } from './queue-change-plan.ts';

const SEEDS_PER_QUEUE_CHANGE = 7;

function withMoreMessages(dice: Dice, event: ConsumerEvent): ConsumerEvent {
  if (event.kind !== 'send') return event;
  const harmless = () => Array.from({ length: within(dice, 0, 3) }, () => ({ takesMs: 20, failures: 0 }));
  return { ...event, messages: [...harmless(), ...event.messages, ...harmless()] };
}

export function drawBatchPlan(seed: number): ConsumerPlan {
  const dice = new Dice(streamsOf(seed)('batches'));
  const plan = seed % SEEDS_PER_QUEUE_CHANGE === 0 ? drawQueueChangePlan(seed) : drawConsumerPlan(seed);
  return {
    ...plan,
    consumerGroups: plan.consumerGroups.map((group) => ({
      ...group,
      maxAttempts: dice.chance(0.3) ? 1 : group.maxAttempts,
      batches: { maxBatchSize: dice.pick([2, 4, 100]), retriesForEver: dice.chance(0.25) },
    })),
    events: plan.events.map((event) => withMoreMessages(dice, event)),
  };
}
