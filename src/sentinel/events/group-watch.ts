/**
 * Watches the groups and publishes what changes: committed changes as soon as they are applied here, and the
 * up or down state of servers at intervals. Without subscribers only the last known state is updated.
 */

import type { NodeApi } from '../../core/node/node-api.ts';
import type { GroupKey, ReplicaId } from '../../core/primitives/identifiers.ts';
import { isAnnounced } from '../../core/state/groups/server-notes.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import type { GroupDirectory } from '../group-directory.ts';
import type { ServerSightings } from '../ports.ts';
import { lastMaster } from '../records.ts';
import type { Publication } from './group-events.ts';
import { eventsOf, isOver, masterText, slaveText } from './group-events.ts';
import type { SwitchNotices } from './switch-notices.ts';

export const LOOK_INTERVAL_MS = 250;
/** With more groups than this, `+sdown` and `-sdown` come later. A change of master never waits for its turn. */
const GROUPS_PER_LOOK = 250;
/** Interval for rechecking a switch whose events are held back. It grows by a millisecond for each other such switch. */
const HELD_LOOK_INTERVAL_MS = 5;

export type GroupWatchPorts = {
  readonly nodeApi: NodeApi;
  readonly directory: GroupDirectory;
  readonly sightings: ServerSightings;
  readonly quorum: () => number;
  readonly hasSubscribers: () => boolean;
  readonly publish: (publications: readonly Publication[]) => void;
  readonly notices: Pick<SwitchNotices, 'follow' | 'appeared' | 'forget'>;
  /** Called if building an event throws. The node keeps running. */
  readonly onBug: (error: Error, what: string) => void;
};

export class GroupWatch {
  readonly #ports: GroupWatchPorts;
  readonly #known = new Map<GroupKey, BrokerGroup>();
  /** `group/replica` of the servers that clients know to be down. */
  readonly #toldDown = new Set<string>();
  /** Groups for which a failover was published but not yet its end, each with its previous master. */
  readonly #failovers = new Map<GroupKey, ReplicaId>();
  /** Groups whose switch is not published yet, because the new master takes no writes. */
  readonly #held = new Map<GroupKey, NodeJS.Timeout>();
  /** The applied index at which all groups were last compared with `#known`. */
  #comparedIndex = -1;
  /** The groups whose servers have not been checked in this round. */
  #unchecked: GroupKey[] = [];
  #timer: NodeJS.Timeout | null = null;
  #unsubscribe: (() => void) | null = null;

  constructor(ports: GroupWatchPorts) {
    this.#ports = ports;
  }

