/**
 * The periodic check that a server of a running group is still configured as safe failover requires:
 * settings, users, replicas and Sentinels. What is in memory and safe to repair is repaired at once; the rest
 * is reported.
 *
 * It grants nothing that the leader did not name. The replication and producer users are those of the action,
 * which the leader takes from the master's last confirmation.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import type {
  ControlAction,
  ControlOutcome,
  ServerCheck,
  SettingDeviation,
} from '../../core/promotion/control.ts';
import type { ServerProfile } from '../../core/promotion/server-profile.ts';
import {
  type AccessEntry,
  closeOtherAccounts,
  derivePassword,
  isGrant,
  isPolluxUser,
  KEEPER_USER,
  keeperRules,
  PROBE_USER,
  parseAccessEntry,
  probeRules,
  restrictedRules,
  takesPassword,
} from '../access-rules.ts';
import type { RedisCommand } from '../connections.ts';
import { accountCommands, type ControlConnection } from '../control-connection.ts';
import { counterField } from '../info-report.ts';
import { FENCED_SETTINGS, MANAGED_SETTINGS, setCommand, timeFenceSettings } from '../managed-settings.ts';
import { tryNeededCommands } from '../needed-commands.ts';
import { type ActionStep, failed, type Stop, stop, taken } from '../outcome.ts';
import { keptCommands, mayRun, readSettings } from '../prepare.ts';
import { writeServerFile } from '../server-file.ts';
import { renewUsers } from '../users/renewal.ts';
import { hasEvicted, lookAtProfile } from './align.ts';
import { type ActionContext, expectIncarnation, grantChange, killUnknownClients } from './context.ts';
import { watchedBySentinel } from './inspect.ts';
import { closeRoomLeftOpen } from './room.ts';

/**
 * The `INFO` counters that reveal whether somebody made a server rewrite its configuration or ACL file. Redis
 * cannot show its files, but it counts the commands that it ran. On a managed server, only pollux may run these
 * two.
 */
const WRITES_FILE = ['cmdstat_config|rewrite', 'cmdstat_acl|save'] as const;

/** Reads the server's count of file rewrites. `CONFIG RESETSTAT` resets it to 0. */
async function readFileWrites(session: ControlConnection): Promise<ActionStep<number>> {
  const fields = await session.info(['commandstats']);
  return fields.ok ? taken(sum(WRITES_FILE.map((name) => counterField(fields.value, name)))) : fields;
}

type Check = Extract<ControlAction, { kind: 'check' }>;
/** A deviation, and the commands that repair it. `repair` is empty if no command can. */
type Deviation = Omit<SettingDeviation, 'mended'> & { readonly repair: readonly RedisCommand[] };

const PUT_RIGHT = 'find out who changed it';

/**
 * The settings that the server should have. A master has its group's `min-replicas-to-write` and
 * `min-replicas-max-lag`. Any other server has a `min-replicas-to-write` that cannot be met.
 */
const settingsOf = ({ master }: Check): readonly (readonly [string, string])[] => [
  ...MANAGED_SETTINGS.filter(([name]) => name !== 'min-replicas-max-lag'),
  ...(master === null ? FENCED_SETTINGS : timeFenceSettings(master.producer.timeFence)),
];

async function settingDeviations(
  session: ControlConnection,
  action: Check,
): Promise<ActionStep<readonly Deviation[]>> {
  const wanted = settingsOf(action);
  const found = await readSettings(
    session,
    wanted.map(([name]) => name),
  );
  if (!found.ok) return found;
  return taken(
    wanted
      .filter(([name, value]) => found.value.get(name) !== value)
      .map(([name, value]) => ({
        what: name,
        expected: value,
        found: found.value.get(name) ?? 'unknown',
        advice: PUT_RIGHT,
        repair: [setCommand([[name, value]])],
      })),
  );
}

/**
 * Finds users with too many rights: any user outside of pollux that may replicate, and `default` if it may run
 * administrative commands.
 */
