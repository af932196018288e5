/** A Redis server's version, settings, users and modules, and which Redis releases can replicate from which. */
import { z } from 'zod';
import type { Message } from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import { settingValuesSchema } from '../state/groups/server-notes-state.ts';
import { serverUsersSchema } from '../state/groups/user-record.ts';
import { countSchema } from '../state/state-parts.ts';

/**
 * A server's version, settings, modules and users. They are read in preflight, by the check every ten seconds, and by
 * `group align`, and are never replicated or sent to clients.
 */
export const serverProfileSchema = z.object({
  /** `7.0.15` for Redis, `Valkey 8.0.1` for Valkey. */
  version: z.string(),
  /** The settings that pollux compares or obeys, as far as the server's release has them. */
  settings: settingValuesSchema,
  modules: z.array(z.object({ name: z.string(), version: z.string() })).max(LIMITS.modulesPerServer),
  /** The operator's ACL users; null if there are too many. */
  users: serverUsersSchema.nullish(),
  /** Write commands that the server does not know by their standard names. Left out if that could not be read. */
  renamedWrites: z.array(z.string()).max(LIMITS.comparedCommands).optional(),
  /** The memory that counts against `maxmemory`, without the buffers of clients. */
  dataBytes: z.number(),
  /** The highest database with a key; 0 without keys. */
  highestDatabase: countSchema,
  /** The server evicts keys by itself while it is a slave, and has done so. */
  hasEvictedAlone: z.boolean(),
  /** Replicated commands that failed on this server. Its offset counts them all the same. */
  failedCommands: z.number(),
});
export type ServerProfile = Message<typeof serverProfileSchema>;

/** The settings and users that are copied from the master to another server, in memory only. */
export const carrySchema = z.object({ settings: settingValuesSchema, users: serverUsersSchema.optional() });
export type Carry = Message<typeof carrySchema>;

export const VALKEY = 'Valkey ';
const isValkey = (version: string): boolean => version.startsWith(VALKEY);

export const versionText = (version: string): string => (isValkey(version) ? version : `Redis ${version}`);

/** The major and minor version as one number: 7.2.6 gives 702. Patch releases change neither commands nor snapshots. */
function seriesOf(version: string): number {
  const [, major = 0, minor = 0] = /(\d+)\.(\d+)/.exec(version) ?? [];
  return Number(major) * 100 + Number(minor);
}

/** The last RDB format that both Redis and Valkey read. */
const SHARED_FORMAT = 11;
const FIRST_VALKEY_FORMAT = 80;
const REDIS_FORMATS = [
  { fromSeries: 808, format: 14 },
  { fromSeries: 806, format: 13 },
  { fromSeries: 704, format: 12 },
  { fromSeries: 702, format: SHARED_FORMAT },
] as const;
const OLDEST_FORMAT = 10;
/** From 9.1 on, Valkey sends RDB format 11, which Redis reads too, to a slave that reads no newer one. */
const VALKEY_ADAPTS_FROM = 901;

/** The RDB format that a release writes. It is derived from the version, because servers do not report it. */
function formatOf(version: string): number {
  const series = seriesOf(version);
  if (isValkey(version)) return series >= 900 ? FIRST_VALKEY_FORMAT : SHARED_FORMAT;
  return REDIS_FORMATS.find(({ fromSeries }) => series >= fromSeries)?.format ?? OLDEST_FORMAT;
}

/** Whether a slave can load the snapshot that a master sends it in a full resync. */
export function canLoad(slave: string, master: string): boolean {
  const adapts = isValkey(master) && seriesOf(master) >= VALKEY_ADAPTS_FROM;
  const sent = adapts ? SHARED_FORMAT : formatOf(master);
  return sent <= formatOf(slave) && (sent <= SHARED_FORMAT || isValkey(slave) === isValkey(master));
}

/**
 * A number that orders releases, lower for older ones: by snapshot format first, and then by major and minor version.
 */
export const releaseOrder = (version: string): number => formatOf(version) * 10_000 + seriesOf(version);
