/**
 * Turns an `INFO` answer into a report. Unknown lines are ignored, because the answer differs between
 * versions and roles. A missing line gets a conservative default. Where a guess could make the report wrong,
 * there is no report.
 */
import type { DiskFailure, ServerReport, ServerTraits } from '../core/detection/evidence.ts';
import { incarnation, lineage } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { sum } from '../core/primitives/lists.ts';
import { DEFAULT_PRIORITY } from '../core/promotion/eligibility.ts';
import { VALKEY } from '../core/promotion/server-profile.ts';
import { REDIS_LIMITS } from './limits.ts';

export type InfoFields = ReadonlyMap<string, string>;

/** The sections that a report needs, in one command. */
export const REPORT_SECTIONS = ['server', 'replication', 'persistence', 'keyspace'] as const;
/** A probe also reads the error counters, because nothing else shows that a master refuses writes. */
export const REPORT_COMMAND: readonly string[] = ['INFO', ...REPORT_SECTIONS, 'errorstats'];

export function parseInfo(text: string): InfoFields {
  const fields = new Map<string, string>();
  for (const line of text.split('\n', REDIS_LIMITS.infoLines)) {
    if (line.length > REDIS_LIMITS.infoLineCharacters) continue;
    const colon = line.indexOf(':');
    if (colon > 0 && !line.startsWith('#')) fields.set(line.slice(0, colon), line.slice(colon + 1).trimEnd());
  }
  return fields;
}

/** Patterns for the names of all fields that a probe reads. */
const PROBED_FIELDS = [
  '(?:redis|valkey)_version',
  'run_id',
  'server_time_usec',
  'config_file',
  '(?:async_)?loading',
  'rdb_(?:saves|last_save_time|changes_since_last_save|last_bgsave_status)',
  'aof_(?:enabled|current_size|buffer_length|base_size|rewrite_in_progress|rewrite_scheduled|last_write_status)',
  'role',
  'master_\\w+',
  'slave_(?:repl_offset|priority)',
  'replica_announced',
  'connected_slaves',
  'min_slaves_good_slaves',
  'second_repl_offset',
  'repl_backlog_(?:active|histlen)',
  'slave\\d+',
  'errorstat_(?:OOM|NOREPLICAS|MISCONF)',
  'total_connections_received',
  'rejected_connections',
  'cmdstat_(?:config|acl)\\|\\w+',
  'db\\d+',
];
const PROBED_LINE = new RegExp(`\\n(${PROBED_FIELDS.join('|')}):([^\\r\\n]*)`, 'g');

/** Like `parseInfo`, for only the third of the fields that a probe reads. Parsing is the largest cost of a probe. */
export function parseProbedInfo(text: string): InfoFields {
  const fields = new Map<string, string>();
  const lines = text.startsWith('#') ? text : `\n${text}`;
  PROBED_LINE.lastIndex = 0;
  for (let count = 0; count < REDIS_LIMITS.infoLines; count += 1) {
    const match = PROBED_LINE.exec(lines);
    if (match === null) break;
    if (match[0].length <= REDIS_LIMITS.infoLineCharacters) fields.set(match[1] ?? '', match[2] ?? '');
  }
  return fields;
}

/** A counter of the sections `commandstats` and `errorstats`, which leave out those that are 0. */
export const counterField = (fields: InfoFields, name: string): number =>
  Number(/^(?:calls|count)=(\d{1,15})/.exec(fields.get(name) ?? '')?.[1] ?? 0);

/** How often the process was told to change a setting or a user. */
export const changeCountOf = (fields: InfoFields): number =>
  sum(
    ['config|set', 'acl|setuser', 'acl|deluser', 'acl|load'].map((command) =>
      counterField(fields, `cmdstat_${command}`),
    ),
  );

export function integerField(fields: InfoFields, name: string): bigint | null {
  const text = fields.get(name);
  return text !== undefined && /^-?\d+$/.test(text) ? BigInt(text) : null;
}

/**
 * A copy of a part of the answer. V8 makes a substring point into its whole, so every report would otherwise keep
 * kilobytes alive until the next probe, and each garbage collection would have to move them.
 */
export const detached = (text: string): string => ` ${text}`.slice(1);

const isSet = (fields: InfoFields, name: string): boolean => fields.get(name) === '1';

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

const addressOf = (host: string, port: string): string =>
  detached(`${host.includes(':') ? `[${host}]` : host}:${port}`);

function follows(fields: InfoFields): ServerReport['follows'] {
  return {
    address: addressOf(fields.get('master_host') ?? '', fields.get('master_port') ?? ''),
    linkUp: fields.get('master_link_status') === 'up',
    syncing: isSet(fields, 'master_sync_in_progress'),
    lastReceivedSecondsAgo: Number(integerField(fields, 'master_last_io_seconds_ago') ?? -1n),
  };
}

