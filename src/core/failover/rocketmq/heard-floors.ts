/**
 * Follows the floor of each broker set (`state/rocketmq/floors.ts`) in its master's heartbeats. Every node does so in memory,
 * so a new leader knows the floor as well as the old one did. The leader also commits all floors from time to time, which
 * is what remains after a restart of all nodes.
 *
 * A floor is a lower bound: the master has confirmed further messages since its last heartbeat. It must never be too
 * high, because it would then keep a complete member from being elected.
 */

import type { Context } from '../../leader/context.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { lower } from '../../primitives/lists.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet, Floor } from '../../state/rocketmq/broker-set-state.ts';
import { supersedes } from '../../state/rocketmq/floors.ts';
import type { KnownHeartbeat } from './evidence.ts';

/** How often the leader commits the floors that have risen. */
const COMMIT_INTERVAL_MS = 10_000;

type Heard = {
  readonly floor: Floor;
  /** The master that has confirmed the floor. A later set of the same name has brokers with other check codes. */
  readonly master: Pick<Broker, 'id' | 'registerCheckCode'>;
  /** When the master's last heartbeat with a confirm offset arrived. */
  readonly heardAtMs: number;
  /** When the heartbeat arrived that last changed the floor. */
  readonly changedAtMs: number;
  /** The end of the master's log in its first heartbeat of the epoch. Whatever lies beyond was written in this epoch. */
  readonly firstOffset: bigint;
  /** An end of the master's log in an earlier heartbeat, which was not yet confirmed then. */
  readonly awaitedEnd: bigint;
};

/**
 * The highest confirmed offset at which a message certainly ends. A confirm offset can lie inside a large message, which a
 * slave removes as incomplete. The current plug-in rounds that offset down, and of other masters only an end of their log counts.
 */
function confirmedEnd(confirmed: bigint, before: Heard | undefined, known: Floor | null): bigint {
  if (before !== undefined && confirmed >= before.awaitedEnd) return before.awaitedEnd;
  return lower(known?.offset ?? 0n, confirmed);
}

export class HeardFloors {
  /** At most one entry for each broker set of the state. */
  readonly #heard = new Map<GroupName, Heard>();
  #committedAtMs = Number.NEGATIVE_INFINITY;

  /** The higher of the committed floor and the one that this node has heard. */
  of(set: BrokerSet): Floor | null {
    const heard = this.#heardOf(set)?.floor;
    return heard !== undefined && supersedes(heard, set.floor) ? heard : (set.floor ?? null);
  }

  heardAtMs(set: BrokerSet): number {
    return this.#heardOf(set)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
  }

  changedAtMs(set: BrokerSet): number {
    return this.#heardOf(set)?.changedAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** A node that was cut off can learn in one step that a set was removed and that another has got its name. */
  #heardOf({ name, masterEpoch, brokers }: BrokerSet): Heard | undefined {
    const heard = this.#heard.get(name);
    if (heard === undefined || heard.floor.masterEpoch > masterEpoch) return undefined;
    return brokers.get(heard.master.id)?.registerCheckCode === heard.master.registerCheckCode
      ? heard
      : undefined;
  }

  /** Raises the set's floor to what its master's newest heartbeat confirms. */
  note(set: BrokerSet, heartbeatOf: (broker: Broker) => KnownHeartbeat | null): void {
    const { name, masterEpoch } = set;
    const master = masterBrokerOf(set);
    const heartbeat = master && heartbeatOf(master);
    // A broker that has yet to take its role, or has restarted since, confirms nothing.
    if (master === null || heartbeat?.epoch !== masterEpoch || !heartbeat.serves) return;
    const members = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []).map(heartbeatOf);
    // Without the plug-in, a master's confirm offset may be ahead of its members. Their own reports are the limit then.
    const limits = master.hasPlugIn ? [heartbeat] : members;
    if (limits.includes(null)) return;
    const confirmed = limits.map((limit) => limit?.maxOffset ?? 0n).reduce(lower, heartbeat.confirmOffset);
    const known = this.#heardOf(set);
    const before = known?.floor.masterEpoch === masterEpoch ? known : undefined;
    const isRounded = master.hasPlugIn === true && !heartbeat.plugIn.isOutdated;
    const offset =
      isRounded || confirmed >= heartbeat.maxOffset
        ? confirmed
        : confirmedEnd(confirmed, before, this.of(set));
    const firstOffset = before?.firstOffset ?? heartbeat.maxOffset;
    // Every broker with the acknowledged messages has `logEpoch` in its epoch file. A slave records an epoch for certain
    // only with a message of that epoch, so until then the earlier value stays.
    const isRecorded = offset > firstOffset && members.every((member) => (member?.epoch ?? 0) >= masterEpoch);
    const logEpoch = isRecorded ? masterEpoch : (this.of(set)?.logEpoch ?? 0);
    const floor = { masterEpoch, offset, logEpoch };
    const risen =
      before === undefined || supersedes(floor, before.floor)
        ? { floor, changedAtMs: heartbeat.atMs }
        : before;
    this.#heard.set(name, {
      floor: risen.floor,
      master,
      heardAtMs: heartbeat.atMs,
      changedAtMs: risen.changedAtMs,
      firstOffset,
      awaitedEnd:
        before !== undefined && confirmed < before.awaitedEnd ? before.awaitedEnd : heartbeat.maxOffset,
    });
  }

  forgetRemoved(brokerSets: ReadonlyMap<GroupName, BrokerSet>): void {
    for (const name of this.#heard.keys()) {
      const set = brokerSets.get(name);
      if (set === undefined || this.#heardOf(set) === undefined) this.#heard.delete(name);
    }
  }

  /** Called on the leader only. The floor of a set without a master is final, so it is committed at once. */
  commit(context: Context, now: Instant): void {
    const isDue = now.monotonicMs - this.#committedAtMs >= COMMIT_INTERVAL_MS;
    if (isDue) this.#committedAtMs = now.monotonicMs;
    const risen = [...context.state().brokerSets.values()].flatMap((set) => {
      const floor = isDue || set.master === null ? this.#heardOf(set)?.floor : undefined;
      return floor !== undefined && supersedes(floor, set.floor) ? { name: set.name, floor } : [];
    });
    for (let start = 0; start < risen.length; start += LIMITS.floorsPerCommand) {
      const floors = risen.slice(start, start + LIMITS.floorsPerCommand);
      context.emit({ kind: 'propose', command: { type: 'brokerSet.noteFloors', floors }, requester: null });
    }
  }
}
