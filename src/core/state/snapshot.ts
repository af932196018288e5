/**
 * The whole replicated state as bytes: a format byte and one JSON object. Equal states give equal bytes on every node, whatever
 * order they were built in. A snapshot is written and read in steps, and never exists as one string.
 *
 * This file checks only the shape; the disk log and the transport protect the bytes. A snapshot of an unknown
 * shape ends the process, because a node must not run on a partial state.
 */
import { z } from 'zod';
import { InvariantError } from '../primitives/assert.ts';
import { LIMITS } from '../primitives/limits.ts';
import { finish, type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { createMetadata } from './apply.ts';
import { EARLIER_FIELD_LEVELS, hasOriginalFormat } from './earlier/stored-states.ts';
import { JsonCursor } from './json-cursor.ts';
import {
  FIELD_NAMES,
  type FieldName,
  fieldNamed,
  type MetadataState,
  type MutableMetadata,
} from './state.ts';
import type { JsonPieces } from './state-field.ts';

/**
 * The first byte of a snapshot. It differs once the feature level is raised, so that the first release reports
 * an unknown format instead of a damaged snapshot.
 */
const FORMATS = { original: 1, withLevel: 2 } as const;

const encoder = new TextEncoder();
const fieldNameSchema = z.string();

/** The feature level from which snapshots have the field. */
const levelOf = (name: FieldName): number => fieldNamed(name).level ?? EARLIER_FIELD_LEVELS[name] ?? 0;

/**
 * The snapshot's text in pieces. Fields above the current feature level are left out, so that a node can still be
 * rolled back to the older release.
 */
function* piecesOf(state: MetadataState): JsonPieces {
  const known = FIELD_NAMES.filter((name) => levelOf(name) <= state.featureLevel);
  // All fields are captured before the first pause.
  const captured = known.map((name) => ({ name, pieces: fieldNamed(name).write(state[name]) }));
  let opening = `${String.fromCharCode(hasOriginalFormat(state) ? FORMATS.original : FORMATS.withLevel)}{`;
  for (const { name, pieces } of captured) {
    yield `${opening}"${name}":`;
    yield* pieces;
    opening = ',';
  }
  yield '}';
}

/**
 * The snapshot of the state as it is when the first slice is taken; the state may change between slices. Each slice
 * takes about `workBytes` of work, and is empty if all that work went into sorting keys.
 */
export function* snapshotSlices(
  state: MetadataState,
  workBytes: number = LIMITS.snapshotSliceBytes,
): Generator<Uint8Array, void, void> {
  let text = '';
  let doneBytes = 0;
  for (const piece of piecesOf(state)) {
    if (typeof piece === 'string') text += piece;
    doneBytes += typeof piece === 'string' ? piece.length + VALUE_WORK_BYTES : piece;
    if (doneBytes < workBytes) continue;
    yield encoder.encode(text);
    text = '';
    doneBytes = 0;
  }
  yield encoder.encode(text);
}

/**
 * Writes the snapshot into one array, yielding between slices. If `expectedBytes` is large enough, no byte is
 * copied twice. A generous estimate is cheap, because the system commits memory only as it is written.
 */
export function* writeSnapshot(
  state: MetadataState,
  expectedBytes: number,
  workBytes: number = LIMITS.snapshotSliceBytes,
): Steps<Uint8Array> {
  let data: Uint8Array = new Uint8Array(0);
  let length = 0;
  for (const slice of snapshotSlices(state, workBytes)) {
    // Most snapshots are a single slice.
    if (length === 0) data = slice;
    else yield workBytes;
    if (length + slice.length > data.length) {
      const neededBytes = length + slice.length;
      const larger = new Uint8Array(neededBytes <= expectedBytes ? expectedBytes : 2 * neededBytes);
      larger.set(data);
      data = larger;
    }
    data.set(slice, length);
    length += slice.length;
  }
  return data.subarray(0, length);
}

/** What is wrong with a snapshot, and in which field. */
type Damage = { readonly field: string; readonly why: string };

/**
 * Reads the `wanted` fields into `store`, or all of them. A snapshot of a lower feature level lacks the later
 * fields.
 */
function* readFields(
  encoded: Uint8Array,
  store: Record<FieldName, unknown>,
  wanted: readonly FieldName[] | null,
): Steps<Damage | null> {
  const cursor = new JsonCursor(encoded, 1);
  const unread = new Set(wanted ?? FIELD_NAMES);
  let field = 'its start';
  try {
    cursor.expect('{');
    do {
      field = cursor.value(fieldNameSchema);
      cursor.expect(':');
      const name = field as FieldName;
      if (unread.delete(name)) store[name] = yield* fieldNamed(name).read(cursor);
      else if (wanted === null) return { field, why: 'the field is unknown, or stands twice' };
      else cursor.skip();
    } while (cursor.takes(','));
    cursor.expect('}');
  } catch (error) {
    return { field, why: `${error instanceof Error ? error.message : error} (byte ${cursor.offset})` };
  }
  if (cursor.offset !== encoded.length) return { field: 'its end', why: 'further bytes follow' };
  const missing = [...unread].find((name) => levelOf(name) === 0);
  return missing === undefined ? null : { field: missing, why: 'the field is missing' };
}

/**
 * Decodes a snapshot, and throws InvariantError unless it is one of this release or an older one. With `wanted`,
 * all other fields are skipped without yielding, and stay empty.
 */
export function* readSnapshot(
  encoded: Uint8Array,
  wanted: readonly FieldName[] | null = null,
): Steps<MutableMetadata> {
  const [format] = encoded;
  if (format !== FORMATS.original && format !== FORMATS.withLevel) {
    const known = Object.values(FORMATS).join(' and ');
    throw new InvariantError(
      `the snapshot is of format ${format ?? 'none'}; this release reads formats ${known}`,
    );
  }
  const store = createMetadata();
  const damage = yield* readFields(encoded, store, wanted);
  if (damage === null) return store;
  // Fields of a later release look like damage, and may precede `featureLevel`. So read that field to tell
  // the two cases apart.
  const ofLevel = yield* readFields(encoded, store, ['featureLevel']);
  if (ofLevel?.field === 'featureLevel')
    throw new InvariantError(`the snapshot is not one of this release: ${ofLevel.why}`);
  throw new InvariantError(`the snapshot is damaged at ${damage.field}: ${damage.why}`);
}

export const restoreSnapshot = (encoded: Uint8Array): MutableMetadata => finish(readSnapshot(encoded));
