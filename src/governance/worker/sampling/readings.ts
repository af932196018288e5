/**
 * Schedules the sampling of every broker group, broker set and Kafka cluster, and turns the samples into readings,
 * which have one form for all kinds of broker.
 */

import type { BrokerKind } from '../../../core/primitives/broker-kinds.ts';
import { clusterName } from '../../../core/primitives/identifiers.ts';
import { repositionedGroup } from '../../../core/primitives/stored-details.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import type { BacklogPage } from '../../topics/backlogs.ts';
import { backlogRows, isOnPage, pageOf, topicProblems } from '../../topics/backlogs.ts';
import type { Declaration } from '../../topics/consumer-groups.ts';
import { targetKey } from '../../topics/inspection/probes.ts';
import type { Inventory, InventoryViews } from '../../topics/inventory.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Reading, ReadingSource } from '../../topics/readings.ts';
import type { KnownConsumers } from '../../topics/sample-readings.ts';
import { readerOfSamples } from '../../topics/sample-readings.ts';
import { JOBS, type Job, type SessionMember } from '../../topics/samples.ts';
import type { SdkReader } from '../../topics/sdk-topics.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { PlannedHolder, SamplingPlan } from '../node-side/sampling.ts';
import type { BacklogOrder } from '../ports.ts';
import { existingTopics, takeInventory } from './inventory.ts';

const { streams: STREAMS, outdatedMs, shortestRestMs } = GOVERNANCE_LIMITS;

/** Ticks are about a second apart, so a job is started half a tick early to keep its period on average. */
const EARLY_MS = 500;

/**
 * The maximum number of samples that one tick starts. It is a quarter above the average rate, so that late samples
 * catch up.
 */
const MASTERS_PER_TICK = 1.25 * STREAMS.mastersPerSecond;

/**
 * A sampling plan is reused for this time multiplied by the number of masters. Every commit may change the plan, and
 * building it takes time on the consensus thread.
 */
const PLAN_MS_PER_MASTER = 10;

/**
 * When a consumer group is made to skip messages, a sample may show the new offsets this long before the sampling plan
 * has the record of the skip.
 */
const SKIP_NEWS_MS = 2_000;

/** How often each holder of a kind is sampled. Redis masters are read less often if they are many, or have many queues. */
function periodsOf({ holders, queues }: SamplingPlan): Readonly<Record<BrokerKind, number>> {
  const count = holders.filter(({ job }) => 'group' in job).length;
  const periodMs = Math.max(
    STREAMS.periodMs,
    (1_000 * queues) / STREAMS.queuesPerSecond,
    (1_000 * count) / STREAMS.mastersPerSecond,
  );
  return { streams: periodMs, kafka: periodMs, rocketmq: GOVERNANCE_LIMITS.samplePeriodMs };
}

const NO_PLAN: SamplingPlan = {
  holders: [],
  sdkClusters: [],
  proxyClusters: [],
  queues: 0,
  paused: [],
  skips: [],
};

/** `problem` says why the holder has no current sample. `reading` is the last one that was taken. */
export type HolderState = {
  readonly holder: PlannedHolder;
  readonly problem: string | null;
  readonly reading: Reading | undefined;
};

type Ports = Pick<FeaturePorts, 'node' | 'results' | 'brokers' | 'withBrokers'>;

