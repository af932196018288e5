/**
 * Delays route lookups while the tier decides about a master whose connection has just closed. Clients poll their routes,
 * so one that is given the dead master now would keep it for a whole further period. A stock name server drops such a master
 * at once, but pollux changes a route only after a quorum has found the master dead.
 */

import type { NodeApi } from '../../core/node/node-api.ts';
import type { TimerPort } from '../../core/node/ports.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { placeOf } from '../../core/state/rocketmq/topic-places.ts';

/**
 * The longest delay, counted from the close. It covers the election of a new master between distant sites, and is well below the advised
 * timeout of a client's request. A live master that has only reconnected costs its topics' lookups this much.
 */
export const LONGEST_DELAY_MS = 300;

type Ports = { readonly nodeApi: Pick<NodeApi, 'state' | 'onApplied'>; readonly timers: TimerPort };

export class FailingMasters {
  readonly #ports: Ports;
  /** At most one entry for each broker set. It resolves when the master has left the routes, or the time is up. */
  readonly #delays = new Map<GroupName, Promise<void>>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  connectionClosed({ name, address }: { readonly name: GroupName; readonly address: string }): void {
    const { nodeApi, timers } = this.#ports;
    const isMasterInRoutes = (): boolean => nodeApi.state().namedSets.get(name)?.addresses.get(0) === address;
    if (!isMasterInRoutes() || this.#delays.has(name)) return;
    const delay = new Promise<void>((resolve) => {
      const end = (): void => {
        stopTimer();
        stopListening();
        this.#delays.delete(name);
        resolve();
      };
      const stopTimer = timers.after(LONGEST_DELAY_MS, end);
      const stopListening = nodeApi.onApplied(() => {
        if (!isMasterInRoutes()) end();
      });
    });
    this.#delays.set(name, delay);
  }

  /** What a lookup of this topic has to wait for. Null if it can be answered at once. */
  delayOf(topic: string): Promise<unknown> | null {
    if (this.#delays.size === 0) return null;
    const queues = this.#ports.nodeApi.state().topicQueues.get(topic);
    const awaited = [...this.#delays].filter(([name]) => placeOf(queues, name) !== null);
    return awaited.length === 0 ? null : Promise.all(awaited.map(([, delay]) => delay));
  }
}
