/** What the Sentinel listener needs of the process around it. */

import { createHash } from 'node:crypto';
import type { SentinelPort } from '../core/adoption/sentinel-port.ts';
import type { EvidenceRow, ServerReport } from '../core/detection/evidence.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { ClockPort } from '../core/node/ports.ts';
import type { ClusterName, GroupKey, NodeName, ReplicaId, SiteName } from '../core/primitives/identifiers.ts';
import type { ListenerGuard } from '../net/inbound/budget.ts';
import type { ListenerTls } from '../net/inbound/handshaker.ts';

/** A node's Sentinel listener, as clients get to know it. */
export type SentinelPeer = {
  readonly node: NodeName;
  readonly site: SiteName;
  readonly host: string;
  readonly port: number;
};

export type SentinelListenerPorts = {
  readonly nodeApi: NodeApi;
  readonly clock: ClockPort;
  readonly guard: ListenerGuard;
  /** Reads the slaves of a master that is not declared yet, for SENTINEL MONITOR. */
  readonly sentinels: Pick<SentinelPort, 'slavesOf'>;
  /** IDC of an IP address by the node's table of ranges; null if no range fits. */
  readonly idcOfAddress: (address: string) => SiteName | null;
  /** Called for a bug in a command. The client gets an error without the detail. */
  readonly onBug: (error: Error, command: string) => void;
  /**
   * Called when this node has disconnected its subscribers, because for too long it could not confirm that it
   * is current.
   */
  readonly onSubscribersEnded: (subscribers: number, staleMs: number) => void;
};

export type SentinelListenerOptions = {
  readonly self: NodeName;
  /** The Sentinel listeners of all pollux nodes, including this one. Nodes without a listener are left out. */
  readonly peers: readonly SentinelPeer[];
  /**
   * The number of pollux nodes, with or without a Sentinel listener. A majority of them must agree that a master is
   * down.
   */
  readonly nodes: number;
  /** True if this node has a connection to `node`. */
  readonly isConnected: (node: NodeName) => boolean;
  /** Groups of this cluster have their own name here, those of others `cluster/name`. */
  readonly defaultCluster: ClusterName;
  readonly users: readonly SentinelUserSettings[];
  /** If true, a client has to log in, unless `users` lists `default` without a password. */
  readonly needsLogin?: boolean;
  readonly tls?: ListenerTls | null;
  /** How long subscribers stay at a node that cannot confirm that it is current. */
  readonly subscriberTimeoutMs: number;
  /** The pollux version, which INFO shows. */
  readonly version: string;
};

export type SentinelUserSettings = {
  /** `default` is the user of clients that name none. */
  readonly name: string;
  /** The user's password; null if none is needed, which is allowed only for `default`. */
  readonly password: string | null;
  /** Glob patterns of master names. Masters that match none of them do not exist for this user. */
  readonly groups: readonly string[];
  /** Only slaves of this IDC are listed; null lists all. */
  readonly idc: SiteName | null;
};

/** The id of a node as Sentinel clients expect it: 40 hexadecimal digits that never change. */
export const nodeId = (tierId: string, node: string): string =>
  createHash('sha256').update(`${tierId}/${node}`).digest('hex').slice(0, 40);

export type Sighting = {
  readonly standing: EvidenceRow['standing'];
  /** Time since the newest outcome of any kind. */
  readonly ageMs: number;
  readonly answers: boolean;
  readonly report: ServerReport | null;
};

/**
 * The latest probe evidence for each server, by group. This node's own evidence is used if it has ever
 * reached the server. Otherwise, as at a witness without access to the brokers, the newest evidence of
 * another node is used.
 */
export class ServerSightings {
  readonly #nodeApi: NodeApi;
  readonly #self: NodeName;

  constructor(nodeApi: NodeApi, self: NodeName) {
    this.#nodeApi = nodeApi;
    this.#self = self;
  }

  of(group: GroupKey, replica: ReplicaId): Sighting | null {
    const rows = this.#nodeApi.evidence(group).filter((row) => row.replica === replica);
    const found =
      rows.find(({ observer, standing }) => observer === this.#self && standing !== 'unknown') ??
      rows.sort((one, other) => one.ageMs - other.ageMs)[0];
    if (found === undefined) return null;
    const { standing, ageMs, outcome } = found;
    const answers = outcome.kind === 'answered' || outcome.kind === 'answeredError';
    return { standing, ageMs, answers, report: outcome.kind === 'answered' ? outcome.report : null };
  }
}
