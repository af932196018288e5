/**
 * Maintenance: work on Redis servers that no proof depends on, such as repairing a link or serving a reader. It changes
 * nobody's right to acknowledge, so the leader drops its result when a failover needs the server.
 */
import type { Incarnation, Lineage, ReplicaId } from '../primitives/identifiers.ts';
import type { Reader } from '../state/state.ts';
import type { ProgramsRead } from './programs.ts';

/** Nodes of lower feature levels do not know the action. */
export const MAINTENANCE_LEVEL = 3;

type Task =
  /** Reads one end of the link of `slave`: the slave itself, or the server that it follows. */
  | { readonly kind: 'readLink'; readonly slave: ReplicaId }
  /** On an upstream: ends the connections of `slave`. */
  | { readonly kind: 'dropLink'; readonly slave: ReplicaId }
  /** On an upstream at `maxclients`: lets `slave` in. */
  | { readonly kind: 'makeRoom'; readonly slave: ReplicaId }
  /** On a slave: connects again, if it still follows that address and receives nothing. */
  | {
      readonly kind: 'reconnect';
      readonly expectedIncarnation: Incarnation;
      readonly upstreamAddress: string;
    }
  /** On a master, around a planned move. Listing its connections costs more than the rest. */
  | { readonly kind: 'readPrograms'; readonly withReceivers: boolean }
  /** On a master that answers BUSY: ends its script or function, unless that has written. From feature level 4. */
  | { readonly kind: 'endScript' }
  /** The users of readers become exactly these. A master takes only exporters. */
  | { readonly kind: 'admitReaders'; readonly readers: readonly Reader[] }
  /** On an outside replica: follows one of `sources`, if its upstream or its lineage shows that it is the group's. */
  | {
      readonly kind: 'pointReader';
      readonly reader: Reader;
      readonly sources: readonly { readonly replica: ReplicaId; readonly address: string }[];
      readonly groupAddresses: readonly string[];
      readonly lineages: readonly Lineage[];
    }
  /** On an outside replica: follows the master with its former login. */
  | { readonly kind: 'releaseReader'; readonly reader: Reader; readonly masterAddress: string };

export type MaintenanceTask<Kind = string> = Extract<Task, { readonly kind: Kind }>;
export type MaintenanceAction = { readonly kind: 'upkeep'; readonly task: Task };

export type MaintenanceOutcome =
  | ProgramsRead
  | { readonly kind: 'linkRead'; readonly end: LinkEnd }
  /** An outside replica was met for the first time, and is unchanged. */
  | { readonly kind: 'originRead'; readonly sealedOrigin: string };

/** What a server tells about its end of one slave's link. Probes leave this out, to stay cheap. */
export type LinkEnd = {
  readonly timeoutSeconds: number;
  /** Its last attempt to save a snapshot failed. */
  readonly cannotSave: boolean;

  // As a slave.
  readonly receivedBytes: number;
  /** Since the last byte of a snapshot that is under way; 0 without one. */
  readonly snapshotIdleSeconds: number;

  // As an upstream.
  /** The slave's user. `changed`: it is off, or has another password. */
  readonly login: 'valid' | 'missing' | 'changed';
  /** Of the slave's newest connection; null if it has none. */
  readonly connectionId: number | null;
  /** Some replica waits for a snapshot, or gets one. */
  readonly servesSnapshot: boolean;
  readonly fullResyncs: number;
  readonly offset: bigint;
  readonly clients: number;
  readonly maxClients: number;
  readonly rejectedConnections: number;
  readonly backlogBytes: number;
  /** `client-output-buffer-limit replica`; 0 bytes mean no limit. */
  readonly outputLimit: {
    readonly hardBytes: number;
    readonly softBytes: number;
    readonly softSeconds: number;
  };
};

/** Who reads from a server, as far as preflight can tell. */
export type Audience = {
  /** The address under which its own upstream lists it; null if that is unknown. */
  readonly announcedAs: string | null;
  /** Its replicas, as they announce themselves. */
  readonly followers: readonly string[];
  readonly isBackedUp: boolean;
  readonly isMonitored: boolean;
};
