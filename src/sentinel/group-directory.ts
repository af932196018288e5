/**
 * Finds groups by the master names that Sentinel clients use. A group of the default cluster has its own name there,
 * one of another cluster is `cluster/name`. An adopted group keeps the name that its Sentinels had for it.
 */

import { splitAddress } from '../core/primitives/address.ts';
import { type ClusterName, clusterName, groupKey, groupName } from '../core/primitives/identifiers.ts';
import { type Steps, sortedPositions, VALUE_WORK_BYTES } from '../core/primitives/steps.ts';
import { masterNameOf } from '../core/state/groups/from-sentinels.ts';
import { isAnnounced } from '../core/state/groups/server-notes.ts';
import type { BrokerGroup, MetadataState, Replica } from '../core/state/state.ts';
import { type SentinelUser, sees } from './users.ts';

export class GroupDirectory {
  readonly #defaultCluster: ClusterName;

  constructor(defaultCluster: ClusterName) {
    this.#defaultCluster = defaultCluster;
  }

  /**
   * The group's master name for Sentinel clients. Its UTF-8 bytes are returned as a latin1 string, like all text in
   * this listener.
   */
  nameOf(group: Pick<BrokerGroup, 'cluster' | 'name' | 'fromSentinels'>): string {
    const name = masterNameOf(group, this.#defaultCluster);
    return /[^ -~]/.test(name) ? Buffer.from(name).toString('latin1') : name;
  }

  /**
   * Only Redis groups that have had a master are served. A group that is only watched is left to its
   * Sentinels: this node would report a switch later than they do, and applications would get two different
   * answers.
   */
  serves(group: BrokerGroup): boolean {
    return group.kind === 'redis' && group.master !== null && !group.watchOnly;
  }

  /** The group that this user knows under the name; null if there is none. */
  find(state: MetadataState, user: SentinelUser, name: string): BrokerGroup | null {
    if (!sees(user, name)) return null;
    const slash = name.indexOf('/');
    const cluster = slash < 0 ? this.#defaultCluster : clusterName(name.slice(0, slash));
    const group = state.groups.get(groupKey(cluster, groupName(name.slice(slash + 1)))) ?? null;
    const isIt = (one: BrokerGroup): boolean => this.serves(one) && this.nameOf(one) === name;
    if (group !== null && isIt(group)) return group;
    for (const other of state.groups.values()) if (other.fromSentinels && isIt(other)) return other;
    return null;
  }

  /** All groups of the user, in no particular order. */
  *visible(state: MetadataState, user: SentinelUser): Generator<BrokerGroup> {
    for (const group of state.groups.values())
      if (this.serves(group) && sees(user, this.nameOf(group))) yield group;
  }

  /** All groups of the user, sorted by name. */
  *list(state: MetadataState, user: SentinelUser): Steps<BrokerGroup[]> {
    const groups: BrokerGroup[] = [];
    const names: string[] = [];
    for (const group of [...state.groups.values()]) {
      yield VALUE_WORK_BYTES;
      const name = this.nameOf(group);
      if (!this.serves(group) || !sees(user, name)) continue;
      groups.push(group);
      names.push(name);
    }
    const positions = yield* sortedPositions(names);
    return [...positions].map((at) => groups[at]).filter((group) => group !== undefined);
  }
}

export type Address = { readonly host: string; readonly port: string };

/**
 * A server's address as clients are told it. Every reply spells it the same way, because clients compare addresses
 * as text. IPv6 has no brackets.
 */
export const addressOf = ({ endpoints }: Pick<Replica, 'endpoints'>): Address =>
  splitAddress(endpoints.announced ?? endpoints.client);

/** The slaves that this user may see. */
export const slavesOf = (group: BrokerGroup, user: SentinelUser): readonly Replica[] =>
  group.replicas.filter(
    (replica) =>
      replica.id !== group.master && isAnnounced(replica) && (user.idc === null || replica.site === user.idc),
  );
