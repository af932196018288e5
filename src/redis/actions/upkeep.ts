/** Hands each task of upkeep to its function. */

import { unreachable } from '../../core/primitives/assert.ts';
import type { SteerOutcome } from '../../core/promotion/steering.ts';
import type { UpkeepTask } from '../../core/promotion/upkeep.ts';
import { failed } from '../outcome.ts';
import type { ActionContext } from './context.ts';
import { dropLink, makeRoom, readLink, reconnect } from './links.ts';
import { readPrograms } from './programs.ts';
import { admitReaders, pointReader, releaseReader } from './readers.ts';

export async function upkeep(context: ActionContext, task: UpkeepTask): Promise<SteerOutcome> {
  // An outside replica has no steering session.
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
    case 'readPrograms':
      return readPrograms(session.value, task.withReceivers);
    case 'admitReaders':
      return admitReaders(context, session.value, task.readers);
    default:
      return unreachable(task);
  }
}