/**
 * A slave's offset is how much of its master's stream it has processed (`slave_repl_offset`). Its
 * `master_repl_offset` keeps the old value during a full resync. A slave that has never synchronised reports
 * 1 although it holds nothing of any stream, so that counts as 0. Its `master_repl_offset` is 0 then, except
 * on Redis 8 after a start from an append-only file, where it continues under a new replication id.
 */
function offsetOf(fields: InfoFields, role: ServerReport['role']): bigint | null {
  const own = integerField(fields, 'master_repl_offset');
  if (role === 'master') return own;
  const processed = integerField(fields, 'slave_repl_offset');
  if (processed === null || own === null || hasBacklog(fields)) return processed;
  if (processed === 1n) return 0n;
  if (own < processed) return own;
  return processed;
}

/**
 * True if the server has a replication backlog. Without one, a master's replication id changes as soon as the first
 * replica attaches.
 */
export const hasBacklog = (fields: InfoFields): boolean => isSet(fields, 'repl_backlog_active');

/**
 * True if the report fits the limits of peer messages and of the log. The answer may come from a program that
 * is not Redis, and a value outside those limits would break the connections between the nodes.
 */
function isSound(report: ServerReport): boolean {
  const { incarnation, lineage, secondLineage, follows, offset, secondOffset, connectedSlaves } = report;
  return (
    [incarnation, lineage, secondLineage ?? '', follows?.address ?? ''].every(
      (word) => word.length <= LIMITS.opaqueCharacters,
    ) &&
    [offset, secondOffset].every((bytes) => bytes >= 0n && bytes <= LARGEST_OFFSET) &&
    [connectedSlaves, follows?.lastReceivedSecondsAgo ?? 0].every(Number.isSafeInteger) &&
    connectedSlaves >= 0
  );
}

function goodSlaves(fields: InfoFields): Pick<ServerReport, 'goodSlaves'> {
  const count = Number(fields.get('min_slaves_good_slaves'));
  return isCount(count) ? { goodSlaves: count } : {};
}

function refusals(
  fields: InfoFields,
): Pick<ServerReport, 'outOfMemoryErrors' | 'refusedWrites' | 'connections'> {
  const outOfMemoryErrors = counterField(fields, 'errorstat_OOM');
  const refusedWrites =
    counterField(fields, 'errorstat_NOREPLICAS') + counterField(fields, 'errorstat_MISCONF');
  const accepted = Number(fields.get('total_connections_received'));
  const refused = Number(fields.get('rejected_connections'));
  return {
    ...(outOfMemoryErrors > 0 && { outOfMemoryErrors }),
    ...(refusedWrites > 0 && { refusedWrites }),
    ...(isCount(accepted) && isCount(refused) && { connections: { accepted, refused } }),
  };
}

const SLAVE_LINE = /^ip=([^,]{0,255}),port=(\d{1,5}),state=(\w+),offset=(\d{1,19})/;

/** The list is left out unless it is complete, because a slave that is missing from it counts as not acknowledging. */
function slaveLags(
  fields: InfoFields,
  { offset, connectedSlaves }: ServerReport,
): Pick<ServerReport, 'slaveLags'> {
  if (connectedSlaves > LIMITS.replicasPerGroup) return {};
  const lags: { address: string; bytes: number }[] = [];
  for (let index = 0; index < connectedSlaves; index += 1) {
    const [, host = '', port = '', state, acknowledged] =
      SLAVE_LINE.exec(fields.get(`slave${index}`) ?? '') ?? [];
    if (acknowledged === undefined) return {};
    const bytes = Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, Number(offset - BigInt(acknowledged))));
    if (state === 'online') lags.push({ address: addressOf(host, port), bytes });
  }
  return { slaveLags: lags };
}

/** Redis counts in signed 64 bits. */
const LARGEST_OFFSET = 2n ** 63n - 1n;

/** Redis shows a missing id as forty zeros. */
const hasSecondLineage = (id: string | undefined): id is string => id !== undefined && /[^0]/.test(id);

/**
 * Key count and time of the last save, which help an operator to choose a master by hand. They are reported
 * only for a slave whose link is down, to save memory and traffic. Redis reports its start time as a save, so
 * only a later save counts.
 */
function holdings(fields: InfoFields, report: ServerReport): Pick<ServerReport, 'holds'> {
  if (report.follows === null || report.follows.linkUp || report.loading) return {};
  const saves = integerField(fields, 'rdb_saves') ?? 0n;
  const savedAt = new Date(Number(integerField(fields, 'rdb_last_save_time')) * 1_000);
  const isKnown = saves > 0n && !Number.isNaN(savedAt.getTime());
  const backlogBytes = Number(fields.get('repl_backlog_histlen'));
  const backlog = Number.isSafeInteger(backlogBytes) && backlogBytes > 0 ? { backlogBytes } : {};
  return {
    holds: { keys: Number(countKeys(fields)), lastSave: isKnown ? savedAt.toISOString() : null, ...backlog },
  };
}

/**
 * The key count, unsaved changes and AOF size. They are omitted if a number is missing or impossible, because these
 * numbers are written to the Raft log.
 */
