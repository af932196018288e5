/** The dead letters of a topic that moves away from a cluster. */
import type { AtPlace } from '../access.ts';
import { readLetters } from './read.ts';

/**
 * Warns of each consumer group whose dead letters would stay behind. A failure to read them is ignored, because it must
 * not prevent the move.
 */
export async function warningsOfLetters(at: AtPlace): Promise<string[]> {
  const { topic, group: cluster } = at.place;
  const warnings = at.facts.declaredGroups.map(async (group) => {
    const found = await readLetters(at, group, { from: 0, count: 1 }).catch(() => null);
    return found?.letters[0] === undefined
      ? []
      : `${group} has dead letters of ${topic}, which stay behind on ${cluster}. They can be resent only before the move.`;
  });
  return (await Promise.all(warnings)).flat();
}
