/**
 * Records that an unknown server answers at a replica's address. This is committed, so that no node sends
 * clients there.
 */
import { z } from 'zod';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { findReplica } from '../queries.ts';
import { type MutableMetadata, unknownServerKindSchema } from '../state.ts';
import {
  detailSchema,
  groupKeySchema,
  type Replicated,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { refuseUnknownReplica, requireGroup } from './group-changes.ts';

const noteUnknownServerSchema = z.strictObject({
  type: z.literal('group.noteStranger'),
  key: groupKeySchema,
  replica: replicaIdSchema,
  /**
   * The kind of unknown server; the field keeps its released name. Null: the declared server answers at the
   * address again.
   */
  stranger: unknownServerKindSchema.nullable(),
  /** The server carries a successor's mark, so this tier gives up the whole group. */
  isOfSuccessor: z.literal(true).optional(),
  /** A line for the history, if `pollux server take` took the server. */
  taken: z.strictObject({ by: textSchema, detail: detailSchema, wallMs: wallMsSchema }).optional(),
});

function noteStranger(
  store: MutableMetadata,
  command: Replicated<typeof noteUnknownServerSchema>,
): Result<null> {
  const { key, stranger, isOfSuccessor, taken } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  const before = findReplica(group, command.replica);
  if (before === null) return refuseUnknownReplica(group, command.replica, 'replica');
  const { stranger: _former, isOfSuccessor: _wasOfSuccessor, ...declared } = before;
  const after =
    stranger === null ? declared : { ...declared, stranger, ...(isOfSuccessor && { isOfSuccessor }) };
  store.groups.set(key, { ...group, replicas: group.replicas.map((one) => (one === before ? after : one)) });
  if (taken !== undefined)
    addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', ...taken });
  return accepted(null);
}

export const UNKNOWN_SERVER_COMMANDS = [
  groupCommandRule(noteUnknownServerSchema, noteStranger, 'routes'),
] as const;