function disk(fields: InfoFields): Pick<ServerReport, 'disk'> {
  const count = (name: string): number => Number(fields.get(name));
  const keys = Number(countKeys(fields));
  const unsavedChanges = count('rdb_changes_since_last_save');
  const appendOnlyFile = isSet(fields, 'aof_enabled')
    ? {
        // The replication offset includes writes that are still in the AOF buffer, so count those too.
        bytes: count('aof_current_size') + count('aof_buffer_length'),
        baseBytes: count('aof_base_size'),
        isRewriting: isSet(fields, 'aof_rewrite_in_progress') || isSet(fields, 'aof_rewrite_scheduled'),
      }
    : null;
  const counts = [keys, unsavedChanges, appendOnlyFile?.bytes ?? 0, appendOnlyFile?.baseBytes ?? 0];
  return counts.every(isCount) ? { disk: { keys, unsavedChanges, appendOnlyFile } } : {};
}

/**
 * Builds a server's report from `INFO`. Null if the answer is not that of a master or slave, or holds impossible
 * values. `second_repl_offset` is the first byte that is not shared with the former replication id; the report
 * holds the last shared byte.
 */
export function serverReport(fields: InfoFields): ServerReport | null {
  const role = fields.get('role');
  const runId = fields.get('run_id');
  const replicationId = fields.get('master_replid');
  if ((role !== 'master' && role !== 'slave') || !runId || !replicationId) return null;
  const offset = offsetOf(fields, role);
  if (offset === null) return null;
  const secondId = fields.get('master_replid2');
  const firstUnshared = integerField(fields, 'second_repl_offset') ?? 0n;
  const report: ServerReport = {
    incarnation: incarnation(detached(runId)),
    role,
    loading: isSet(fields, 'loading') || isSet(fields, 'async_loading'),
    lineage: lineage(detached(replicationId)),
    secondLineage: hasSecondLineage(secondId) ? lineage(detached(secondId)) : null,
    secondOffset: firstUnshared > 0n ? firstUnshared - 1n : 0n,
    offset,
    follows: role === 'slave' ? follows(fields) : null,
    connectedSlaves: Number(integerField(fields, 'connected_slaves') ?? 0n),
    epoch: null,
  };
  if (!isSound(report)) return null;
  const ofRole =
    role === 'master'
      ? { ...goodSlaves(fields), ...refusals(fields), ...slaveLags(fields, report) }
      : holdings(fields, report);
  // Spreading the report would copy it on a slow path of V8, for each of hundreds of probes a second.
  return Object.assign(report, ofRole, traitsOf(fields), disk(fields));
}

/**
 * The persistence file (AOF or snapshot) whose last write failed, or null. Whether the server then refuses writes
 * depends on its settings.
 */
export function failedFile(fields: InfoFields): DiskFailure | null {
  if (isSet(fields, 'aof_enabled') && fields.get('aof_last_write_status') === 'err') return 'appendOnlyFile';
  return fields.get('rdb_last_bgsave_status') === 'err' ? 'snapshot' : null;
}

/** Keys over all databases. A field of the keyspace section looks like `db0:keys=2,expires=0,avg_ttl=0`. */
export function countKeys(fields: InfoFields): bigint {
  let keys = 0n;
  for (const [name, value] of fields) {
    const match = name.startsWith('db') && /^db\d+$/.test(name) ? /^keys=(\d+)/.exec(value) : null;
    if (match?.[1] !== undefined) keys += BigInt(match[1]);
  }
  return keys;
}

/** Major version; 0 if it cannot be read. */
export const majorVersion = (fields: InfoFields): number =>
  Number.parseInt(fields.get('redis_version') ?? '', 10) || 0;

/**
 * The server's version. Valkey keeps `redis_version` at 7.2.4 for old clients, and reports its real version in
 * `valkey_version`.
 */
export function versionOf(fields: InfoFields): string {
  const valkey = fields.get('valkey_version');
  const version = valkey === undefined ? (fields.get('redis_version') ?? '') : `${VALKEY}${valkey}`;
  return version.slice(0, LIMITS.nameCharacters);
}

function hasExpiringKeys(fields: InfoFields): boolean {
  for (const [name, value] of fields)
    if (name.startsWith('db') && /(expires|subexpiry|volatile_items)=[1-9]/.test(value)) return true;
  return false;
}

function traitsOf(fields: InfoFields): { readonly traits?: ServerTraits } {
  const clockMicroseconds = Number(fields.get('server_time_usec'));
  const priority = Number(fields.get('slave_priority') ?? DEFAULT_PRIORITY);
  if (![clockMicroseconds, priority].every(Number.isSafeInteger)) return {};
  const traits: ServerTraits = {
    version: versionOf(fields),
    clockMs: Math.round(clockMicroseconds / 1_000),
    ...(hasExpiringKeys(fields) ? { hasExpiringKeys: true } : {}),
    ...(priority === DEFAULT_PRIORITY ? {} : { priority }),
    ...(fields.get('replica_announced') === '0' ? { isHidden: true } : {}),
  };
  return { traits };
}
