/** The profile `recoveries`. The README lists its properties. */
import type { LifeReport, OnNote, Profile } from '../profiles/profile.ts';
import { GivenUpTier } from './given-up-tier.ts';
import { KeptTier } from './kept-tier.ts';
import { drawRecoveryPlan, type RecoveryPlan, recoveryPlanSchema } from './recovery-plan.ts';
import { Scene } from './scene.ts';

async function live(plan: RecoveryPlan, onNote?: OnNote): Promise<LifeReport> {
  const scene = new Scene(plan, onNote);
  await scene.found();
  await (plan.newTier === 'kept' ? new KeptTier(scene, plan) : new GivenUpTier(scene, plan)).live();
  const { steps, fingerprint, counts } = scene.world;
  return { steps, fingerprint, counts };
}

const prepared = (plan: RecoveryPlan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const recoveries: Profile = {
  name: 'recoveries',
  mustHappen: { bothSidesWrote: 0.1, tailsWithWrites: 0.05, sparedBesideMarked: 0.1, resumedTiers: 0.03 },
  prepare: (seed) => prepared(drawRecoveryPlan(seed)),
  resume: (written) => prepared(recoveryPlanSchema.parse(written)),
};
