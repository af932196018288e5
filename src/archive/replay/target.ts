/** The way to the topic that gets a replay. It is that of every producer, so grants and rate limits apply. */
import type { RouteAnswer } from '../../contract/routes.ts';
import { allowsWrites } from '../../core/primitives/permissions.ts';
import { type Result, refused } from '../../core/primitives/refusal.ts';
import { Producer } from '../../sdk/producer.ts';
import { RouteClient } from '../../sdk/route-client.ts';
import { WriteGrants } from '../../sdk/write-grants.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { SdkAccess } from '../sdk-access.ts';

const APPLICATION = 'pollux-replay';

/** The producer makes the same checks, but a plan should already fail them. */
export async function writableRoute(access: SdkAccess, topic: string): Promise<Result<RouteAnswer>> {
  const route = await new RouteClient(access).refresh(topic);
  if (!route.ok) return route;
  if (!allowsWrites(route.value.permission))
    return refused('notPermitted', `Topic ${topic} is read-only, so nothing can be replayed to it.`);
  return route.value.writers === undefined ? route : new WriteGrants(APPLICATION, access).check(route.value);
}

/**
 * A replay reports its first failure itself, so the producer prints none. The producer repeats an unconfirmed write, which
 * may store that message twice. Otherwise each failover would end the replay, and a second run would duplicate all of it.
 */
export const replayProducer = (access: SdkAccess): Producer =>
  new Producer({
    ...access,
    application: APPLICATION,
    sendTimeoutMs: ARCHIVE_LIMITS.replay.sendTimeoutMs,
    onEvent: () => undefined,
  });
