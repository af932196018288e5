/**
 * A copy of the replicated state about topics, kept by the worker of the leader. Stream maintenance and changes of
 * queues read it many times a second, which would be too often to ask the consensus thread. Between two calls of
 * `refresh` it is the state of one log index.
 */

import type { MaintenanceRequest } from '../../core/leader/session-requests.ts';
import type { NodeStatus } from '../../core/node/node-api.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { term } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { TopicState } from '../../core/state/topic-view.ts';
import type { Catalog } from '../brokers/streams/catalog.ts';
import { catalogOf } from '../brokers/streams/catalog.ts';
import type { MirroredField, MirrorHead, MirrorUpdate } from './node-side/mirror-source.ts';

/** A worker that has not heard from its node for this long no longer counts as current, and sends nothing to a master. */
const CURRENT_FOR_MS = 5_000;

type Ports = {
  readonly self: NodeName;
  readonly clock: ClockPort;
  readonly pull: (known: number) => Promise<MirrorUpdate>;
  readonly submit: (request: MaintenanceRequest) => Promise<Result<unknown>>;
};

type Maps = Readonly<Record<MirroredField, Map<string, unknown>>>;

const emptyMaps = (): Maps => ({
  groups: new Map(),
  topics: new Map(),
  consumerGroups: new Map(),
  externalClusters: new Map(),
  declaredTopics: new Map(),
  rocketmqQueueChanges: new Map(),
});

export class StateMirror {
  readonly catalog: Catalog = catalogOf(() => this.state());
  /** This clock gives the wall time that all nodes share, which decides when delayed messages are due. */
  readonly clock: ClockPort = {
    now: () => {
      const { monotonicMs, wallMs } = this.#ports.clock.now();
      return {
        monotonicMs,
        wallMs: this.#wallOffsetMs === null ? wallMs : Math.round(monotonicMs + this.#wallOffsetMs),
      };
    },
  };
  readonly submit: Ports['submit'];
  readonly #ports: Ports;
  #maps = emptyMaps();
  #head: MirrorHead;
  #state: TopicState;
  #serial = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #wallOffsetMs: number | null = null;
  #pulling: Promise<void> = Promise.resolve();
  #nextPull: Promise<void> | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.submit = ports.submit;
    this.#head = {
      tierId: null,
      appliedIndex: 0,
      node: ports.self,
      role: 'follower',
      term: term(0),
      isCurrent: false,
      wallMs: 0,
    };
    this.#state = this.#assemble();
  }

  state(): TopicState {
    return this.#state;
  }

  status(): Pick<NodeStatus, 'node' | 'role' | 'term'> {
    return this.#head;
  }

  isCurrent(): boolean {
    return this.#head.isCurrent && this.#nowMs() - this.#askedMs < CURRENT_FOR_MS;
  }

  /**
   * Resolves once the copy has everything that the node had applied at the call. Callers that arrive during a pull
   * share the next pull. The promise also resolves if the pull fails, and `isCurrent` is then false.
   */
  refresh(): Promise<void> {
    this.#nextPull ??= this.#pulling.then(() => {
      this.#nextPull = null;
      // After a failed pull the copy may lack changes that the caller relies on, so the copy must not count as current.
      // Resetting the serial makes the next pull fetch the whole state.
      this.#pulling = this.#pull().catch(() => {
        this.#askedMs = Number.NEGATIVE_INFINITY;
        this.#serial = 0;
      });
      return this.#pulling;
    });
    return this.#nextPull;
  }

  async #pull(): Promise<void> {
    const pending: MirrorUpdate['changes'][number][] = [];
    let maps = this.#maps;
    for (;;) {
      const askedMs = this.#nowMs();
      const { serial, changes, head } = await this.#ports.pull(this.#serial);
      this.#serial = serial;
      if (serial === 1) {
        maps = emptyMaps();
        pending.length = 0;
      }
      pending.push(...changes);
      if (head === null) continue;
      for (const [field, key, value] of pending)
        if (value === null) maps[field].delete(key);
        else maps[field].set(key, value);
      this.#maps = maps;
      this.#head = head;
      this.#askedMs = askedMs;
      this.#state = this.#assemble();
      // The node read its clock at some moment between the request and the answer, which gives a lower and an upper
      // bound for the clock offset. The previous offset is kept if it lies within the bounds, so its error only
      // shrinks.
      const least = head.wallMs - this.#nowMs();
      const most = head.wallMs - askedMs;
      this.#wallOffsetMs = Math.min(most, Math.max(least, this.#wallOffsetMs ?? least));
      return;
    }
  }

  /** The calls between the threads cannot be generic, so the types of the values are restored here. */
  #assemble(): TopicState {
    const { tierId, appliedIndex } = this.#head;
    return { tierId, appliedIndex, ...this.#maps } as unknown as TopicState;
  }

  #nowMs(): number {
    return this.#ports.clock.now().monotonicMs;
  }
}
