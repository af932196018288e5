/**
 * Reads a server's profile, and gives it settings of its master. Nothing here uses MULTI, because a master whose memory is
 * full refuses every transaction, and raising its limit has to work then.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import type { Carry, ServerProfile } from '../../core/promotion/server-profile.ts';
import {
  COMPARED_NAMES,
  evictionReach,
  limitBytes,
  memoryLimitIn,
  memoryShortfall,
  OTHER_SETTINGS,
} from '../../core/promotion/server-settings.ts';
import type { Inheritance, ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import type { SettingValues } from '../../core/state/groups/server-notes-state.ts';
import { type InfoFields, integerField, parseInfo, versionOf } from '../info-report.ts';
import { setCommand } from '../managed-settings.ts';
import { readRenamedWrites } from '../needed-commands.ts';
import { failed, type Step, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import type { ControlConnection } from '../control-connection.ts';
import { carryUsers, readAccessList, serverUsers } from '../users/server-users.ts';
import { type ActionContext, expectIncarnation } from './context.ts';

const PROFILE_NAMES = [...COMPARED_NAMES, ...OTHER_SETTINGS.obeyed, 'replica-ignore-maxmemory'];
/** These come with a release, so the comparison of versions covers them. */
const BUILT_IN_MODULES = ['lua', 'vectorset'];

const countField = (fields: InfoFields, name: string): number =>
  Number(BigInt.asIntN(64, integerField(fields, name) ?? 0n));

const dataBytesOf = (fields: InfoFields): number =>
  countField(fields, 'used_memory') -
  countField(fields, 'mem_not_counted_for_evict') -
  countField(fields, 'mem_clients_normal');

/** Only the names that were asked for, and no longer than other nodes accept. */
async function readValues(session: ControlConnection, names: readonly string[]): Promise<Step<SettingValues>> {
  const found = await readSettings(session, names);
  if (!found.ok) return found;
  const sound = [...found.value].filter(
    ([name, value]) => names.includes(name) && value.length <= LIMITS.serverSettingCharacters,
  );
  return taken(Object.fromEntries(sound));
}

/** Every module has a line of the same name, so the parsed fields hold only the last. */
const modulesIn = (info: string): ServerProfile['modules'] =>
  [...info.matchAll(/^module:name=([^,\s]{1,64}),ver=(\d{1,16})/gm)]
    .map(([, name = '', version = '']) => ({ name, version }))
    .filter(({ name }) => !BUILT_IN_MODULES.includes(name))
    .slice(0, LIMITS.modulesPerServer);

/** `further`: settings to read beside those that are compared. */
export async function readProfile(
  context: ActionContext,
  session: ControlConnection,
  further: readonly string[] = [],
): Promise<Step<ServerProfile>> {
  const [entries, info, settings, renamedWrites] = await Promise.all([
    readAccessList(session),
    session.ask(['INFO', 'server', 'memory', 'stats', 'replication', 'modules', 'keyspace']),
    readValues(session, [...new Set([...PROFILE_NAMES, ...further])]),
    readRenamedWrites(session),
  ]);
  if (!entries.ok) return entries;
  if (!info.ok) return info;
  if (!settings.ok) return settings;
  const fields = parseInfo(String(info.value));
  const databases = [...fields.keys()].flatMap((name) => /^db(\d{1,10})$/.exec(name)?.[1] ?? []);
  const evictsAlone = fields.get('role') === 'slave' && settings.value['replica-ignore-maxmemory'] === 'no';
  return taken({
    version: versionOf(fields),
    settings: settings.value,
    users: serverUsers(context, entries.value),
    modules: modulesIn(String(info.value)),
    ...(renamedWrites && { renamedWrites }),
    dataBytes: dataBytesOf(fields),
    highestDatabase: Number(databases.at(-1) ?? 0),
    hasEvictedAlone: evictsAlone && countField(fields, 'evicted_keys') > 0,
    failedCommands: countField(fields, 'unexpected_error_replies'),
  });
}

/** One command, so the server takes all values or none. */
const setValues = async (session: ControlConnection, values: SettingValues): Promise<Step<unknown>> =>
  Object.keys(values).length === 0 ? taken(null) : session.ask(setCommand(Object.entries(values)));

export async function applyCarry(
  context: ActionContext,
  session: ControlConnection,
  carry: Carry,
): Promise<Step<unknown>> {
  const set = await setValues(session, carry.settings);
  return set.ok ? carryUsers(context, session, carry.users ?? []) : set;
}

/** One command each, so that a value which this release refuses keeps no other out. A later look names the difference. */
export async function setEach(session: ControlConnection, missed: SettingValues): Promise<Step<unknown>> {
  const answers = await Promise.all(Object.entries(missed).map((pair) => session.ask(setCommand([pair]))));
  return answers.find((answer) => !answer.ok && answer.reason !== 'refused') ?? taken(null);
}

/** The profile for the ten-second look, after the server has got the aligned settings that it had missed. */
export async function lookAtProfile(
  context: ActionContext,
  session: ControlConnection,
  { alignment }: Extract<ControlAction, { kind: 'check' }>,
): Promise<Step<ServerProfile>> {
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
  const profile = await readProfile(context, session.value, names);
  return profile.ok ? { kind: 'profiled', profile: profile.value } : failed(profile);
}

/** A slave of a full cache holds about its limit. One that holds more than this shows that its master had a higher one. */
const OVER_LIMIT = { factor: 1.25, slackBytes: 1024 * 1024 } as const;

/**
 * The settings that a candidate has to get before it is promoted, because a master evicts at once. Its memory limit is never
 * below the last master's. That one may have been raised since the last look, so the data in memory is a second bound.
 */
export async function settingsForPromotion(
  session: ControlConnection,
  inheritance: Inheritance | undefined,
): Promise<Step<SettingValues>> {
  if (inheritance === undefined) return taken({});
  const [found, fields] = await Promise.all([
    readValues(session, ['maxmemory', 'maxmemory-policy']),
    session.info(['memory']),
  ]);
  if (!found.ok) return found;
  if (!fields.ok) return fields;
  const { missed, memoryLimit } = inheritance;
  const own = memoryLimitIn({ ...found.value, ...missed });
  const needed = { ...missed, ...memoryShortfall(memoryLimit ?? own, own) };
  const limit = memoryLimitIn({ ...own, ...needed });
  const dataBytes = dataBytesOf(fields.value);
  const isOver = dataBytes > limitBytes(limit) * OVER_LIMIT.factor + OVER_LIMIT.slackBytes;
  if (!isOver || evictionReach(limit) === 0) return taken(needed);
  return taken({
    ...needed,
    maxmemory: String(Math.ceil(dataBytes * OVER_LIMIT.factor) + OVER_LIMIT.slackBytes),
  });
}
