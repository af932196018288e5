/**
 * The passwords that an operator has changed, in clear. Only a release uses them: the configuration of the nodes and of the
 * servers may still name former ones.
 */

import { recordOf } from '../../core/state/groups/user-record.ts';
import type { ActionContext } from '../actions/context.ts';
import { type Step, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import type { ControlConnection } from '../control-connection.ts';
import { renewUsersIfBehind } from './renewal.ts';
import { openPassword, readAccessList, userAmong } from './server-users.ts';

const changeOf = ({ target }: ActionContext, name: string) =>
  recordOf(target).users.find((user) => user.name === name)?.change ?? null;

export function changedPassword(context: ActionContext, name: string): string | null {
  const change = changeOf(context, name);
  return change === null ? null : openPassword(context, change.password);
}

/** The context of a node that is configured with the changed passwords. */
export function withChangedLogins(context: ActionContext): ActionContext {
  const { settings } = context;
  const username = settings.adminUsername ?? 'default';
  const password = changedPassword(context, username);
  const owner = password === null ? settings.owner : { username, password };
  const applicationPassword = changedPassword(context, 'default') ?? settings.applicationPassword;
  return { ...context, settings: { ...settings, owner, applicationPassword } };
}

/** Gives a server what it has missed, and lets its `requirepass` name the password that `default` really has. */
export async function settleUsersForRelease(
  context: ActionContext,
  session: ControlConnection,
): Promise<Step<unknown>> {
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
  // Setting it ends all other passwords of `default`.
  const isOnlyOne =
    userAmong(context, entries.value, 'default').passwords.join() ===
    changeOf(context, 'default')?.password.hash;
  return isOnlyOne && found.value.get('requirepass')
    ? session.ask(['CONFIG', 'SET', 'requirepass', password])
    : taken(null);
}
