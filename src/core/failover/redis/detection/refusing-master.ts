/** The alerts' texts about a master that answers, but keeps refusing writes or connections. */

import type { MasterProgress } from '../../../detection/master-progress.ts';
import type { RefusalFigures } from '../../../detection/refusal-tally.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import { counted, durationText } from '../../../primitives/figure-text.ts';
import type { BrokerGroup } from '../../../state/state.ts';

/** Redis counts the changes to its data, and not the writes that have made them. */
const ACCEPTED_NOUNS = { write: 'change', connection: 'connection' } as const;

function figuresText(figures: RefusalFigures | null, noun: keyof typeof ACCEPTED_NOUNS): string | null {
  if (figures === null) return null;
  const { refused, accepted, forMs } = figures;
  const others = accepted === 0 ? '' : ` (beside ${counted(accepted, `accepted ${ACCEPTED_NOUNS[noun]}`)})`;
  return `${counted(refused, noun)} in ${durationText(forMs)}${others}`;
}

const setCommand = (group: BrokerGroup, name: string, value: string): string =>
  group.watchOnly
    ? `CONFIG SET ${name} ${value}`
    : commandFor(group, 'group align', { set: `${name}=${value}` });

/** Whether a text is about refusals that are an outage, or about fewer ones. */
type Extent = 'outage' | 'trickle';

function outOfMemoryText(group: BrokerGroup, progress: MasterProgress, extent: Extent): string | null {
  const writes = figuresText(progress.outOfMemory[extent](), 'write');
  if (writes === null) return null;
  return `master ${group.master} has refused ${writes}, because they would exceed maxmemory. Delete keys, or give it more memory: ${setCommand(group, 'maxmemory', 'BYTES')}`;
}

function otherRefusalsText(group: BrokerGroup, progress: MasterProgress, extent: Extent): string | null {
  const writes = figuresText(progress.otherRefusals[extent](), 'write');
  if (writes === null) return null;
  return `master ${group.master} has refused ${writes} with NOREPLICAS or MISCONF. Check its slaves, its min-replicas-to-write and its disk. See: ${commandFor(group, 'group show')}`;
}

function rejectionsText(group: BrokerGroup, progress: MasterProgress, extent: Extent): string | null {
  const connections = figuresText(progress.rejectedConnections[extent](), 'connection');
  if (connections === null) return null;
  return `master ${group.master} has rejected ${connections}, which Redis does at maxclients. Stop the program that leaks connections, or raise the limit: ${setCommand(group, 'maxclients', 'NUMBER')}`;
}

/** Null unless the master keeps refusing a large share of the writes at `maxmemory`. */
export function fullMasterText(group: BrokerGroup, progress: MasterProgress): string | null {
  const cause = outOfMemoryText(group, progress, 'outage');
  return cause === null ? null : `Clients cannot write to ${group.key}: ${cause}`;
}

/** Null unless the master keeps refusing a large share of the connections, or of the writes for another reason than `maxmemory`. */
export function refusingMasterText(group: BrokerGroup, progress: MasterProgress): string | null {
  if (group.phase.kind !== 'active') return null;
  const ofWrites = otherRefusalsText(group, progress, 'outage');
  if (ofWrites !== null) return `Clients cannot write to ${group.key}: ${ofWrites}`;
  const ofConnections = rejectionsText(group, progress, 'outage');
  return ofConnections === null ? null : `New clients cannot connect to ${group.key}: ${ofConnections}`;
}

/** Null unless the master refuses requests again and again, but too few or too rarely for an outage. */
export function trickleText(group: BrokerGroup, progress: MasterProgress): string | null {
  const cause =
    outOfMemoryText(group, progress, 'trickle') ??
    otherRefusalsText(group, progress, 'trickle') ??
    rejectionsText(group, progress, 'trickle');
  return cause === null ? null : `Some requests to ${group.key} keep failing: ${cause}`;
}
