/** Has every master that carries topics sampled, and turns the samples into readings. */

import type { ClusterName } from '../../core/primitives/identifiers.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { type JoinedGroup, joinGroups } from '../../core/topics/consumer-groups.ts';
import type { InventoryViews } from '../../core/topics/inventory.ts';
import { GOVERNANCE_LIMITS } from '../../core/topics/limits.ts';
import type { Reading, ReadingSource } from '../../core/topics/readings.ts';
import { rocketmqTopics, type StreamConsumers, streamTopics } from '../../core/topics/sample-readings.ts';
import { type Job, jobKey, type SessionMember } from '../../core/topics/samples.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { SamplingPlan } from '../node-side/sampling.ts';
import { takeInventory } from './inventory.ts';

const { streams: STREAMS, outdatedMs, shortestRestMs } = GOVERNANCE_LIMITS;

/** Ticks are about a second apart, so a job is started half a tick early to keep its period on average. */
const EARLY_MS = 500;

/** A quarter above the average rate, so that late samples catch up. */
const MASTERS_PER_TICK = 1.25 * STREAMS.mastersPerSecond;

/** Every commit may change the plan, and making it costs the node's thread. So a plan is kept this long for each master. */
const PLAN_MS_PER_MASTER = 10;

function periodOf({ masters, queues }: SamplingPlan): number {
  const count = masters.filter(({ job }) => job.kind === 'queues').length;
  return Math.max(
    STREAMS.periodMs,
    (1_000 * queues) / STREAMS.queuesPerSecond,
    (1_000 * count) / STREAMS.mastersPerSecond,
  );
}

/** Calls `make` once for each cluster. */
function perCluster<Value>(make: (cluster: ClusterName) => Value): (cluster: ClusterName) => Value {
  const made = new Map<ClusterName, Value>();
  return (cluster) => {
    const value = made.get(cluster) ?? make(cluster);
    made.set(cluster, value);
    return value;
  };
}

export class Readings implements Feature {
  readonly views: InventoryViews = { inventory: ({ cluster }) => takeInventory(this.#ports, cluster) };
  readonly #ports: Omit<FeaturePorts, 'applications'>;
  #plan: SamplingPlan | null = null;
  #revision: string | null = null;
  #planKeptUntilMs = 0;
  #periodMs: number = STREAMS.periodMs;
  /** When each master was read for the last reading that was taken, by its job's key. */
  #takenMs = new Map<string, number>();

  constructor(ports: Omit<FeaturePorts, 'applications'>) {
    this.#ports = ports;
  }

  /** `Schedule` starts the samples of RocketMQ masters. */
  async tick(isLeader: boolean): Promise<void> {
    const { node, results, brokers } = this.#ports;
    const revision = await node.samplingRevision();
    const nowMs = brokers.clock.now().monotonicMs;
    if (this.#plan === null || (revision !== this.#revision && nowMs >= this.#planKeptUntilMs)) {
      this.#plan = await node.samplingPlan();
      this.#revision = revision;
      this.#planKeptUntilMs = nowMs + PLAN_MS_PER_MASTER * this.#plan.masters.length;
      this.#periodMs = periodOf(this.#plan);
    }
    if (!isLeader) return;
    const masters = this.#plan.masters.filter(({ job }) => job.kind === 'queues');
    for (const cluster of new Set(masters.map((master) => master.cluster)))
      results.keepFresh(
        { job: { kind: 'members', cluster }, nodes: [brokers.self] },
        STREAMS.periodMs - EARLY_MS,
      );
    // Starting only the most overdue samples in each tick spreads those of many masters over the period.
    const due = masters
      .map((master) => ({ master, ageMs: results.outcomeOf(master.job)?.ageMs ?? Number.MAX_SAFE_INTEGER }))
      .filter(({ master, ageMs }) => ageMs >= this.#periodMs - EARLY_MS && results.mayRefresh(master.job))
      .sort((one, other) => other.ageMs - one.ageMs);
    for (const { master } of due.slice(0, MASTERS_PER_TICK)) void results.refresh(master);
  }

  /** Returns the readings that have arrived since the last call, at most one for each master. */
  takeNew(): Reading[] {
    const { results, brokers } = this.#ports;
    const consumersOf = perCluster((cluster) => this.#streamConsumers(cluster));
    const groupsOf = perCluster((cluster) => this.#rocketmqGroups(cluster));
    const before = this.#takenMs;
    this.#takenMs = new Map();
    return (this.#plan?.masters ?? []).flatMap(({ cluster, group, job }): Reading | [] => {
      const found = results.lastFinding(job);
      if (found === null) return [];
      const atMs = brokers.clock.now().monotonicMs - found.ageMs;
      const takenMs = before.get(jobKey(job)) ?? Number.NEGATIVE_INFINITY;
      // A result can arrive twice, with times that differ by the delay between nodes.
      const isNew = atMs - takenMs >= shortestRestMs / 2;
      this.#takenMs.set(jobKey(job), isNew ? atMs : takenMs);
      if (!isNew || this.#isOutdated(job)) return [];
      const { value: sample } = found;
      const place = { cluster, group, idc: sample.idc, master: sample.master ?? '', atMs };
      return sample.kind === 'queues'
        ? {
            kind: sample.external ?? 'streams',
            ...place,
            topics: streamTopics(group, sample, consumersOf(cluster)),
            ...(sample.failed && { failed: sample.failed }),
          }
        : { kind: 'rocketmq', ...place, topics: rocketmqTopics(sample, groupsOf(cluster)) };
    });
  }

  /** Every master that carries topics now. Null until this node knows them. */
  sources(): readonly ReadingSource[] | null {
    return (
      this.#plan?.masters.map(({ cluster, group, job }) => {
        const read = this.#ports.results.read(job);
        // Failures are not shared, so a follower notices one only by the age of the last result.
        const outdated = this.#isOutdated(job) ? `No node has read the master of ${group} recently.` : null;
        return { cluster, group, problem: read.ok ? outdated : read.refusal.message };
      }) ?? null
    );
  }

  #isOutdated(job: Job): boolean {
    const { results } = this.#ports;
    const pauseMs = Math.max(this.#periodMs, results.outcomeOf(job)?.restMs ?? 0);
    return (results.lastFinding(job)?.ageMs ?? Number.POSITIVE_INFINITY) > Math.max(outdatedMs, 3 * pauseMs);
  }

  #streamConsumers(cluster: ClusterName): StreamConsumers {
    const job = { kind: 'members', cluster } as const;
    const sessions = new Map<string, SessionMember[]>();
    for (const member of this.#ports.results.lastFinding(job)?.value.members ?? [])
      pushTo(sessions, member.consumerGroup, member);
    return {
      sessions: this.#isOutdated(job) ? null : sessions,
      paused: this.#plan?.paused.filter((one) => one.cluster === cluster) ?? [],
    };
  }

  #rocketmqGroups(cluster: ClusterName): readonly JoinedGroup[] {
    const samples = (this.#plan?.masters ?? []).flatMap(({ job, cluster: own }) => {
      const found = job.kind === 'rocketmq' && own === cluster ? this.#ports.results.lastFinding(job) : null;
      // The last sample of a master that has stopped answering would keep members alive that have gone since.
      return found === null || this.#isOutdated(job) ? [] : found;
    });
    return joinGroups(samples, this.#plan?.paused ?? []);
  }
}
