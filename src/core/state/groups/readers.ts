/**
 * The commands that declare and remove a group's readers: outside replicas, backups and exporters that are not
 * members of the group. Readers are removed with their group.
 */
import { z } from 'zod';
import { commandFor } from '../../primitives/command-line.ts';
import { type ReplicaId, replicaId } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import {
  type BrokerGroup,
  type DeclaredReader,
  type MetadataState,
  type MutableMetadata,
  readerSchema,
} from '../state.ts';
import { addressSchema, groupKeySchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { addressesOf } from './declare.ts';
import { requireGroup } from './group-changes.ts';

/**
 * The prefixes of readers' ACL users. Only `pollux-reader-` users may replicate, so fencing a server can tell by
 * the name alone which users to delete.
 */
export const READER_USER_PREFIX = 'pollux-reader-';
export const EXPORTER_USER_PREFIX = 'pollux-exporter-';

/** The reader's user on the group's servers. In alerts and actions it stands in place of a replica's id. */
export const readerUser = ({ name, role }: Pick<DeclaredReader, 'name' | 'role'>): ReplicaId =>
  replicaId(`${role === 'exporter' ? EXPORTER_USER_PREFIX : READER_USER_PREFIX}${name}`);

/**
 * The user, and its permissions, with which pollux sends REPLICAOF to a reader that is an outside replica.
 */
export const POINTER_USER = {
  name: 'pollux',
  rights: '+info +config|get +config|set +replicaof +multi +exec',
} as const;

/** The label under which readers' passwords are encrypted, so that they decrypt only for their own group. */
export const readerPurpose = (key: BrokerGroup['key']): string => `readers of ${key}`;

const authorShape = { by: textSchema, wallMs: wallMsSchema };

/** Adds a reader, or replaces the one of that name. */
const readerSetSchema = z.strictObject({
  type: z.literal('reader.set'),
  key: groupKeySchema,
  reader: readerSchema,
  ...authorShape,
});

/** Two readers must not share an address, or pollux would repoint that server back and forth for ever. */
function checkAddress(
  store: MetadataState,
  group: BrokerGroup,
  { name, role, address }: DeclaredReader,
): Result<null> {
  const field = { field: 'reader.address' };
  if ((role === 'replica') !== (address !== null))
    return refused('invalidRequest', 'A reader has an address exactly if its role is replica.', field);
  if (address === null) return accepted(null);
  const wanted = address.toLowerCase();
  for (const { key, replicas, readers = [] } of store.groups.values()) {
    const member = replicas.find(({ endpoints }) => addressesOf(endpoints).includes(wanted));
    if (member !== undefined)
      return refused('replicaInOtherGroup', `${address} is replica ${member.id} of ${key}.`, field);
    const other = readers.find((one) => one.address?.toLowerCase() === wanted);
    if (other !== undefined && (key !== group.key || other.name !== name))
      return refused(
        'duplicateName',
        `${address} is reader ${other.name} of ${key}; use that name, or remove it first.`,
        field,
      );
  }
  return accepted(null);
}

function setReader(store: MutableMetadata, command: Replicated<typeof readerSetSchema>): Result<null> {
  const { key, reader, by, wallMs } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  if (group.kind !== 'redis')
    return refused('invalidRequest', 'Only groups of Redis servers have readers.', { field: 'key' });
  const checked = checkAddress(store, group, reader);
  if (!checked.ok) return checked;
  const others = (group.readers ?? []).filter(({ name }) => name !== reader.name);
  if (others.length >= LIMITS.readersPerGroup)
    return refused(
      'limitReached',
      `A group has at most ${LIMITS.readersPerGroup} readers; programs can share one.`,
    );
  const sameServer = group.readers?.find(({ address }) => address !== null && address === reader.address);
  const sealedOrigin = reader.sealedOrigin ?? sameServer?.sealedOrigin ?? null;
  store.groups.set(key, { ...group, readers: [...others, { ...reader, sealedOrigin }] });
  const detail = `reader ${reader.name} set (${reader.role})`;
  addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

const readerRemoveSchema = z.strictObject({
  type: z.literal('reader.remove'),
  key: groupKeySchema,
  name: readerSchema.shape.name,
  ...authorShape,
});

function removeReader(store: MutableMetadata, command: Replicated<typeof readerRemoveSchema>): Result<null> {
  const { key, name, by, wallMs } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const { readers = [] } = found.value;
  if (!readers.some((one) => one.name === name)) {
    const list = commandFor(found.value, 'group reader list');
    return refused('invalidRequest', `${key} has no reader ${name}; \`${list}\` shows all.`, {
      field: 'name',
    });
  }
  store.groups.set(key, { ...found.value, readers: readers.filter((one) => one.name !== name) });
  const detail = `reader ${name} removed`;
  addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

/**
 * Records an outside replica's original master and login before pollux changes them, so that a release can
 * restore them.
 */
const noteOriginSchema = z.strictObject({
  type: z.literal('reader.noteOrigin'),
  key: groupKeySchema,
  address: addressSchema,
  sealedOrigin: readerSchema.shape.sealedOrigin.unwrap(),
});

function noteOrigin(store: MutableMetadata, command: Replicated<typeof noteOriginSchema>): Result<null> {
  const { key, address, sealedOrigin } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const readers = (found.value.readers ?? []).map((one) =>
    one.address === address && one.sealedOrigin === null ? { ...one, sealedOrigin } : one,
  );
  store.groups.set(key, { ...found.value, readers });
  return accepted(null);
}

export const READER_COMMANDS = [
  groupCommandRule(readerSetSchema, setReader, 'nothing'),
  groupCommandRule(readerRemoveSchema, removeReader, 'nothing'),
  groupCommandRule(noteOriginSchema, noteOrigin, 'nothing'),
] as const;