  start(): void {
    // The state at start-up produces no events.
    for (const group of this.#served()) this.#known.set(group.key, group);
    this.#unsubscribe = this.#ports.nodeApi.subscribe((event) => {
      if (event.type === 'groupPhase' || event.type === 'routesChanged')
        this.#guarded(() => this.#follow(event.group));
    });
    this.#timer = setInterval(() => this.#guarded(() => this.look()), LOOK_INTERVAL_MS);
  }

  stop(): void {
    this.#unsubscribe?.();
    for (const timer of this.#held.values()) clearTimeout(timer);
    if (this.#timer !== null) clearInterval(this.#timer);
  }

  /** Publishes the changes that no event has announced, and which servers went down or came up. */
  look(): void {
    const { nodeApi, hasSubscribers, publish } = this.#ports;
    const { groups, appliedIndex } = nodeApi.state();
    if (appliedIndex !== this.#comparedIndex) {
      for (const key of this.#known.keys()) if (!groups.has(key)) this.#follow(key);
      for (const group of this.#served()) if (this.#known.get(group.key) !== group) this.#follow(group.key);
      this.#comparedIndex = appliedIndex;
    }
    for (const key of [...this.#held.keys()]) this.#follow(key);
    if (!hasSubscribers()) return;
    for (const key of this.#due()) {
      const group = this.#known.get(key);
      if (group === undefined || this.#held.has(key)) continue;
      const told = [...this.#standings(group), ...this.#end(group)];
      if (told.length > 0) publish(told);
    }
  }

  /** The groups whose servers are checked now: the next ones in turn, and those in a failover. */
  #due(): ReadonlySet<GroupKey> {
    if (this.#unchecked.length === 0) this.#unchecked = [...this.#known.keys()];
    const failingOver = [...this.#failovers.keys()].slice(0, GROUPS_PER_LOOK);
    return new Set([...this.#unchecked.splice(0, GROUPS_PER_LOOK), ...failingOver]);
  }

  #guarded(act: () => void): void {
    try {
      act();
    } catch (cause) {
      this.#ports.onBug(cause instanceof Error ? cause : new Error(String(cause)), 'events');
    }
  }

  *#served(): Iterable<BrokerGroup> {
    for (const group of this.#ports.nodeApi.state().groups.values()) {
      if (this.#ports.directory.serves(group)) yield group;
    }
  }

  #follow(key: GroupKey): void {
    clearTimeout(this.#held.get(key));
    this.#held.delete(key);
    if (this.#ports.nodeApi.masterStanding(key).kind !== 'awaitsSlaves') this.#publishChange(key);
    else
      this.#held.set(
        key,
        setTimeout(() => this.#guarded(() => this.#follow(key)), HELD_LOOK_INTERVAL_MS + this.#held.size),
      );
  }

  #publishChange(key: GroupKey): void {
    const found = this.#ports.nodeApi.state().groups.get(key) ?? null;
    const after = found !== null && this.#ports.directory.serves(found) ? found : null;
    const before = this.#known.get(key) ?? null;
    if (after === before) return;
    if (after === null) this.#forget(key);
    else this.#known.set(key, after);
    if (before !== null && after !== null)
      this.#ports.notices.follow(this.#ports.directory.nameOf(after), before, after);
    // A node that replays its log after a start meets restores of long ago.
    if (before === null && after !== null && this.#ports.nodeApi.isCurrent())
      this.#ports.notices.appeared(this.#ports.directory.nameOf(after), after);
    const named = after ?? before;
    if (named === null || !this.#ports.hasSubscribers()) return;
    const old = before === null ? null : lastMaster(before);
    const oldKey = old === null ? '' : `${key}/${old.id}`;
    const told = eventsOf({
      name: this.#ports.directory.nameOf(named),
      before,
      after,
      quorum: this.#ports.quorum(),
      isToldDown: this.#toldDown.has(oldKey),
    });
    for (const { channel } of told) {
      if (channel === '+odown') this.#toldDown.add(oldKey);
      if (channel === '+try-failover' && old !== null) this.#failovers.set(key, old.id);
      // `+sdown` was published for the server as a master. Forget that, so that it is published again for the
      // server as a slave.
      if (channel === '+switch-master' || channel === '-odown') this.#toldDown.delete(oldKey);
      if (channel === '+failover-end') this.#failovers.delete(key);
    }
    const all = after === null ? told : [...told, ...this.#end(after)];
    if (all.length > 0) this.#ports.publish(all);
  }

  #end(group: BrokerGroup): Publication[] {
    const { directory, sightings } = this.#ports;
    const old = this.#failovers.get(group.key);
    const isDown = (slave: ReplicaId): boolean =>
      sightings.of(group.key, slave)?.standing === 'suspect' || this.#toldDown.has(`${group.key}/${slave}`);
    if (old === undefined || !isOver(group, old, isDown)) return [];
    this.#failovers.delete(group.key);
    const masterName = directory.nameOf(group);
    return [{ channel: '+failover-end', payload: masterText(masterName, lastMaster(group)), masterName }];
  }

  #standings(group: BrokerGroup): Publication[] {
    const { directory, sightings } = this.#ports;
    const name = directory.nameOf(group);
    const master = lastMaster(group);
    return group.replicas.flatMap((replica) => {
      if (replica.id !== master.id && !isAnnounced(replica)) return [];
      const standing = sightings.of(group.key, replica.id)?.standing ?? 'unknown';
      const key = `${group.key}/${replica.id}`;
      const isToldDown = this.#toldDown.has(key);
      const isDown = standing === 'suspect' || (standing === 'unknown' && isToldDown);
      if (isDown === isToldDown) return [];
      // During a failover the old master counts as down, even if it answers.
      if (!isDown && replica.id === master.id && group.phase.kind !== 'active') return [];
      if (isDown) this.#toldDown.add(key);
      else this.#toldDown.delete(key);
      const payload = replica.id === master.id ? masterText(name, master) : slaveText(name, replica, master);
      return [{ channel: isDown ? '+sdown' : '-sdown', payload, masterName: name }];
    });
  }

  #forget(key: GroupKey): void {
    this.#known.delete(key);
    this.#ports.notices.forget(key);
    this.#failovers.delete(key);
    for (const down of this.#toldDown) if (down.startsWith(`${key}/`)) this.#toldDown.delete(down);
  }
}