export class Readings implements Feature {
  readonly views: InventoryViews = {
    inventory: ({ cluster }) => this.#inventoryOf(cluster),
    existingTopics: ({ places, ownIds = [] }) => existingTopics(this.#ports, places, ownIds),
  };
  readonly #ports: Ports;
  /** The inventories that are being taken, by cluster. Requests share them, so that they cannot flood the brokers. */
  readonly #inventories = new Map<string, Promise<Inventory>>();
  #plan = NO_PLAN;
  #revision: string | null = null;
  #planKeptUntilMs = 0;
  #periodsMs = periodsOf(NO_PLAN);
  /** The last reading that was taken of each holder. */
  #taken = new Map<string, Reading>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, results, brokers } = this.#ports;
    const revision = await node.samplingRevision();
    const nowMs = this.#nowMs();
    if (revision !== this.#revision && nowMs >= this.#planKeptUntilMs) {
      this.#plan = await node.samplingPlan();
      this.#revision = revision;
      this.#planKeptUntilMs = nowMs + PLAN_MS_PER_MASTER * this.#plan.holders.length;
      this.#periodsMs = periodsOf(this.#plan);
    }
    if (!isLeader) return;
    for (const cluster of this.#plan.sdkClusters)
      results.keepFresh(
        { job: { kind: 'members', cluster }, nodes: [brokers.self] },
        STREAMS.periodMs - EARLY_MS,
      );
    // Starting only the most overdue samples in each tick spreads those of many masters over the period. A job with a
    // backoff is not tried while there is no master, or its backoff would delay the first sample after the election.
    const due = this.#plan.holders
      .filter(({ job, hasMaster }) => (hasMaster || !JOBS[job.kind].backsOff) && results.mayRefresh(job))
      .map((holder) => ({ holder, ageMs: results.outcomeOf(holder.job)?.ageMs ?? Number.MAX_SAFE_INTEGER }))
      .filter(({ holder, ageMs }) => ageMs >= this.#periodsMs[holder.kind] - EARLY_MS)
      .sort((one, other) => other.ageMs - one.ageMs);
    for (const { holder } of due.slice(0, MASTERS_PER_TICK)) void results.refresh(holder);
  }

  /** Returns the readings that have arrived since the last call, at most one for each holder. */
  takeNew(): Reading[] {
    const nowMs = this.#nowMs();
    // Leave out outdated samples. The last sample of a master that no longer answers would keep showing consumers that
    // have left since.
    const current = this.#plan.holders.flatMap((holder) => {
      const sample = this.#ports.results.lastFinding(holder.job);
      return sample === null || this.#isOutdated(holder) ? [] : { holder, sample };
    });
    const knownOf = (cluster: string) => this.#knownOf(cluster, this.#plan.paused);
    const read = readerOfSamples(current, {
      nowMs,
      knownOf,
      isWanted: (topic) => !topic.startsWith(RETRY_PREFIX),
    });
    const before = this.#taken;
    const planned = new Set(this.#plan.holders.map(targetKey));
    this.#taken = new Map([...before].filter(([key]) => planned.has(key)));
    return current.flatMap((one) => {
      const key = targetKey(one.holder);
      // A result can arrive twice, with times that differ by the delay between nodes.
      if (nowMs - one.sample.ageMs - (before.get(key)?.atMs ?? Number.NEGATIVE_INFINITY) < shortestRestMs / 2)
        return [];
      const reading = { ...read(one), skippedGroups: this.#skippedSince(before.get(key)) };
      this.#taken.set(key, reading);
      return reading;
    });
  }

  /**
   * Returns the sampling state of every broker group, broker set and Kafka cluster, or null until this node has its
   * first sampling plan.
   */
  states(): readonly HolderState[] | null {
    if (this.#plan === NO_PLAN) return null;
    return this.#plan.holders.map((holder) => {
      const read = this.#ports.results.read(holder.job);
      // Failed samples are not sent to other nodes, so a follower notices a failure only by the age of the last result.
      const outdated = this.#isOutdated(holder)
        ? `No node has read the master of ${holder.group} recently.`
        : null;
      return {
        holder,
        problem: read.ok ? outdated : read.refusal.message,
        reading: this.#taken.get(targetKey(holder)),
      };
    });
  }

  sources(): readonly ReadingSource[] | null {
    return (
      this.states()?.map(({ holder: { cluster, group }, problem }) => ({ cluster, group, problem })) ?? null
    );
  }

  /** The consumer groups that have a member with the SDK, in the clusters that have RocketMQ proxies. */
  sdkReaders(): SdkReader[] {
    return this.#plan.proxyClusters.flatMap((cluster) => {
      const { members = [] } = this.#ports.results.lastFinding({ kind: 'members', cluster })?.value ?? {};
      const readers = new Map<string, SdkReader>();

      for (const { consumerGroup, topics = [] } of members)
        for (const topic of topics)
          readers.set(`${consumerGroup} ${topic}`, { cluster, topic, consumerGroup });
      return [...readers.values()];
    });
  }

  /**
   * Returns one page of `GET /v1/backlogs`. It first orders new samples, as far as the rate limits of sampling allow.
   */
  async backlogs({ query, last, holders, declarations }: BacklogOrder): Promise<BacklogPage> {
    const { results } = this.#ports;
    const { problems } = await results.samplesOf(holders);
    const nowMs = this.#nowMs();
    const sampled = holders.flatMap((holder) => {
      const sample = results.read(holder.job);
      return sample.ok ? { holder, sample: sample.value } : [];
    });
    const knownOf = (cluster: string) => this.#knownOf(cluster, declarations);
    const readings = sampled.map(
      readerOfSamples(sampled, { nowMs, knownOf, isWanted: (topic) => isOnPage(query, last, topic) }),
    );
    const page = pageOf(backlogRows(readings, declarations, query, nowMs), last);
    return { ...page, problems: [...problems, ...topicProblems(readings, declarations, query)] };
  }

  #skippedSince(earlier: Reading | undefined): string[] {
    if (earlier === undefined) return [];
    const { wallMs, monotonicMs } = this.#ports.brokers.clock.now();
    const sinceWallMs = wallMs - (monotonicMs - earlier.atMs) - SKIP_NEWS_MS;
    return this.#plan.skips
      .filter((skip) => skip.wallMs >= sinceWallMs)
      .flatMap(({ detail }) => repositionedGroup(detail, earlier.cluster) ?? []);
  }

  #inventoryOf(cluster: string): Promise<Inventory> {
    const taking =
      this.#inventories.get(cluster) ??
      takeInventory(this.#ports, cluster).finally(() => this.#inventories.delete(cluster));
    this.#inventories.set(cluster, taking);
    return taking;
  }

  #isOutdated({ job, kind }: { readonly job: Job; readonly kind: BrokerKind }): boolean {
    const { results } = this.#ports;
    const pauseMs = Math.max(this.#periodsMs[kind], results.outcomeOf(job)?.restMs ?? 0);
    return (results.lastFinding(job)?.ageMs ?? Number.POSITIVE_INFINITY) > Math.max(outdatedMs, 3 * pauseMs);
  }

  #knownOf(cluster: string, declarations: readonly Declaration[]): KnownConsumers {
    const job = { kind: 'members', cluster: clusterName(cluster) } as const;
    const sessions = new Map<string, SessionMember[]>();
    for (const member of this.#ports.results.lastFinding(job)?.value.members ?? [])
      pushTo(sessions, member.consumerGroup, member);
    const isUnknown =
      this.#plan.sdkClusters.includes(job.cluster) && this.#isOutdated({ job, kind: 'streams' });
    return {
      sessions: isUnknown ? null : sessions,
      declarations: declarations.filter((one) => one.cluster === cluster),
    };
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
