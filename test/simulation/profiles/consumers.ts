/** Runs with consumers; `../consumers/README.md` says what happens in them and what is judged. */

import { drawBatchPlan } from '../consumers/batch-plan.ts';
import { type ConsumerPlan, consumerPlanSchema, drawConsumerPlan } from '../consumers/consumer-plan.ts';
import { drawQueueChangePlan } from '../consumers/queue-change-plan.ts';
import type { PreparedLife, Profile } from './profile.ts';

const prepared = (plan: ConsumerPlan): PreparedLife => ({
  plan,
  live: async (onNote) => {
    // Loaded here, so that a process which replays another profile starts without the SDK.
    const { ConsumerLife } = await import('../consumers/consumer-life.ts');
    return new ConsumerLife(plan, onNote).live();
  },
});

export const consumers: Profile = {
  name: 'consumers',
  mustHappen: {
    sent: 4,
    sentDelayed: 0.1,
    handled: 5,
    handlerFailed: 1,
    longHandlers: 0.1,
    putAside: 0.15,
    trimmed: 4,
    queuesHandedOver: 1,
    deliveredAgain: 0.02,
    oldGenerationsRefused: 0.01,
    orderJudged: 1.5,
    attemptsJudged: 1,
    leave: 0.08,
    crashMember: 0.08,
    stopMember: 0.06,
    suspendMember: 0.06,
    cutMember: 0.06,
    cutFromTier: 0.06,
    pauseConsumers: 0.08,
    crash: 0.03,
    fullTiers: 0.04,
    failovers: 0.02,
    cut: 0.005,
  },
  prepare: (seed) => prepared(drawConsumerPlan(seed)),
  resume: (written) => prepared(consumerPlanSchema.parse(written)),
};

export const queueChanges: Profile = {
  name: 'queue-changes',
  mustHappen: {
    sent: 15,
    sentDelayed: 0.3,
    keyOrderJudged: 6,
    outdatedRoutesRefused: 1,
    'queues.sealing': 0.4,
    'queues.finished': 0.8,
    'queues.reversed': 0.02,
    crash: 0.08,
    failovers: 0.04,
  },
  prepare: (seed) => prepared(drawQueueChangePlan(seed)),
  resume: consumers.resume,
};

export const batches: Profile = {
  name: 'batches',
  mustHappen: {
    batchesHandled: 2,
    batchesFailed: 0.4,
    putAside: 0.1,
    queuesHandedOver: 1,
    deliveredAgain: 0.05,
    orderJudged: 3,
    keyOrderJudged: 0.5,
    failovers: 0.02,
  },
  prepare: (seed) => prepared(drawBatchPlan(seed)),
  resume: consumers.resume,
};
