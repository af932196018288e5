/** The commands that record how servers differ from their master. They are accepted even during a failover. */
import { z } from 'zod';
import type { Incarnation } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import type { MutableMetadata, Replica } from '../state.ts';
import {
  detailSchema,
  groupKeySchema,
  incarnationSchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { requireGroup } from './group-changes.ts';
import {
  memoryLimitSchema,
  type SettingValues,
  serverNotesSchema,
  settingValuesSchema,
} from './server-notes-state.ts';

/** Whether clients are told of this server while it is a slave. */
export const isAnnounced = ({ notes }: Replica): boolean => notes?.isHidden !== true;

/** The settings from `pollux group align` that this process lacks, because it was down or has restarted since. */
export const missedSettings = ({ pendingAlignment }: Replica, incarnation: Incarnation): SettingValues =>
  pendingAlignment === undefined || pendingAlignment.heldBy === incarnation ? {} : pendingAlignment.settings;

/** Replaces the notes of the listed servers, and the group's memory limit unless `memoryLimit` is null. */
const noteServersSchema = z.strictObject({
  type: z.literal('group.noteServers'),
  key: groupKeySchema,
  memoryLimit: memoryLimitSchema.nullable(),
  servers: z.array(z.strictObject({ replica: replicaIdSchema, notes: serverNotesSchema })),
});

function noteServers(store: MutableMetadata, command: Replicated<typeof noteServersSchema>): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const replicas = found.value.replicas.map((one) => {
    const notes = command.servers.find(({ replica }) => replica === one.id)?.notes;
    if (notes === undefined) return one;
    const { notes: _replaced, ...plain } = one;
    return Object.keys(notes).length === 0 ? plain : { ...plain, notes };
  });
  const { memoryLimit } = command;
  store.groups.set(command.key, {
    ...found.value,
    replicas,
    ...(memoryLimit === null ? {} : { memoryLimit }),
  });
  return accepted(null);
}

/** Records that `pollux group align` has changed these servers' settings in memory. Their files are written later. */
const alignSchema = z.strictObject({
  type: z.literal('group.align'),
  key: groupKeySchema,
  id: recordIdSchema,
  settings: settingValuesSchema,
  servers: z.array(z.strictObject({ replica: replicaIdSchema, heldBy: incarnationSchema.nullable() })),
  memoryLimit: memoryLimitSchema,
  detail: detailSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function align(store: MutableMetadata, command: Replicated<typeof alignSchema>): Result<null> {
  const { key, id, memoryLimit, detail, by, wallMs } = command;
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const replicas = found.value.replicas.map((one) => {
    const server = command.servers.find(({ replica }) => replica === one.id);
    if (server === undefined) return one;
    const earlier = one.pendingAlignment;
    const heldBy = earlier === undefined || earlier.heldBy === server.heldBy ? server.heldBy : null;
    return {
      ...one,
      pendingAlignment: { id, settings: { ...earlier?.settings, ...command.settings }, heldBy },
    };
  });
  const full = replicas.find(
    (one) => Object.keys(one.pendingAlignment?.settings ?? {}).length > LIMITS.serverSettings,
  );
  if (full !== undefined) {
    const why =
      `More than ${LIMITS.serverSettings} settings would be waiting to be written to the ` +
      `configuration file of ${full.id}, so the new ones are in memory only.`;
    return refused('limitReached', `${why} Let it run as a slave, then align again.`);
  }
  store.groups.set(key, { ...found.value, replicas, memoryLimit });
  addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

/** Records that a server's file now has the settings of the `group align` with this `id`. Newer ones stay pending. */
const noteAlignedSchema = z.strictObject({
  type: z.literal('group.noteAligned'),
  key: groupKeySchema,
  replica: replicaIdSchema,
  id: recordIdSchema,
});

function noteAligned(store: MutableMetadata, command: Replicated<typeof noteAlignedSchema>): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const replicas = found.value.replicas.map((one) => {
    const { pendingAlignment, ...aligned } = one;
    return one.id === command.replica && pendingAlignment?.id === command.id ? aligned : one;
  });
  store.groups.set(command.key, { ...found.value, replicas });
  return accepted(null);
}

export const SERVER_NOTES_COMMANDS = [
  groupCommandRule(noteServersSchema, noteServers, 'routes'),
  groupCommandRule(alignSchema, align, 'nothing'),
  groupCommandRule(noteAlignedSchema, noteAligned, 'nothing'),
] as const;
