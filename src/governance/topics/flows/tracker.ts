/** Follows the readings of all masters. Every node has one, so a new leader knows the last hour. */

import type { TopicPositions } from '../../../contract/flows.ts';
import type { AlertFinding } from '../../../core/alerts/board.ts';
import type { IdcLoss } from '../../../core/alerts/idc-losses.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { sortedBy } from '../../../core/primitives/lists.ts';
import { boundsOf } from '../../../core/state/applications/bounds.ts';
import type { Ownership } from '../../../core/state/applications/ownership.ts';
import type { Reading, ReadingSource } from '../readings.ts';
import { failureText } from '../readings.ts';
import { NO_BASELINE, nextBaseline, type RateBaseline, usualRate } from './baseline.ts';
import { FlowHistory, WriteHistory } from './history.ts';
import { flowKey, type JoinedTopic, joinMasters, topicKey, type WatchedMaster } from './join.ts';
import { FLOW_LIMITS } from './limits.ts';
import { lossAlerts, undoneRewindAlerts, vanishedAlerts } from './losses.ts';
import { withLostGrants } from './lost-grants.ts';
import { withLostIdcs } from './lost-idcs.ts';
import { type MasterTrack, nextMaster } from './master-track.ts';
import { rateOf, sumOf } from './meter.ts';
import { partyOfFlow, partyOfTopic } from './parties.ts';
import { positionsOf } from './positions.ts';
import type {
  FlowName,
  HistoryPoint,
  Listed,
  MasterRate,
  QualifiedTopicName,
  TopicActivity,
  WritePoint,
} from './views.ts';

const masterKey = ({ cluster, group }: Pick<Reading, 'cluster' | 'group'>): string => `${cluster}/${group}`;

export class FlowTracker {
  /** The replicated state bounds the masters and their topics. */
  readonly #masters = new Map<string, MasterTrack>();
  /** The masters whose sampling has failed since their last reading. */
  readonly #failed = new Set<string>();
  readonly #histories = new Map<string, FlowHistory>();
  readonly #writeHistories = new Map<string, WriteHistory>();
  #baselines = new Map<string, RateBaseline>();
  #sources: readonly ReadingSource[] = [];
  #watched: readonly WatchedMaster[] = [];
  #topics: readonly JoinedTopic[] = [];
  #joinedAtMs: number | null = null;

  add(reading: Reading): void {
    const key = masterKey(reading);
    const before = this.#masters.get(key);
    if (before !== undefined && reading.atMs <= before.atMs) return;
    this.#masters.set(key, nextMaster(before, reading, this.#failed.delete(key)));
  }

  /** Joins the readings that have been added. All questions are answered from the result. `denied` are the flows without a grant. */
  join(
    sources: readonly ReadingSource[],
    ownership: Ownership,
    nowMs: number,
    denied: readonly FlowName[] = [],
    losses: readonly IdcLoss[] = [],
  ): void {
    this.#sources = sources;
    this.#watched = this.#watch(nowMs);
    this.#topics = withLostIdcs(withLostGrants(joinMasters(this.#watched), denied), losses);
    this.#followBaselines(ownership, nowMs - (this.#joinedAtMs ?? nowMs));
    this.#record(ownership, nowMs);
    this.#joinedAtMs = nowMs;
  }

  topics(): readonly JoinedTopic[] {
    return this.#topics;
  }

  positions(name: FlowName, nowMs: number): TopicPositions | null {
    return positionsOf(this.#watched, name, nowMs);
  }

  history(name: FlowName, nowMs: number): HistoryPoint[] {
    return this.#histories.get(flowKey(name))?.points(nowMs) ?? [];
  }

  writeHistory(name: QualifiedTopicName, nowMs: number): WritePoint[] {
    return this.#writeHistories.get(topicKey(name))?.points(nowMs) ?? [];
  }

  usualRate(name: QualifiedTopicName): number | null {
    return usualRate(this.#baselines.get(topicKey(name)) ?? NO_BASELINE);
  }

  /** The masters and the topics of which this node has no current sample. With `topic`, no other topic is listed. */
  problems(topic?: string): Listed['problems'] {
    const current = new Map(
      this.#watched.flatMap(({ master, isMissing }) => (isMissing ? [] : [[masterKey(master), master]])),
    );
    return this.#sources.flatMap(({ cluster, group, problem }) => {
      const master = current.get(masterKey({ cluster, group }));
      const messages =
        master === undefined
          ? [problem ?? 'This node has no current sample of the master.']
          : (master.failed ?? []).filter((one) => (topic ?? one.topic) === one.topic).map(failureText);
      return messages.map((message) => ({ cluster, group, message }));
    });
  }

  /** The alerts about the unread messages that consumer groups have lost. */
  lossAlerts(): AlertFinding[] {
    return [
      ...this.#watched.flatMap(({ master }) => vanishedAlerts(master)),
      ...this.#watched.flatMap(({ master }) => undoneRewindAlerts(master)),
      ...this.#topics.flatMap(({ flows }) => flows.flatMap(lossAlerts)),
    ];
  }

