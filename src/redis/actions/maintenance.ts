/** Dispatches maintenance tasks. */

import { unreachable } from '../../core/primitives/assert.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import type { MaintenanceTask } from '../../core/promotion/maintenance.ts';
import { controlUser, derivePassword } from '../access-rules.ts';
import { openAs } from '../control-connection.ts';
import { done, failed } from '../outcome.ts';
import type { ActionContext } from './context.ts';
import { followIp, holdWrites, readAddresses } from './link-addresses.ts';
import { dropLink, makeRoom, readLink, reconnect } from './links.ts';
import { readPrograms } from './programs.ts';
import { admitReaders, pointReader, releaseReader } from './readers.ts';

/**
 * Kills the running script or function. A server that is busy with a script accepts AUTH, but not ACL SETUSER. So
 * if no control connection can be opened, this logs in as the existing control user of this term.
 */
async function endScript(context: ActionContext): Promise<ControlOutcome> {
  const { settings, target } = context;
  const username = controlUser(target);
  const password = derivePassword(settings.steeringSecret, target, username);
  const standing = await context.session();
  const session = standing.ok ? standing : await openAs(settings, target, { username, password });
  if (!session.ok) return failed(session);
  let ended = await session.value.ask(['SCRIPT', 'KILL']);
  if (!ended.ok && ended.detail.includes('FUNCTION KILL'))
    ended = await session.value.ask(['FUNCTION', 'KILL']);
  if (!standing.ok) session.value.close();
  return ended.ok ? done(null) : failed(ended);
}

export async function maintenance(context: ActionContext, task: MaintenanceTask): Promise<ControlOutcome> {
  if (task.kind === 'endScript') return endScript(context);
  // An outside replica has no control connection.
  if (task.kind === 'pointReader') return pointReader(context, task);
  if (task.kind === 'releaseReader') return releaseReader(context, task);
  const session = await context.session();
  if (!session.ok) return failed(session);
  switch (task.kind) {
    case 'readLink':
      return readLink(context, session.value, task.slave);
    case 'dropLink':
      return dropLink(session.value, task.slave);
    case 'makeRoom':
      return makeRoom(context, session.value, task.slave);
    case 'reconnect':
      return reconnect(context, session.value, task);
    case 'readAddresses':
      return readAddresses(context, session.value);
    case 'holdWrites':
      return holdWrites(session.value);
    case 'followIp':
      return followIp(context, session.value, task);
    case 'readPrograms':
      return readPrograms(session.value, task.withReceivers);
    case 'admitReaders':
      return admitReaders(context, session.value, task.readers);
    default:
      return unreachable(task);
  }
}
