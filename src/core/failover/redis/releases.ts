/**
 * Releases the servers of a removed group if the state keeps no record of the release (compare `redis-releases.ts`).
 * That is so for self-registering brokers, and for Redis servers whose removal an early release has left in the log.
 * Each server is tried once, and a failure is logged. Every node remembers the servers for a while, because the leader
 * may change around the commit of the removal.
 */

import type { Context } from '../../leader/context.ts';
import type { GroupKey } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { Command } from '../../state/command.ts';
import { accountsOf } from '../../state/groups/accounts.ts';
import type { BrokerGroup, Replica } from '../../state/state.ts';
import { isDeclaredAgain } from './redis-releases.ts';

/** How long a node remembers a server to release: longer than a Raft election. Releasing one twice does no harm. */
const NOTED_FOR_MS = 15_000;

type Release = { readonly group: BrokerGroup; readonly server: Replica; readonly untilMs: number };

export const removalOf = (key: GroupKey, now: Instant): Command => ({
  type: 'group.remove',
  key,
  releasedWallMs: now.wallMs,
});

export function createReleases(context: Context) {
  let waiting: Release[] = [];

  const fails = ({ group, server }: Release, why: string): void =>
    context.log('warn', 'group.notReleased', { group: group.key, replica: server.id, why });

  const issue = (release: Release, now: Instant): boolean => {
    const { group, server } = release;
    const where = {
      ref: { group: group.key, replica: server.id },
      address: server.endpoints.client,
      broker: group.kind,
      accounts: accountsOf(context.state(), group, server.id),
    };
    const via = context.viaFor(group, server.id, now);
    const at = { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'removed' };
    const effect = context.dispatcher.issue(where, { kind: 'release' }, at, (outcome) => {
      if (outcome.kind === 'failed') fails(release, outcome.detail);
    });
    if (effect !== null) context.emit(effect);
    return effect !== null;
  };

  const isOver = (release: Release, now: Instant): boolean => {
    if (!isDeclaredAgain(context.state(), release.group.key, release.server)) return issue(release, now);
    fails(release, 'the server or its group was declared again meanwhile');
    return true;
  };

  const proceed = (now: Instant): void => {
    if (waiting.length === 0) return;
    waiting = waiting.filter(({ untilMs }) => now.monotonicMs < untilMs);
    if (!context.leads(now)) return;
    waiting = waiting.filter((release) => !isOver(release, now));
  };

  return {
    /**
     * Queues the release of a removed group's servers. Call it before the group's probe results are dropped, because
     * they show which node reaches each server.
     */
    removed(group: BrokerGroup, now: Instant): void {
      if (group.watchOnly || context.state().releases.get(group.key)?.group === group) return;
      const untilMs = now.monotonicMs + NOTED_FOR_MS;
      waiting.push(...group.replicas.map((server) => ({ group, server, untilMs })));
      const tooMany = waiting.length - LIMITS.releasesWaiting;
      for (const release of waiting.splice(0, Math.max(0, tooMany)))
        fails(release, 'too many other servers wait to be released');
      proceed(now);
    },
    proceed,
  };
}
