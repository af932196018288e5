/** Rules that Redis groups and RocketMQ sets share: what a leader checks of a client's command, and looks in turns. */

import type { GroupKey } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Command } from '../state/command.ts';
import { checkCommand } from '../state/command-codec.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { Context } from './context.ts';
import type { Requester } from './effects.ts';

/**
 * Probes are each node's own setting, which the state does not know: the leader goes by its own. With fewer probes in
 * a detection time one late answer would be a suspicion.
 */
export function checkDetection(context: Context, detectionMs: number): Result<null> {
  const { probeIntervalMs } = context.options;
  const shortestMs = LIMITS.probesPerDetection * probeIntervalMs;
  if (detectionMs >= shortestMs) return accepted(null);
  return refused(
    'invalidRequest',
    `A detection time of ${detectionMs} ms is too short: servers are probed every ${probeIntervalMs} ms.`,
    { field: 'detectionMs', expected: `at least ${shortestMs}` },
  );
}

/**
 * Proposes a command that a client asks for. Its own rule judges it when it is applied; before that, the leader checks
 * what only it knows. False where it was refused, and the requester knows.
 */
export function proposeForClient(context: Context, requester: Requester, command: Command): boolean {
  const checks = [
    () => checkCommand(command),
    () =>
      command.type === 'group.set' && command.detectionMs !== null
        ? checkDetection(context, command.detectionMs)
        : accepted(null),
  ];
  for (const check of checks) {
    const checked = check();
    if (checked.ok) continue;
    context.emit({ kind: 'reply', requester, reply: checked });
    return false;
  }
  context.emit({ kind: 'propose', command, requester });
  return true;
}

/**
 * Looks at all groups, or whatever else is kept by key, in turns. Each tick looks at a bounded number of them, so that a
 * tier of thousands costs no more than one of dozens. Whatever is heard of a group is looked at at once, beside the turns.
 */
export class GroupSweep<Key = GroupKey, Kept = BrokerGroup> {
  #groups: ReadonlyMap<Key, Kept> | null = null;
  #rest: Iterator<Kept> = [].values();

  /** The groups whose turn it is, at most so many; every group has had a turn before one has its second. */
  next(groups: ReadonlyMap<Key, Kept>, atOnce: number = LIMITS.groupsPerSweep): Kept[] {
    // A snapshot replaces the whole state; an iterator over the old one would go on for a while.
    if (groups !== this.#groups) {
      this.#groups = groups;
      this.#rest = groups.values();
    }
    const turn: Kept[] = [];
    const most = Math.min(atOnce, LIMITS.groupsPerSweep, groups.size);
    while (turn.length < most) {
      const { done, value } = this.#rest.next();
      if (done !== true) {
        turn.push(value);
        continue;
      }
      if (turn.length > 0) break;
      this.#rest = groups.values();
    }
    return turn;
  }
}
