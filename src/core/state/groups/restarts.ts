/**
 * Commands that update a group's checkpoint (the data that its master was last seen to have), and resync a retained
 * server (one kept out of replication to protect its data). A promotion sets both fields (`failover.ts`).
 */
import { z } from 'zod';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { activeSyncSet, findReplica, highestEpoch } from '../queries.ts';
import type { BrokerGroup, MutableMetadata } from '../state.ts';
import {
  epochSchema,
  groupKeySchema,
  type Replicated,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { refuseStale, refuseUnknownReplica, requireGroup } from './group-changes.ts';
import { checkpointSchema, type RetainedReplicas } from './restart-state.ts';

/**
 * The servers that are kept out of replication because they may hold writes that the master lacks. For a restored
 * group, they come from its backup until the first promotion.
 */
export const retainedOf = ({ retained, restored, syncSets }: BrokerGroup): readonly ReplicaId[] =>
  (syncSets.length === 0 ? restored?.retained : retained?.replicas) ?? [];

export function withRetained(
  { retained: _before, ...group }: BrokerGroup,
  retained: RetainedReplicas,
): BrokerGroup {
  return retained.replicas.length === 0 ? group : { ...group, retained };
}

/** Updates the checkpoint. It is accepted in every phase, until the next promotion sets its own. */
const noteCheckpointSchema = z.strictObject({
  type: z.literal('group.noteCheckpoint'),
  key: groupKeySchema,
  checkpoint: checkpointSchema,
});

function noteCheckpoint(
  store: MutableMetadata,
  { key, checkpoint }: Replicated<typeof noteCheckpointSchema>,
): Result<null> {
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  const promoted = activeSyncSet(group)?.epoch ?? 0;
  if (checkpoint.epoch !== promoted)
    return refuseStale(group, `epoch ${checkpoint.epoch}`, `epoch ${promoted}`);
  store.groups.set(key, { ...group, checkpoint });
  return accepted(null);
}

/**
 * Resumes replication on a server that was kept out of it to protect its data. This overwrites that data with the
 * master's. It is the command behind `pollux server resync`.
 */
const releaseReplicaSchema = z.strictObject({
  type: z.literal('group.releaseReplica'),
  key: groupKeySchema,
  /**
   * The newest epoch that the operator knew. After a later promotion, the server may hold the only copy of
   * other writes.
   */
  epoch: epochSchema,
  replica: replicaIdSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function releaseReplica(
  store: MutableMetadata,
  command: Replicated<typeof releaseReplicaSchema>,
): Result<null> {
  const { key, epoch, replica, by, wallMs } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  const { retained } = group;
  if (findReplica(group, replica) === null) return refuseUnknownReplica(group, replica, 'replica');
  if (retained?.replicas.includes(replica) !== true) {
    return refused('invalidRequest', `${replica} of ${key} is not retained, so it needs no resync.`, {
      field: 'replica',
      expected: retained?.replicas.join(', ') ?? 'a retained server',
    });
  }
  if (group.phase.kind !== 'active' || epoch !== highestEpoch(group))
    return refused(
      'busy',
      `The master of ${key} is changing. Check the new master, then resync ${replica} again.`,
    );
  const replicas = retained.replicas.filter((id) => id !== replica);
  store.groups.set(key, withRetained(group, { ...retained, replicas }));
  const detail = `${replica} is released, and takes the data of ${group.master}`;
  addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

export const RESTART_COMMANDS = [
  groupCommandRule(noteCheckpointSchema, noteCheckpoint, 'nothing'),
  groupCommandRule(releaseReplicaSchema, releaseReplica, 'nothing'),
] as const;
