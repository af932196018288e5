/** The alerts about declarations that occupy the same name at a broker. */
import type { AlertFinding } from '../../core/alerts/board.ts';
import { must } from '../../core/primitives/assert.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { heldCollisions } from '../../core/state/broker-names/collisions.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';

/** Returns one alert for each shared name. If three declarations share it, the alert names the first two. */
export function* collisionAlerts(state: MetadataState): Steps<AlertFinding[]> {
  const collisions = yield* heldCollisions(state, GOVERNANCE_LIMITS.collisionAlerts);
  const bySubject = new Map<string, AlertFinding>();
  for (const { namespace, occupant, name: topic, text } of collisions) {
    const holder = [...namespace.holders].find((key) => key.startsWith(`${occupant.cluster}/`));
    const group = must(holder, "the declaration's cluster has brokers on which the colliding name exists");
    const key = `${group} ${topic}`;
    if (!bySubject.has(key))
      bySubject.set(key, { name: 'namesCollide', subject: { kind: 'topic', group, topic }, message: text });
  }
  return [...bySubject.values()];
}
