/** Runs with consumers; `../consumers/README.md` says what happens in them and what is judged. */
import { type ConsumerPlan, consumerPlanSchema, drawConsumerPlan } from '../consumers/consumer-plan.ts';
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
  mustHappen: {},
  prepare: (seed) => prepared(drawConsumerPlan(seed)),
  resume: (written) => prepared(consumerPlanSchema.parse(written)),
};
