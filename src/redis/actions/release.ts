/**
 * Releases a server to its operator. `default` gets all commands back, and the users of pollux are deleted. A server
 * that follows the blackhole keeps following it, because a release never makes a master.
 *
 * The server writes its file as it then runs, so a restart keeps its role. If that fails, the operator is told. Until
 * `CONFIG REWRITE` is run, which `default` may do again, a restart boots the server fenced.
 */
import type { SteerOutcome } from '../../core/promotion/steering.ts';
import { isGrant, isPolluxUser, KEEPER_USER } from '../access-rules.ts';
import type { Command } from '../connections.ts';
import { done, failed, type Step, stop, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { openOwner, type SteeringSession } from '../steering-session.ts';
import { settleUsersForRelease } from '../users/changed-logins.ts';
import type { ActionContext } from './context.ts';

/** A replica goes on following its master as `default`, with the applications' password. */
async function openUp(context: ActionContext, session: SteeringSession): Promise<Step<unknown>> {
  const users = await session.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  const grants = users.value.filter(isGrant);
  const { applicationPassword } = context.settings;
  return session.transact([
    ['ACL', 'SETUSER', 'default', '+@all'],
    ...(grants.length === 0 ? [] : [['ACL', 'DELUSER', ...grants]]),
    [
      'CONFIG',
      'SET',
      'min-replicas-to-write',
      '0',
      'masteruser',
      '',
      'masterauth',
      applicationPassword ?? '',
    ],
    ['CLIENT', 'UNPAUSE'],
  ]);
}

async function rewriteFile(owner: SteeringSession): Promise<Step<unknown>> {
  const settings = await readSettings(owner, ['aclfile']);
  if (!settings.ok) return settings;
  const commands: Command[] = [['CONFIG', 'REWRITE']];
  if ((settings.value.get('aclfile') ?? '') !== '') commands.push(['ACL', 'SAVE']);
  return owner.transact(commands);
}

/** Uses the operator's account, because the users of pollux cannot delete themselves and carry on. */
async function removeUsers(owner: SteeringSession): Promise<Step<null>> {
  const users = await owner.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  const ours = users.value.filter(isPolluxUser);
  if (ours.length === 0) return taken(null);
  const deleted = await owner.ask(['ACL', 'DELUSER', ...ours]);
  return deleted.ok ? taken(null) : deleted;
}

/** A server without the keeper was released before, unless it belongs to another secret. */
async function isReleased(owner: SteeringSession): Promise<Step<null>> {
  const users = await owner.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  return users.value.includes(KEEPER_USER)
    ? stop('refused', 'otherSecret', 'the server is managed with another steering secret')
    : taken(null);
}

async function letGo(
  context: ActionContext,
  owner: SteeringSession,
  wasManaged: boolean,
): Promise<SteerOutcome> {
  if (!wasManaged) {
    const released = await isReleased(owner);
    if (!released.ok) return failed(released);
  }
  const removed = await removeUsers(owner);
  if (!removed.ok) return failed(removed);
  const report = await owner.report();
  if (!report.ok) return failed(report);
  if (wasManaged) {
    const written = await rewriteFile(owner);
    if (!written.ok) return failed(written);
  }
  return context.target.isCurrent()
    ? done(report.value)
    : failed(stop('superseded', 'superseded', 'newer term'));
}

export async function release(context: ActionContext): Promise<SteerOutcome> {
  const session = await context.session();
  if (!session.ok && session.code !== 'notPrepared') return failed(session);
  if (session.ok) {
    const settled = await settleUsersForRelease(context, session.value);
    if (!settled.ok) return failed(settled);
    const opened = await openUp(context, session.value);
    if (!opened.ok) return failed(opened);
  }
  // What does not know the keeper is released already, or is another server. Neither needs the operator's login.
  const owner = await openOwner(context.settings, { ...context.target, isRequested: session.ok });
  if (!owner.ok) return failed(owner);
  try {
    return await letGo(context, owner.value, session.ok);
  } finally {
    owner.value.close();
  }
}
