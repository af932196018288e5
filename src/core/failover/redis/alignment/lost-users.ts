/** Keeps the alert `usersLost` raised until the master has the former master's users again, or an operator gives them up. */
import { aboutGroup } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { firstNames } from '../../../primitives/lists.ts';
import type { ServerProfile } from '../../../promotion/server-profile.ts';
import { checkCommand } from '../../../state/command-codec.ts';
import type { BrokerGroup } from '../../../state/state.ts';

const PROPOSE_AGAIN_MS = 2_000;
const USERS_NAMED = 8;

/** `uncommitted` lists the lost ACL users that this leader has found, and that are not yet in the replicated state. */
const lostUsersOf = featureState<{ uncommitted: readonly string[]; dueMs: number }>({
  create: () => ({ uncommitted: [], dueMs: 0 }),
});

export function noteLostUsers(run: GroupRun, names: readonly string[]): void {
  const lost = lostUsersOf(run);
  lost.uncommitted = [...new Set([...lost.uncommitted, ...names])];
}

function lostMessage(group: BrokerGroup): string | null {
  if (group.lostUsers === undefined) return null;
  return (
    `Master ${group.master} lacks ACL users that a former master had, so their applications cannot log in: ${firstNames(group.lostUsers, USERS_NAMED)}. ` +
    `Create them on the master with ACL SETUSER, and run \`${commandFor(group, 'group align')}\`. ` +
    `If nobody needs them, run \`${commandFor(group, 'group acknowledge')}\`.`
  );
}

/**
 * `master` holds the settings and users that the last check has read from the current master. It is undefined before
 * the first check.
 */
export function watchLostUsers(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: ServerProfile | undefined,
  now: Instant,
): void {
  context.alerts.set('usersLost', aboutGroup(group.key), lostMessage(group), now);
  const own = lostUsersOf(run);
  const { key, lostUsers = [] } = group;
  const isPresent = (name: string): boolean => master?.users?.some((user) => user.name === name) === true;
  own.uncommitted = own.uncommitted.filter((name) => !lostUsers.includes(name) && !isPresent(name));
  const restored = lostUsers.filter(isPresent);
  if (own.uncommitted.length + restored.length === 0) return;
  if (now.monotonicMs < own.dueMs) return;
  own.dueMs = now.monotonicMs + PROPOSE_AGAIN_MS;
  const command = { type: 'group.noteLostUsers', key, lost: own.uncommitted, restored } as const;
  // The command is validated because the users' names come from a server. It bypasses `context.propose`, which would
  // make a failover wait for its commit.
  if (checkCommand(command).ok) context.emit({ kind: 'propose', command, requester: null });
}