async function rightDeviations(
  { settings, target }: ActionContext,
  session: ControlConnection,
  names: readonly string[],
): Promise<ActionStep<readonly Deviation[]>> {
  const deviations: Deviation[] = [];
  for (const name of names.filter((user) => !isPolluxUser(user))) {
    const replicates = await mayRun(session, name, ['PSYNC', '?', '-1']);
    if (!replicates.ok) return replicates;
    if (!replicates.value) continue;
    deviations.push({
      what: `user ${name}`,
      expected: 'no replication',
      found: 'may replicate, and so satisfy WAIT',
      advice: PUT_RIGHT,
      repair: closeOtherAccounts([name]),
    });
  }
  const configures = await mayRun(session, 'default', ['CONFIG', 'REWRITE']);
  if (!configures.ok) return configures;
  if (!configures.value) return taken(deviations);
  const kept = await keptCommands(session);
  if (!kept.ok) return kept;
  deviations.push({
    what: 'user default',
    expected: 'no administrative commands',
    found: 'may administrate',
    advice: PUT_RIGHT,
    // Recreate the keeper and the probe user first. If they were deleted since they were read, restricting
    // `default` would lock pollux out.
    repair: [
      ...accountCommands(settings, target, [KEEPER_USER, PROBE_USER]),
      ['ACL', 'SETUSER', 'default', ...restrictedRules(kept.value)],
    ],
  });
  return taken(deviations);
}

/**
 * The operator's users, apart from `default`, that may run `CONFIG REWRITE`. The leader watches this list for new
 * ones.
 */
async function administratorsAmong(
  session: ControlConnection,
  names: readonly string[],
): Promise<ActionStep<readonly string[]>> {
  const administrators: string[] = [];
  for (const name of names.filter((user) => !isPolluxUser(user) && user !== 'default')) {
    const configures = await mayRun(session, name, ['CONFIG', 'REWRITE']);
    if (!configures.ok) return configures;
    if (configures.value) administrators.push(name);
  }
  return taken(administrators);
}

function standingUserDeviations(
  context: ActionContext,
  entries: readonly AccessEntry[],
): readonly Deviation[] {
  const standing = [
    [KEEPER_USER, keeperRules],
    [PROBE_USER, probeRules],
  ] as const;
  return standing.flatMap(([name, rules]) => {
    const password = derivePassword(context.settings.steeringSecret, context.target, name);
    const entry = entries.find((candidate) => candidate.name === name) ?? null;
    if (entry !== null && takesPassword(entry, password)) return [];
    return [
      {
        what: `user ${name}`,
        expected: 'there, with the password of this steering secret',
        found: entry === null ? 'missing' : 'off, or with another password',
        advice: PUT_RIGHT,
        repair: [['ACL', 'SETUSER', name, ...rules(password, context.target.version)]],
      },
    ];
  });
}

/** Checks on a master that exactly the users that the leader named may replicate and write. */
async function grantDeviations(
  context: ActionContext,
  session: ControlConnection,
  action: Check,
  users: readonly string[],
): Promise<ActionStep<readonly Deviation[]>> {
  if (action.master === null) return taken([]);
  const { members, producer } = action.master;
  const { removals, additions } = grantChange(context, users, members, producer);
  const wanted = additions.map(([, , name = '']) => name).sort();
  const found = users.filter(isGrant).sort();
  const deviations: Deviation[] = [];
  if (wanted.join(' ') !== found.join(' ')) {
    deviations.push({
      what: 'users that replicate or produce',
      expected: wanted.join(', '),
      found: found.join(', ') || 'none',
      advice: found.length === 0 ? 'ACL LOAD deletes them; change users with ACL SETUSER instead' : PUT_RIGHT,
      repair: [...removals, ...additions],
    });
  }
  const unknownPeers = await killUnknownClients(session, members);
  if (!unknownPeers.ok) return unknownPeers;
  if (unknownPeers.value.length > 0) {
    deviations.push({
      what: 'replicas attached',
      expected: 'members of the sync set only',
      found: `${unknownPeers.value.length} as another user`,
      advice: PUT_RIGHT,
      repair: unknownPeers.value,
    });
  }
  return taken(deviations);
}

async function sentinelDeviations(session: ControlConnection): Promise<ActionStep<readonly Deviation[]>> {
  const watched = await watchedBySentinel(session);
  if (!watched.ok) return watched;
  if (!watched.value) return taken([]);
  return taken([
    {
      what: 'Sentinel',
      expected: 'none watches the server',
      found: 'one does, and would move the master by itself',
      advice: 'run SENTINEL REMOVE for this master on every Sentinel',
      repair: [],
    },
  ]);
}

async function lookAround(
  context: ActionContext,
  session: ControlConnection,
  action: Check,
  entries: readonly AccessEntry[],
): Promise<ActionStep<readonly Deviation[]>> {
  const names = entries.map(({ name }) => name);
  const deviations: Deviation[] = [...standingUserDeviations(context, entries)];
  const looks = [
    () => settingDeviations(session, action),
    () => rightDeviations(context, session, names),
    () => grantDeviations(context, session, action, names),
    () => sentinelDeviations(session),
  ];
  for (const look of looks) {
    const found = await look();
    if (!found.ok) return found;
    deviations.push(...found.value);
  }
  return taken(deviations);
}

