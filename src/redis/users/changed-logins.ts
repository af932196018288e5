/**
 * The passwords that an operator has changed, decrypted. They are needed only when pollux stops managing a group,
 * because the configuration of nodes and servers may still contain the old ones.
 */

import { recordOf } from '../../core/state/groups/user-record.ts';
import type { ActionContext } from '../actions/context.ts';
import type { ControlConnection } from '../control-connection.ts';
import { type ActionStep, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { renewUsersIfBehind } from './renewal.ts';
import { openPassword, readAccessList, userAmong } from './server-users.ts';

const changeOf = ({ target }: ActionContext, name: string) =>
  recordOf(target).users.find((user) => user.name === name)?.change ?? null;

export function changedPassword(context: ActionContext, name: string): string | null {
  const change = changeOf(context, name);
  return change === null ? null : openPassword(context, change.password);
}

/** The context as it would be if the node were configured with the changed passwords. */
export function withChangedLogins(context: ActionContext): ActionContext {
  const { settings } = context;
  const username = settings.adminUsername ?? 'default';
  const password = changedPassword(context, username);
  const owner = password === null ? settings.owner : { username, password };
  const applicationPassword = changedPassword(context, 'default') ?? settings.applicationPassword;
  return { ...context, settings: { ...settings, owner, applicationPassword } };
}

/**
 * Applies the user changes that a server has missed, and sets its `requirepass` to the current password of
 * `default`.
 */
export async function settleUsersForRelease(
  context: ActionContext,
  session: ControlConnection,
): Promise<ActionStep<unknown>> {
  if (recordOf(context.target).revision === 0) return taken(null);
  const report = await session.report();
  const renewed = report.ok ? await renewUsersIfBehind(context, session, report.value.incarnation) : report;
  const password = changedPassword(context, 'default');
  if (!renewed.ok || password === null) return renewed;
  const [entries, found] = await Promise.all([
    readAccessList(session),
    readSettings(session, ['requirepass']),
  ]);
  if (!entries.ok) return entries;
  if (!found.ok) return found;
  // Setting `requirepass` removes all other passwords of `default`.
  const isOnlyOne =
    userAmong(context, entries.value, 'default').passwords.join() ===
    changeOf(context, 'default')?.password.hash;
  return isOnlyOne && found.value.get('requirepass')
    ? session.ask(['CONFIG', 'SET', 'requirepass', password])
    : taken(null);
}
