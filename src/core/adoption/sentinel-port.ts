/**
 * The requests that adoption sends to real Sentinels, and to masters that are not declared yet. Every call is
 * limited in size and time. A failure is a refusal: `brokerUnreachable`, `brokerRefused`, or `unknownMaster`
 * if the Sentinel does not monitor that master.
 */
import type { Result } from '../primitives/refusal.ts';

/** The options of SENTINEL SET whose values can be read back from a Sentinel, apart from the quorum. */
export const SENTINEL_OPTIONS = [
  'down-after-milliseconds',
  'failover-timeout',
  'parallel-syncs',
  'notification-script',
  'client-reconfig-script',
] as const;
export type SentinelOption = (typeof SENTINEL_OPTIONS)[number];

/** The run id and the replication id of a data server. */
export type ServerIds = { readonly incarnation: string; readonly lineage: string };

export type SlaveSeen = {
  /** `host:port`, as it is announced to clients. */
  readonly address: string;
  readonly flags: readonly string[];
  /** Address of the master that it follows; null while it is not known. */
  readonly follows: string | null;
  readonly linkUp: boolean;
  /** Redis' `replica-priority`: lower is preferred, and 0 is never promoted. */
  readonly priority: number;
};

export type SentinelSeen = {
  readonly id: string;
  readonly address: string;
};

/** What one Sentinel says of one master. */
export type MasterSeen = {
  readonly sentinel: SentinelSeen;
  readonly address: string;
  readonly flags: readonly string[];
  readonly quorum: number;
  /** Options of SENTINEL SET with the values that it has for the master; passwords cannot be read. */
  readonly settings: readonly (readonly [option: string, value: string])[];
  readonly slaves: readonly SlaveSeen[];
  /** The other Sentinels that it knows to watch the master. */
  readonly others: readonly SentinelSeen[];
};

export type SentinelPort = {
  /** Names of the masters that this Sentinel watches, and how many more there are. */
  masters(sentinel: string): Promise<Result<{ readonly names: readonly string[]; readonly leftOff: number }>>;
  look(sentinel: string, master: string): Promise<Result<MasterSeen>>;
  /** The addresses of a master's slaves, as its own INFO lists them. */
  slavesOf(master: string): Promise<Result<readonly string[]>>;
  /**
   * The id prefixes of the Sentinels that are connected to a data server, whatever name they use for its
   * master.
   */
  watchersOf(server: string): Promise<Result<readonly string[]>>;
  idsOf(server: string): Promise<Result<ServerIds>>;
  /** Sends SENTINEL REMOVE. It also succeeds if the Sentinel no longer monitors the master. */
  remove(sentinel: string, master: string): Promise<Result<null>>;
};

/** Quotes an argument for redis-cli. */
export const quoted = (value: string): string =>
  /^[\w./:@+-]+$/.test(value) ? value : JSON.stringify(value);