/** Runs each repair on its own, so that a refused one does not prevent the others. */
async function repair(
  session: ControlConnection,
  deviations: readonly Deviation[],
): Promise<readonly SettingDeviation[]> {
  const findings: SettingDeviation[] = [];
  for (const { repair: commands, ...finding } of deviations) {
    const mended = commands.length === 0 ? null : await session.transact(commands);
    const refused = mended?.ok === false ? ` (the repair failed: ${mended.detail})` : '';
    findings.push({ ...finding, advice: `${finding.advice}${refused}`, mended: mended?.ok === true });
  }
  return findings;
}

/**
 * A slave may have evicted keys between the reading of its profile and the repair of `replica-ignore-maxmemory`. No
 * later check could tell, because the setting is right again by then.
 */
async function withLateEvictions(
  session: ControlConnection,
  { master }: Check,
  profile: ServerProfile,
  findings: readonly SettingDeviation[],
): Promise<ActionStep<ServerProfile>> {
  if (master !== null || !findings.some(({ what }) => what === 'replica-ignore-maxmemory'))
    return taken(profile);
  const fields = await session.info(['stats']);
  if (!fields.ok) return fields;
  return taken({ ...profile, hasEvictedAlone: hasEvicted(fields.value) });
}

export async function check(context: ActionContext, action: Check): Promise<ControlOutcome> {
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const [report] = await Promise.all([
    expectIncarnation(session, action.expectedIncarnation),
    closeRoomLeftOpen(session),
  ]);
  if (!report.ok) return failed(report);
  const isMaster = report.value.role === 'master';
  if (isMaster !== (action.master !== null))
    return failed(stop('mismatch', 'notVerified', `it is a ${report.value.role}`));
  const renewed = await renewUsers(context, session, action.expectedIncarnation);
  if (!renewed.ok) return failed(renewed);
  const reading = await lookAtProfile(context, session, action);
  if (!reading.ok) return failed(reading);
  const lines = await session.askForStrings(['ACL', 'LIST']);
  if (!lines.ok) return failed(lines);
  const entries = lines.value.flatMap((line) => parseAccessEntry(line) ?? []);
  const administrators = await administratorsAmong(
    session,
    entries.map(({ name }) => name),
  );
  if (!administrators.ok) return failed(administrators);
  const deviations = await lookAround(context, session, action, entries);
  if (!deviations.ok) return failed(deviations);
  const findings = [...renewed.value.findings, ...(await repair(session, deviations.value))];
  const latest = await withLateEvictions(session, action, reading.value.profile, findings);
  if (!latest.ok) return failed(latest);
  const [before] = await Promise.all([readFileWrites(session), tryNeededCommands(session)]);
  if (!before.ok) return failed(before);
  const found = {
    profile: latest.value,
    changeCount: reading.value.changeCount,
    usersRevision: renewed.value.revision ?? undefined,
    findings,
    administrators: administrators.value,
    fileWrites: before.value,
    fileWritten: false,
  };
  const follows = report.value.follows?.address ?? null;
  if (!action.writeFile || follows === null) return checked(found);
  const fileWrites = await writeFile(context, session, follows);
  if (fileWrites.ok) return checked({ ...found, fileWrites: fileWrites.value, fileWritten: true });
  // A newer leader controls the server now, and will check it itself.
  if (fileWrites.reason === 'superseded') return failed(fileWrites);
  return checked({ ...found, findings: [fileNotWritten(fileWrites), ...findings] });
}

/** Truncates the lists to what one peer message may carry. */
const checked = ({ findings, administrators, ...file }: ServerCheck): ControlOutcome => ({
  kind: 'checked',
  check: {
    findings: findings.slice(0, LIMITS.findingsPerCheck),
    administrators: administrators.slice(0, LIMITS.administratorsPerCheck),
    ...file,
  },
});

const fileNotWritten = ({ code, detail }: Stop): SettingDeviation => ({
  what: 'configuration file',
  expected: 'written again, so that the server boots fenced',
  found: 'not written',
  mended: false,
  advice: `${code}: ${detail}`,
});

/**
 * Rewrites a slave's configuration file, and returns the server's count of file writes afterwards. `follows` is the
 * slave's master.
 */
async function writeFile(
  context: ActionContext,
  session: ControlConnection,
  follows: string,
): Promise<ActionStep<number>> {
  const written = await writeServerFile(context, session, { followed: follows });
  if (!written.ok) return written;
  const opened = await context.session();
  return opened.ok ? readFileWrites(opened.value) : opened;
}
