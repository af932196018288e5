/** The alerts' texts about a master that answers, but keeps refusing writes or connections. */

import type { MasterProgress } from '../../../detection/master-progress.ts';
import type { RefusalStreak } from '../../../detection/refusal-streak.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import { counted, durationText } from '../../../primitives/figure-text.ts';
import type { BrokerGroup } from '../../../state/state.ts';

function streakText(streak: RefusalStreak, noun: string): string | null {
  const lasting = streak.lasting();
  return lasting && `${counted(lasting.refusals, noun)} in ${durationText(lasting.forMs)}`;
}

const setCommand = (group: BrokerGroup, name: string, value: string): string =>
  group.watchOnly
    ? `CONFIG SET ${name} ${value}`
    : commandFor(group, 'group align', { set: `${name}=${value}` });

/** Null unless the master keeps refusing writes at `maxmemory`. */
export function fullMasterText(group: BrokerGroup, progress: MasterProgress): string | null {
  const writes = streakText(progress.outOfMemory, 'write');
  if (writes === null) return null;
  return `Clients cannot write to ${group.key}: master ${group.master} has refused ${writes}, because they would exceed maxmemory. Delete keys, or give it more memory: ${setCommand(group, 'maxmemory', 'BYTES')}`;
}

/** Null unless the master keeps refusing connections, or writes for another reason than `maxmemory`. */
export function refusingMasterText(group: BrokerGroup, progress: MasterProgress): string | null {
  if (group.phase.kind !== 'active') return null;
  const writes = streakText(progress.otherRefusals, 'write');
  if (writes !== null)
    return `Clients cannot write to ${group.key}: master ${group.master} has refused ${writes} with NOREPLICAS or MISCONF. Check its slaves, its min-replicas-to-write and its disk. See: ${commandFor(group, 'group show')}`;
  const connections = streakText(progress.rejectedConnections, 'connection');
  if (connections === null) return null;
  return `New clients cannot connect to ${group.key}: master ${group.master} has rejected ${connections}, which Redis does at maxclients. Stop the program that leaks connections, or raise the limit: ${setCommand(group, 'maxclients', 'NUMBER')}`;
}
