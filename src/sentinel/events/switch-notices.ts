/**
 * `+switch-master` for *failover detectors*: connections that subscribe to that channel alone, and ask nothing. ioredis
 * has such connections. It ends for good if the event arrives while it is asking for its master, which it begins to do
 * 50 ms after it has lost its connection.
 *
 * A Sentinel announces a switch first, and disconnects the old master's clients seconds later. pollux has to fence the
 * old master first. So detectors get the event at a moment at which their client is not reconnecting. ioredis takes the
 * event of any master for its own, so the clients of other groups count too.
 */
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { findReplica } from '../../core/state/queries.ts';
import type { BrokerGroup, Replica } from '../../core/state/state.ts';
import { lastMaster } from '../records.ts';
import type { SentinelSession } from '../users.ts';
import { masterBeforeRestore, type Publication, SWITCH_CHANNEL, switchText } from './group-events.ts';

/**
 * Clients whose connections were closed have found the new master by themselves within this time.
 * @internal Exported for tests.
 */
export const RECONNECTED_AFTER_MS = 1_000;

/**
 * The most events of one group that wait. With one more, the oldest is sent.
 * @internal Exported for tests.
 */
export const DELAYED_PER_GROUP = 4;

/**
 * A recovery restarts the last node, and ioredis subscribes there again only once a minute.
 * @internal Exported for tests.
 */
export const RESUBSCRIBED_AFTER_MS = 62_000;

export const isDetector = ({ channels, patterns, hasQueried }: SentinelSession): boolean =>
  !hasQueried && patterns.size === 0 && channels.size === 1 && channels.has(SWITCH_CHANNEL);

type Ports = {
  readonly isLeader: () => boolean;
  /** Returns a function that publishes to the detectors which are subscribed now. */
  readonly detectorsNow: () => (publication: Publication) => void;
  /** Whether the server has closed its connections. A frozen or unreachable one has not. */
  readonly hasClosedConnections: (group: GroupKey, server: Replica) => boolean;
};

function plannedMaster(group: BrokerGroup): Replica | null {
  const { phase } = group;
  if (phase.kind === 'active' || phase.reason !== 'switchover') return null;
  const id = phase.kind === 'promoting' ? phase.candidate : phase.preferred;
  return id === null ? null : findReplica(group, id);
}

export class SwitchNotices {
  readonly #ports: Ports;
  /** The masters that were announced ahead of their promotion. */
  readonly #announced = new Map<GroupKey, Replica>();
  /** The events that wait for `#reconnecting` to end, oldest first. */
  readonly #delayed = new Map<GroupKey, readonly (() => void)[]>();
  /** The timers that repeat the announcement of a restored group's master, at most one a group. */
  readonly #repeats = new Map<GroupKey, NodeJS.Timeout>();
  /** Runs while the clients of any group may be reconnecting. */
  #reconnecting: NodeJS.Timeout | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /**
   * The leader announces a planned move as it begins, and again only if another server becomes the master. A follower may
   * learn of the move after the clients were disconnected, so it announces the move afterwards, as it does a failover. So
   * does the leader with a move that closely follows another one.
   */
  follow(masterName: string, before: BrokerGroup, after: BrokerGroup): void {
    const { key } = after;
    const isOver = after.phase.kind === 'active';
    const from = this.#announced.get(key) ?? lastMaster(before);
    const to = isOver ? lastMaster(after) : plannedMaster(after);
    if (to === null) return;
    if (isOver) this.#announced.delete(key);
    else {
      const isInTime = this.#announced.has(key) || (this.#reconnecting === null && this.#ports.isLeader());
      this.#awaitReconnects();
      if (!isInTime) return;
      this.#announced.set(key, to);
    }
    if (from.id === to.id) return;
    this.#cancelRepeat(key);
    const publish = this.#ports.detectorsNow();
    const send = (): void =>
      publish({ channel: SWITCH_CHANNEL, payload: switchText(masterName, from, to), masterName });
    if (isOver && this.#ports.hasClosedConnections(key, from)) this.#delay(key, send);
    else {
      this.#sendDelayed(key);
      send();
    }
  }

  /** Announces a restored group's first master, and once more for the detectors that have yet to subscribe again. */
  appeared(masterName: string, group: BrokerGroup): void {
    const { key } = group;
    const from = masterBeforeRestore(group);
    if (from === null) return;
    const payload = switchText(masterName, from, lastMaster(group));
    const announce = (): void => {
      const publish = this.#ports.detectorsNow();
      this.#delay(key, () => publish({ channel: SWITCH_CHANNEL, payload, masterName }));
    };
    announce();
    this.#repeats.set(key, setTimeout(announce, RESUBSCRIBED_AFTER_MS));
  }

  #cancelRepeat(key: GroupKey): void {
    clearTimeout(this.#repeats.get(key));
    this.#repeats.delete(key);
  }

  forget(key: GroupKey): void {
    this.#cancelRepeat(key);
    this.#announced.delete(key);
  }

  stop(): void {
    for (const key of this.#repeats.keys()) this.#cancelRepeat(key);
    clearTimeout(this.#reconnecting ?? undefined);
  }

  /** The event of the group's previous move keeps waiting too, because its clients are reconnecting again right now. */
  #delay(key: GroupKey, send: () => void): void {
    const waiting = [...(this.#delayed.get(key) ?? []), send];
    if (waiting.length > DELAYED_PER_GROUP) waiting.shift()?.();
    this.#delayed.set(key, waiting);
    this.#awaitReconnects();
  }

  #awaitReconnects(): void {
    clearTimeout(this.#reconnecting ?? undefined);
    this.#reconnecting = setTimeout(() => {
      this.#reconnecting = null;
      for (const key of this.#delayed.keys()) this.#sendDelayed(key);
    }, RECONNECTED_AFTER_MS);
  }

  #sendDelayed(key: GroupKey): void {
    for (const send of this.#delayed.get(key) ?? []) send();
    this.#delayed.delete(key);
  }
}