  masterRates(): MasterRate[] {
    return this.#watched.map(({ master: { cluster, group, topics, intervalMs }, isMissing }) => {
      const all = isMissing ? [] : [...topics.values()];
      const queues = all.flatMap((topic) => [...topic.queues.values()]);
      const positions = all
        .flatMap(({ consumers }) => [...consumers.values()])
        .flatMap((consumer) => [...consumer.positions.values()]);
      const ifNone = isMissing || intervalMs === 0 ? null : 0;
      return {
        cluster,
        group,
        writtenPerSecond: sumOf(queues, ({ meter }) => rateOf(meter)) ?? ifNone,
        consumedPerSecond: sumOf(positions, ({ meter }) => rateOf(meter)) ?? ifNone,
      };
    });
  }

  topicActivity(nowMs: number): TopicActivity[] {
    const ago = (atMs: number | null): number | null => (atMs === null ? null : nowMs - atMs);
    return this.#topics.map(({ cluster, topic, kind, meanBytes, writtenAtMs, readAtMs, firstAtMs }) => ({
      cluster,
      topic,
      kind,
      meanBytes,
      writtenMsAgo: ago(writtenAtMs),
      readMsAgo: ago(readAtMs),
      watchedForMs: nowMs - firstAtMs,
    }));
  }

  #watch(nowMs: number): WatchedMaster[] {
    const problems = new Map(this.#sources.map((source) => [masterKey(source), source.problem]));
    return [...this.#masters].flatMap(([key, master]) => {
      const ageMs = nowMs - master.atMs;
      if (!problems.has(key) && ageMs > FLOW_LIMITS.forgetMs) {
        this.#masters.delete(key);
        this.#failed.delete(key);
        return [];
      }
      const isFailing = problems.get(key) !== null;
      if (isFailing) this.#failed.add(key);
      const isOutdated = ageMs > Math.max(FLOW_LIMITS.outdatedMs, 3 * master.intervalMs);
      return { master, isMissing: isFailing || isOutdated };
    });
  }

  #followBaselines(ownership: Ownership, elapsedMs: number): void {
    this.#baselines = new Map(
      this.#topics.map((topic) => {
        const before = this.#baselines.get(topicKey(topic)) ?? NO_BASELINE;
        if (topic.writtenPerSecond === null || topic.isIncomplete) return [topicKey(topic), before];
        const owned = ownership.ofTopic(topic.cluster, topic.topic);
        const bound = owned && boundsOf(owned.application, owned.bounds).surgePerSecond;
        return [topicKey(topic), nextBaseline(before, topic.writtenPerSecond, bound, elapsedMs)];
      }),
    );
  }

  #record(ownership: Ownership, nowMs: number): void {
    for (const histories of [this.#histories, this.#writeHistories])
      for (const [key, { newestAtMs }] of histories)
        if (nowMs - newestAtMs > FLOW_LIMITS.forgetMs) histories.delete(key);
    const flows = this.#topics.flatMap((topic) => topic.flows);
    shareHistories(
      this.#writeHistories,
      this.#topics.map((topic) => ({ key: topicKey(topic), party: partyOfTopic(ownership, topic) })),
      FLOW_LIMITS.history.topics,
      () => new WriteHistory(),
    );
    shareHistories(
      this.#histories,
      flows.map((flow) => ({ key: flowKey(flow), party: partyOfFlow(ownership, flow) })),
      FLOW_LIMITS.history.flows,
      () => new FlowHistory(),
    );
    for (const topic of this.#topics) {
      // The sum of only some masters would look like a drop in the traffic.
      const perSecond = topic.isIncomplete ? null : topic.writtenPerSecond;
      this.#writeHistories.get(topicKey(topic))?.record(perSecond, nowMs);
    }
    for (const flow of flows) this.#histories.get(flowKey(flow))?.record(flow.figures, nowMs);
  }
}

/** Gives histories to the `candidates` that fit into their applications' shares of `limit`, and takes those of the others. */
function shareHistories<History>(
  histories: Map<string, History>,
  candidates: readonly { readonly key: string; readonly party: string }[],
  limit: number,
  create: () => History,
): void {
  const recordedFirst = sortedBy(candidates, ({ key }) => (histories.has(key) ? 0 : 1));
  const chosen = new Set(takeFairly(recordedFirst, limit, ({ party }) => party).map(({ key }) => key));
  for (const { key } of candidates) if (!chosen.has(key)) histories.delete(key);
  for (const key of chosen) if (!histories.has(key)) histories.set(key, create());
  // The history of a flow that has just gone stays for a while, but only if no present flow needs its place.
  for (const key of histories.keys()) if (histories.size > limit && !chosen.has(key)) histories.delete(key);
}
