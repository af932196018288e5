/** A model of one topic at one master, whose readings feed the production tracker and alarms every five seconds. */
import type { AlertFinding } from '../../../../src/core/alerts/board.ts';
import type { ServiceClass } from '../../../../src/core/primitives/applications.ts';
import { clusterName, consumerGroupName, siteName } from '../../../../src/core/primitives/identifiers.ts';
import type { Bounds } from '../../../../src/core/state/applications/application.ts';
import { type Ownership, ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { OwnerAlarms } from '../../../../src/governance/applications/owner-alarms.ts';
import { flowViews } from '../../../../src/governance/topics/flows/answers.ts';
import { FlowTracker } from '../../../../src/governance/topics/flows/tracker.ts';
import type { FlowDetail, FlowViews } from '../../../../src/governance/topics/flows/views.ts';
import type {
  AttemptRates,
  Reading,
  ReadingMember,
  RetryQueue,
} from '../../../../src/governance/topics/readings.ts';

const SAMPLE_EVERY_S = 5;
export const FLOW = { cluster: 'main', topic: 'orders', consumerGroup: 'mailer' } as const;
const WORKER: ReadingMember = { member: 'worker-1', idc: 'idc-a' };

/** Rates are per second. `waiting` holds the times at which the unacknowledged messages were written. */
type Queue = {
  writes: number;
  reads: number;
  written: number;
  waiting: number[];
  readers: ReadingMember[] | null;
};
const queue = (): Queue => ({ writes: 2, reads: 100, written: 0, waiting: [], readers: [WORKER] });

export class Traffic {
  readonly queues: readonly [Queue, Queue] = [queue(), queue()];
  members: readonly ReadingMember[] = [WORKER];
  kind: Reading['kind'] = 'streams';
  isPaused = false;
  lacksGrant = false;
  commitsInBatches = false;
  skippedGroups: readonly string[] = [];
  deadLetters = 0;
  attempts: AttemptRates | undefined;
  /** Returns the group's retry topic at a time. */
  retryQueue: ((seconds: number) => RetryQueue) | undefined;
  overdueMs = 0;
  hotKey: { readonly queue: number; readonly key: string } | null = null;
  master = 'server-1';
  /** Why the master cannot be sampled. */
  problem: string | null = null;
  /** Adds a second master, which has an idle queue of the topic. */
  hasIdleMaster = false;
  idleMasterProblem: string | null = null;
  alerts: readonly AlertFinding[] = [];
  /** The names of all alerts that were ever raised. */
  readonly everRaised = new Set<string>();
  readonly views: FlowViews;
  readonly #tracker = new FlowTracker();
  readonly #ownership: Ownership;
  #nowMs = 1_000_000;
  #idcLostMs: number | null = null;
  #alarms = new OwnerAlarms([], this.#nowMs);

  constructor(serviceClass: ServiceClass = 'S4', bounds: Bounds = {}) {
    const names = { cluster: clusterName(FLOW.cluster), name: consumerGroupName('shop') };
    const owned = {
      topics: [{ name: FLOW.topic, bounds: {} }],
      consumerGroups: [{ name: FLOW.consumerGroup, bounds: {} }],
    };
    const texts = { owner: 'team-shop', contact: '', businessLine: 'retail' };
    this.#ownership = ownershipOf([
      { ...names, ...owned, ...texts, class: serviceClass, bounds, appliedWallMs: 1 },
    ]);
    this.views = flowViews(
      this.#tracker,
      () => this.#ownership,
      () => this.#nowMs,
    );
    this.run(45);
  }

  set(change: Partial<Queue>): this {
    for (const one of this.queues) Object.assign(one, change);
    return this;
  }

  stopConsumers(): this {
    this.members = [];
    return this.set({ reads: 0, readers: [] });
  }

  startConsumers(reads = 100): this {
    this.members = [WORKER];
    return this.set({ reads, readers: [WORKER] });
  }

  loseIdcA(): this {
    this.#idcLostMs = this.#nowMs;
    return this;
  }

  /** A new leader knows only the ids on the alert board. */
  elect(raisedIds: readonly string[]): this {
    this.#alarms = new OwnerAlarms(raisedIds, this.#nowMs);
    return this;
  }

  run(seconds: number): this {
    for (let second = 0; second < seconds; second += 1) {
      this.#nowMs += 1_000;
      for (const one of this.queues) {
        one.written += one.writes;
        one.waiting.push(...Array<number>(one.writes).fill(this.#nowMs));
        if (!this.isPaused) one.waiting.splice(0, one.reads);
      }
      const isSampled = this.#nowMs % (SAMPLE_EVERY_S * 1_000) === 0;
      if (isSampled && this.problem === null) this.#tracker.add(this.#reading());
      if (isSampled && this.hasIdleMaster && this.idleMasterProblem === null)
        this.#tracker.add(this.#idleReading());
      const sources = [{ cluster: FLOW.cluster, group: 'orders-a', problem: this.problem }];
      if (this.hasIdleMaster)
        sources.push({ cluster: FLOW.cluster, group: 'orders-b', problem: this.idleMasterProblem });
      const losses =
        this.#idcLostMs === null ? [] : [{ idc: siteName('idc-a'), agoMs: this.#nowMs - this.#idcLostMs }];
      this.#tracker.join(sources, this.#ownership, this.#nowMs, this.lacksGrant ? [FLOW] : [], losses);
      this.alerts = this.#alarms.find(this.#tracker, this.#ownership, this.#nowMs);
      for (const { name } of this.alerts) this.everRaised.add(name);
    }
    return this;
  }

  get raised(): string[] {
    return this.alerts.map(({ name }) => name);
  }

  get flow(): FlowDetail {
    const flow = this.views.flowGet(FLOW);
    if (flow === null) throw new Error('the flow is not known');
    return flow;
  }

  #idleReading(): Reading {
    const queues = [{ queue: 0, written: 0 }];
    const topic = { topic: FLOW.topic, queues, hotKey: null, overdueMs: 0, meanBytes: 100, consumers: [] };
    return { ...this.#reading(), group: 'orders-b', master: 'server-9', topics: [topic] };
  }

  #reading(): Reading {
    const { members, isPaused, commitsInBatches, deadLetters, overdueMs, hotKey, master } = this;
    const positions = this.queues.map(({ waiting, readers }, number) => ({
      queue: number,
      backlog: waiting.length,
      oldestAgeMs: waiting[0] === undefined ? null : this.#nowMs - waiting[0],
      readers,
    }));
    const consumer = {
      consumerGroup: FLOW.consumerGroup,
      members,
      isPaused,
      commitsInBatches,
      deadLetters,
      attempts: this.attempts,
      retryQueue: this.retryQueue?.(this.#nowMs / 1_000),
      queues: positions,
    };
    const queues = this.queues.map(({ written }, number) => ({ queue: number, written }));
    const topics = [{ topic: FLOW.topic, queues, hotKey, overdueMs, meanBytes: 100, consumers: [consumer] }];
    const place = { cluster: FLOW.cluster, group: 'orders-a', idc: 'idc-a' };
    return {
      kind: this.kind,
      ...place,
      master,
      atMs: this.#nowMs,
      topics,
      skippedGroups: this.skippedGroups,
    };
  }
}
