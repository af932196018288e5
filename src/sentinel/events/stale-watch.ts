/**
 * Disconnects the subscribers of a node that is cut off, because that node would miss a change of master. When the
 * node has been unable to confirm that its state is up to date for too long, it closes their connections, as a
 * restarting Sentinel does, and they go to another node. Clients that find none may come back while this node's own
 * probes prove a master of theirs. They are disconnected again when such a proof ends, so that they ask for the master again.
 */

import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import { LIMITS } from '../../core/primitives/limits.ts';

export const LOOK_INTERVAL_MS = 250;

/**
 * How many election timeouts a node may be out of date before it disconnects its subscribers. An election takes two
 * or three, and a split vote two more. An election must not drive away the subscribers of all nodes, because some
 * clients come back to a node only a minute later.
 */
const ELECTION_TIMEOUTS = 10;
const SHORTEST_TIMEOUT_MS = 5_000;

export const subscriberTimeoutMs = (electionTimeoutMs: number): number =>
  Math.max(SHORTEST_TIMEOUT_MS, ELECTION_TIMEOUTS * electionTimeoutMs);

export type StaleWatchPorts = {
  readonly nodeApi: Pick<NodeApi, 'isCurrent'>;
  readonly clock: ClockPort;
  readonly timeoutMs: number;
  /** The masters that this node's own probes prove, each as the text `<group> <master>`. */
  readonly provenMasters: () => ReadonlySet<string>;
  /** Disconnects a batch of subscribers, and returns how many. `unserved` are those who see no proven master. */
  readonly endSubscribers: (which: 'all' | 'unserved') => number;
  readonly onEnded: (subscribers: number, staleMs: number) => void;
};

export class StaleWatch {
  readonly #ports: StaleWatchPorts;
  #staleMs = 0;
  /** The masters proven at the last check; null until all earlier subscribers have been disconnected. */
  #proven: ReadonlySet<string> | null = null;
  #lookedMs: number;
  #timer: NodeJS.Timeout | null = null;

  constructor(ports: StaleWatchPorts) {
    this.#ports = ports;
    this.#lookedMs = ports.clock.now().monotonicMs;
  }

  start(): void {
    this.#timer = setInterval(() => this.look(), LOOK_INTERVAL_MS);
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
  }

  look(): void {
    const { nodeApi, clock, timeoutMs, endSubscribers, onEnded } = this.#ports;
    const nowMs = clock.now().monotonicMs;
    // Time during which this process was paused does not count: it learns of a switch as soon as it resumes.
    const sinceMs = Math.min(nowMs - this.#lookedMs, 2 * LOOK_INTERVAL_MS);
    this.#lookedMs = nowMs;
    this.#staleMs = nodeApi.isCurrent() ? 0 : this.#staleMs + sinceMs;
    if (this.#staleMs < timeoutMs) {
      this.#proven = null;
      return;
    }
    const proven = this.#ports.provenMasters();
    const mayStay =
      proven.size > 0 && this.#proven !== null && [...this.#proven].every((one) => proven.has(one));
    const ended = endSubscribers(mayStay ? 'unserved' : 'all');
    this.#proven = mayStay || ended < LIMITS.sentinelSentAwayAtOnce ? proven : null;
    if (ended > 0) onEnded(ended, this.#staleMs);
  }
}
