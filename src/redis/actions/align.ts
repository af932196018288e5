/**
 * Reads a server's profile (version, settings, users and modules), and copies settings of its master to it. Nothing
 * here uses MULTI, because a master whose memory is full refuses every transaction, and raising its limit has to
 * work then.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlAction, ControlOutcome, Inheritance } from '../../core/promotion/control.ts';
import type { Carry, ServerProfile } from '../../core/promotion/server-profile.ts';
import {
  COMPARED_NAMES,
  evictionReach,
  limitBytes,
  memoryLimitIn,
  memoryShortfall,
  OTHER_SETTINGS,
} from '../../core/promotion/server-settings.ts';
import type { SettingValues } from '../../core/state/groups/server-notes-state.ts';
import type { ControlConnection } from '../control-connection.ts';
import { changeCountOf, type InfoFields, integerField, parseInfo, versionOf } from '../info-report.ts';
import { setCommand } from '../managed-settings.ts';
import { readRenamedWrites } from '../needed-commands.ts';
import { type ActionStep, failed, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { carryUsers, readAccessList, serverUsers } from '../users/server-users.ts';
import { type ActionContext, expectIncarnation } from './context.ts';

const PROFILE_NAMES = [...COMPARED_NAMES, ...OTHER_SETTINGS.obeyed, 'replica-ignore-maxmemory'];
/** These modules are part of the server's release, so comparing versions covers them. */
const BUILT_IN_MODULES = ['lua', 'vectorset'];

const countField = (fields: InfoFields, name: string): number =>
  Number(BigInt.asIntN(64, integerField(fields, name) ?? 0n));

export const hasEvicted = (stats: InfoFields): boolean => countField(stats, 'evicted_keys') > 0;

const dataBytesOf = (fields: InfoFields): number =>
  countField(fields, 'used_memory') -
  countField(fields, 'mem_not_counted_for_evict') -
  countField(fields, 'mem_clients_normal');

/** Keeps only the requested names, and only values short enough for a peer message. */
async function readValues(
  session: ControlConnection,
  names: readonly string[],
): Promise<ActionStep<SettingValues>> {
  const found = await readSettings(session, names);
  if (!found.ok) return found;
  const sound = [...found.value].filter(
    ([name, value]) => names.includes(name) && value.length <= LIMITS.serverSettingCharacters,
  );
  return taken(Object.fromEntries(sound));
}

/**
 * The modules in a raw `INFO` answer. Every module's line starts with `module:`, so `parseInfo` would keep only the
 * last.
 */
const modulesIn = (info: string): ServerProfile['modules'] =>
  [...info.matchAll(/^module:name=([^,\s]{1,64}),ver=(\d{1,16})/gm)]
    .map(([, name = '', version = '']) => ({ name, version }))
    .filter(({ name }) => !BUILT_IN_MODULES.includes(name))
    .slice(0, LIMITS.modulesPerServer);

type ProfileReading = {
  readonly profile: ServerProfile;
  /** The server's count of changed settings and users. The profile reflects at least that many changes. */
  readonly changeCount: number;
};

/**
 * Reads a server's version, settings, users and modules. `further` names settings to read beyond those that pollux
 * always compares within a group.
 */
export async function readProfile(
  context: ActionContext,
  session: ControlConnection,
  further: readonly string[] = [],
): Promise<ActionStep<ProfileReading>> {
  // INFO goes first, so that a change which the profile misses is not counted either. A probe then shows a higher
  // count, and the leader checks the server again.
  const [info, entries, settings, renamedWrites] = await Promise.all([
    session.ask(['INFO', 'server', 'memory', 'stats', 'replication', 'modules', 'keyspace', 'commandstats']),
    readAccessList(session),
    readValues(session, [...new Set([...PROFILE_NAMES, ...further])]),
    readRenamedWrites(session),
  ]);
  if (!entries.ok) return entries;
  if (!info.ok) return info;
  if (!settings.ok) return settings;
  const fields = parseInfo(String(info.value));
  const databases = [...fields.keys()].flatMap((name) => /^db(\d{1,10})$/.exec(name)?.[1] ?? []);
  const evictsAlone = fields.get('role') === 'slave' && settings.value['replica-ignore-maxmemory'] === 'no';
  const profile: ServerProfile = {
    version: versionOf(fields),
    settings: settings.value,
    users: serverUsers(context, entries.value),
    modules: modulesIn(String(info.value)),
    ...(renamedWrites && { renamedWrites }),
    dataBytes: dataBytesOf(fields),
    highestDatabase: Number(databases.at(-1) ?? 0),
    hasEvictedAlone: evictsAlone && hasEvicted(fields),
    failedCommands: countField(fields, 'unexpected_error_replies'),
  };
  return taken({ profile, changeCount: changeCountOf(fields) });
}

