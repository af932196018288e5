/** What a Redis server has beside its data, and which releases can follow each other. */
import type { SettingValues } from '../state/groups/server-notes-state.ts';
import type { ServerUser } from '../state/groups/user-record.ts';

/** Read in preflight, by the ten-second look, and by `group align`. It is never replicated, and no answer shows it. */
export type ServerProfile = {
  /** `7.0.15` for Redis, `Valkey 8.0.1` for Valkey. */
  readonly version: string;
  /** The compared and the obeyed settings, as far as this release has them. */
  readonly settings: SettingValues;
  /** The operator's ACL users; null if they are too many. */
  readonly users?: readonly ServerUser[] | null | undefined;
  readonly modules: readonly { readonly name: string; readonly version: string }[];
  /** Commands that write, and that it does not know by their standard names. Left out where it does not say. */
  readonly renamedWrites?: readonly string[] | undefined;
  /** The memory that counts against `maxmemory`, without the buffers of clients. */
  readonly dataBytes: number;
  /** The highest database with a key; 0 without keys. */
  readonly highestDatabase: number;
  /** It evicts as a slave, and has evicted keys. */
  readonly hasEvictedAlone: boolean;
  /** Commands of its master that failed here. Its offset counts them all the same. */
  readonly failedCommands: number;
};

/** What one server is given, in memory. */
export type Carry = { readonly settings: SettingValues; readonly users?: readonly ServerUser[] | undefined };

export const VALKEY = 'Valkey ';
const isValkey = (version: string): boolean => version.startsWith(VALKEY);

export const versionText = (version: string): string => (isValkey(version) ? version : `Redis ${version}`);

/** 7.2.6 is 702. Patch releases change neither commands nor snapshots. */
function seriesOf(version: string): number {
  const [, major = 0, minor = 0] = /(\d+)\.(\d+)/.exec(version) ?? [];
  return Number(major) * 100 + Number(minor);
}

/** The last RDB format that both products read. */
const SHARED_FORMAT = 11;
const FIRST_VALKEY_FORMAT = 80;
const REDIS_FORMATS = [
  { fromSeries: 808, format: 14 },
  { fromSeries: 806, format: 13 },
  { fromSeries: 704, format: 12 },
  { fromSeries: 702, format: SHARED_FORMAT },
] as const;
const OLDEST_FORMAT = 10;
/** From 9.1 on, Valkey sends the shared format to a slave that reads no newer one. */
const VALKEY_ADAPTS_FROM = 901;

/** The RDB format that a release writes. Servers do not tell it. */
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

/** Lower is older: by snapshot format first, and then by series. */
export const releaseOrder = (version: string): number => formatOf(version) * 10_000 + seriesOf(version);
