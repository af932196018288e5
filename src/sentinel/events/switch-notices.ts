/**
 * `+switch-master` for *failover detectors*: connections that subscribe to that channel alone, and ask nothing. ioredis
 * has such connections. It ends for good if the event arrives while it is asking for its master, which it begins to do
 * 50 ms after it has lost its connection.
 *
 * A Sentinel announces a switch first, and disconnects the old master's clients seconds later. pollux has to fence the
 * old master first. So detectors get the event at a moment at which their client is not reconnecting.
 */
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { findReplica } from '../../core/state/queries.ts';
import type { BrokerGroup, Replica } from '../../core/state/state.ts';
import { lastMaster } from '../records.ts';
import type { Session } from '../users.ts';
import { type Publication, SWITCH_CHANNEL, switchText } from './group-events.ts';

/**
 * Clients whose connections were closed have found the new master by themselves within this time.
 * @internal Exported for tests.
 */
export const RECONNECTED_AFTER_MS = 1_000;

export const isDetector = ({ channels, patterns, hasQueried }: Session): boolean =>
  !hasQueried && patterns.size === 0 && channels.size === 1 && channels.has(SWITCH_CHANNEL);

type Ports = {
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
  readonly #delayed = new Map<GroupKey, { readonly timer: NodeJS.Timeout; readonly send: () => void }>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** A planned move is announced as it begins, and announced again only if another server becomes the master. */
  follow(masterName: string, before: BrokerGroup, after: BrokerGroup): void {
    const { key } = after;
    const isOver = after.phase.kind === 'active';
    const from = this.#announced.get(key) ?? lastMaster(before);
    const to = isOver ? lastMaster(after) : plannedMaster(after);
    if (to === null) return;
    if (isOver) this.#announced.delete(key);
    else this.#announced.set(key, to);
    if (from.id === to.id) return;
    this.#sendDelayed(key);
    const publish = this.#ports.detectorsNow();
    const send = (): void =>
      publish({ channel: SWITCH_CHANNEL, payload: switchText(masterName, from, to), masterName });
    if (isOver && this.#ports.hasClosedConnections(key, from))
      this.#delayed.set(key, { timer: setTimeout(() => this.#sendDelayed(key), RECONNECTED_AFTER_MS), send });
    else send();
  }

  forget(key: GroupKey): void {
    this.#announced.delete(key);
  }

  stop(): void {
    for (const { timer } of this.#delayed.values()) clearTimeout(timer);
  }

  #sendDelayed(key: GroupKey): void {
    const delayed = this.#delayed.get(key);
    this.#delayed.delete(key);
    clearTimeout(delayed?.timer);
    delayed?.send();
  }
}
