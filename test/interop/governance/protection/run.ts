/** The parts of the governance run that are not about alerts. */
import type { Progress } from '../../outcome.ts';
import type { Ground } from '../ground.ts';
import type { Check, Results } from '../results.ts';
import { tryRocketmqLimits } from './rocketmq-limits.ts';
import { trySearch } from './search.ts';
import { tryServices } from './services.ts';
import { tryStreamsLimits } from './streams-limits.ts';
import { trackersOf } from './tracking.ts';

export const PROTECTIONS = ['limits', 'search', 'services'] as const;
type Protection = (typeof PROTECTIONS)[number];

export async function tryProtections(
  ground: Ground,
  parts: readonly Protection[],
  isShort: boolean,
  progress: Progress,
): Promise<Results> {
  const checks: Check[] = [];
  /** Runs the works side by side. A work that throws is a red row, and the others go on. */
  const run = async (
    part: Protection,
    ...works: readonly (() => Promise<readonly Check[]>)[]
  ): Promise<void> => {
    if (!parts.includes(part)) return;
    progress(`${part} ...`);
    const failed = (error: unknown): Check[] => [{ what: `${part}: the run ends`, wrong: [String(error)] }];
    checks.push(...(await Promise.all(works.map((work) => work().catch(failed)))).flat());
    progress(`${part}: done`);
  };
  const { redis, rocketmq } = ground;
  // Rates are judged, so nothing runs beside them.
  if (redis !== null) await run('limits', () => tryStreamsLimits(ground, redis, isShort));
  if (rocketmq !== null && !isShort) await run('limits', () => tryRocketmqLimits(ground, rocketmq));
  await run('search', ...trackersOf(ground).map((tracker) => () => trySearch(ground, tracker, isShort)));
  await run('services', () => tryServices(ground));
  return { rows: [], checks };
}