/** Sets all values with one `CONFIG SET`, so that the server accepts all of them or none. */
const setValues = async (session: ControlConnection, values: SettingValues): Promise<ActionStep<unknown>> =>
  Object.keys(values).length === 0 ? taken(null) : session.ask(setCommand(Object.entries(values)));

export async function applyCarry(
  context: ActionContext,
  session: ControlConnection,
  carry: Carry,
): Promise<ActionStep<unknown>> {
  const set = await setValues(session, carry.settings);
  return set.ok ? carryUsers(context, session, carry.users ?? []) : set;
}

/**
 * Sends one `CONFIG SET` per setting, so that a value which this Redis version refuses does not block the others. A
 * later check reports the remaining difference.
 */
export async function setEach(
  session: ControlConnection,
  missed: SettingValues,
): Promise<ActionStep<unknown>> {
  const answers = await Promise.all(Object.entries(missed).map((pair) => session.ask(setCommand([pair]))));
  return answers.find((answer) => !answer.ok && answer.reason !== 'refused') ?? taken(null);
}

/** Applies the group-wide setting changes that the server has missed, then reads its profile for the periodic check. */
export async function lookAtProfile(
  context: ActionContext,
  session: ControlConnection,
  { alignment }: Extract<ControlAction, { kind: 'check' }>,
): Promise<ActionStep<ProfileReading>> {
  const caughtUp = await setEach(session, alignment?.missed ?? {});
  return caughtUp.ok ? readProfile(context, session) : caughtUp;
}

export async function align(
  context: ActionContext,
  { expectedIncarnation, carry, names }: Extract<ControlAction, { kind: 'align' }>,
): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const expected = await expectIncarnation(session.value, expectedIncarnation);
  if (!expected.ok) return failed(expected);
  const applied = carry === null ? taken(null) : await applyCarry(context, session.value, carry);
  if (!applied.ok) return failed(applied);
  const reading = await readProfile(context, session.value, names);
  return reading.ok ? { kind: 'profiled', profile: reading.value.profile } : failed(reading);
}

/**
 * The margin by which a slave's data may exceed its own `maxmemory`. With equal limits, a slave holds at most about
 * that limit. If it exceeds the margin, its master must have had a higher limit.
 */
const OVER_LIMIT = { factor: 1.25, slackBytes: 1024 * 1024 } as const;

/** A server's own memory limit and eviction policy, and the size of its data. */
export type MemoryUse = { readonly limits: SettingValues; readonly dataBytes: number };

export async function readMemoryUse(session: ControlConnection): Promise<ActionStep<MemoryUse>> {
  const [limits, fields] = await Promise.all([
    readValues(session, ['maxmemory', 'maxmemory-policy']),
    session.info(['memory']),
  ]);
  if (!limits.ok) return limits;
  return fields.ok ? taken({ limits: limits.value, dataBytes: dataBytesOf(fields.value) }) : fields;
}

/**
 * The settings that a candidate needs before it is promoted, because a master starts evicting at once. Its
 * memory limit must not be below the old master's. That limit may have been raised since the last check, so
 * the amount of data in memory serves as a second lower bound.
 */
export function settingsForPromotion(
  { limits, dataBytes }: MemoryUse,
  inheritance: Inheritance | undefined,
): SettingValues {
  if (inheritance === undefined) return {};
  const { missed, memoryLimit } = inheritance;
  const own = memoryLimitIn({ ...limits, ...missed });
  const needed = { ...missed, ...memoryShortfall(memoryLimit ?? own, own) };
  const limit = memoryLimitIn({ ...own, ...needed });
  const isOver = dataBytes > limitBytes(limit) * OVER_LIMIT.factor + OVER_LIMIT.slackBytes;
  if (!isOver || evictionReach(limit) === 0) return needed;
  return {
    ...needed,
    maxmemory: String(Math.ceil(dataBytes * OVER_LIMIT.factor) + OVER_LIMIT.slackBytes),
  };
}
