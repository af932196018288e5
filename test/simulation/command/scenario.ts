/**
 * A run as a file: its plan, and the branches that it has to reach. Its story and its transcript are for people.
 */
import { z } from 'zod';
import type { PreparedLife } from '../profiles/profile.ts';
import { profileNamed, profileNames } from '../profiles/registry.ts';
import { markSchema } from './marks.ts';

const scenarioSchema = z.strictObject({
  /** What happens and what it once found, in a sentence or two. */
  story: z.string(),
  /** The branches that the story is about. One run has to reach them all. */
  reaches: z.array(markSchema),
  profile: z.string(),
  plan: z.unknown(),
  transcript: z.array(z.string()).default([]),
});

export type Scenario = z.infer<typeof scenarioSchema>;

export const parseScenario = (text: string): Scenario => scenarioSchema.parse(JSON.parse(text));

/** Faults stand on a line each. */
export function formatScenario(scenario: Scenario): string {
  const text = JSON.stringify(scenario, null, 2);
  return `${text.replace(/\{\s+"atMs"[\s\S]*?\n {6}\}/g, (fault) => fault.replace(/\s*\n\s*/g, ' '))}\n`;
}

const seededPlanSchema = z.looseObject({ seed: z.int() });

/** The seed with which the scenario was saved. A search begins there. */
export const firstSeedOf = ({ plan }: Scenario): number => seededPlanSchema.parse(plan).seed;

/** The scenario's run. Another `seed` keeps the faults, and changes the delays and the order of events. */
export function lifeOf({ profile, plan }: Scenario, seed?: number): PreparedLife {
  const known = profileNamed(profile);
  if (known === null) throw new Error(`there is no profile '${profile}', only ${profileNames.join(', ')}`);
  return known.resume(seed === undefined ? plan : { ...seededPlanSchema.parse(plan), seed });
}
