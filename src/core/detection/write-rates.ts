/**
 * Measures each group's write rate from the offsets in its master's probes or heartbeats. Every node measures for
 * itself. A node without a route to a Redis server uses the observations of other nodes. Nothing here is replicated.
 */
import { type GroupKey, groupKey, type SiteName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { masterOf } from '../state/queries.ts';
import { idcOfSet, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { MetadataState } from '../state/state.ts';

/** An offset, and when it was seen by the monotonic clock of this node. */
export type OffsetSample = { readonly offset: bigint; readonly atMs: number };

export type ReplicationLag = { readonly bytes: bigint; readonly ms: number };

const RATE_LIMITS = {
  /** The number of old samples kept per group. The older they are, the further apart they lie. */
  marks: 16,
  markEveryMs: 500,
  /** Samples older than this are dropped. */
  longestSpanMs: 15 * 60_000,
  /** The shortest time over which a rate is computed. A shorter one would only show the jitter of probes. */
  shortestSpanMs: 400,
  /** A master that was not seen for this long has no rate. */
  freshMs: 2_500,
} as const;

type Series = {
  /** Offsets are comparable only within one stream: a Redis replication id, or the address of a RocketMQ master. */
  readonly stream: string;
  newest: OffsetSample;
  previous: OffsetSample;
  /** Earlier samples of the offset, oldest first. */
  readonly marks: OffsetSample[];
};

/** Drops one old sample: the one whose neighbours are closest together, relative to their age. */
function thinOut(marks: OffsetSample[], nowMs: number): void {
  let dropped = 0;
  let closest = nowMs - (marks[1]?.atMs ?? nowMs) > RATE_LIMITS.longestSpanMs ? 0 : Infinity;
  for (let at = 1; at < marks.length - 1; at += 1) {
    const olderMs = marks[at - 1]?.atMs ?? 0;
    const closeness = ((marks[at + 1]?.atMs ?? 0) - olderMs) / (nowMs - olderMs);
    if (closeness < closest) [dropped, closest] = [at, closeness];
  }
  marks.splice(dropped, 1);
}

export class WriteRates {
  readonly #series = new Map<GroupKey, Series>();

  /** Takes an offset of the group's master. Samples that arrive out of order are ignored. */
  note(group: GroupKey, stream: string, sample: OffsetSample): void {
    const series = this.#series.get(group);
    if (series !== undefined && sample.atMs <= series.newest.atMs) return;
    if (series?.stream !== stream) {
      if (series !== undefined || this.#series.size < LIMITS.groups + LIMITS.brokerSets)
        this.#series.set(group, { stream, newest: sample, previous: sample, marks: [sample] });
      return;
    }
    if (sample.offset < series.newest.offset) {
      // A lower offset is usually a late report from another node. If it persists, the master has truncated its stream.
      if (sample.atMs - series.newest.atMs > RATE_LIMITS.freshMs) this.#series.delete(group);
      return;
    }
    series.previous = series.newest;
    series.newest = sample;
    const { marks } = series;
    if (sample.atMs - (marks.at(-1)?.atMs ?? 0) < RATE_LIMITS.markEveryMs) return;
    marks.push(sample);
    if (marks.length > RATE_LIMITS.marks) thinOut(marks, sample.atMs);
  }

  keepOnly(isKept: (group: GroupKey) => boolean): void {
    for (const group of this.#series.keys()) if (!isKept(group)) this.#series.delete(group);
  }

  /**
   * The group's mean write rate over the last `overMs` or somewhat more, or over all samples if they span less. Null if
   * the master is not seen, or has not been seen for long enough.
   */
  bytesPerSecond(group: GroupKey, nowMs: number, overMs = 1_000): number | null {
    const series = this.#fresh(group, nowMs);
    if (series === null) return null;
    const { newest, marks } = series;
    const from = marks.findLast(({ atMs }) => newest.atMs - atMs >= overMs) ?? marks[0] ?? newest;
    const spanMs = newest.atMs - from.atMs;
    if (spanMs < RATE_LIMITS.shortestSpanMs) return null;
    return Math.round((Number(newest.offset - from.offset) * 1_000) / spanMs);
  }

  /**
   * A lower bound on a slave's lag. Master and slave are read at different times, so only what the master held before
   * the slave was read counts. Null if the slave is on another stream, or the master has not been seen.
   */
  lagOf(group: GroupKey, stream: string, slave: OffsetSample): ReplicationLag | null {
    const series = this.#fresh(group, slave.atMs);
    if (series?.stream !== stream) return null;
    const { newest, previous, marks } = series;
    const isEarlier = ({ atMs }: OffsetSample): boolean => atMs <= slave.atMs;
    const held = isEarlier(newest) ? newest : isEarlier(previous) ? previous : marks.findLast(isEarlier);
    if (held === undefined) return null;
    if (held.offset <= slave.offset) return { bytes: 0n, ms: 0 };
    const firstAheadMs = Math.min(
      held.atMs,
      marks.find(({ offset }) => offset > slave.offset)?.atMs ?? Infinity,
    );
    return { bytes: held.offset - slave.offset, ms: Math.round(slave.atMs - firstAheadMs) };
  }

  #fresh(group: GroupKey, nowMs: number): Series | null {
    const series = this.#series.get(group);
    if (series === undefined) return null;
    // With many servers, other nodes report on each server only every few seconds, so allow for the sampling interval.
    const limitMs = RATE_LIMITS.freshMs + 2 * (series.newest.atMs - series.previous.atMs);
    return nowMs - series.newest.atMs <= limitMs ? series : null;
  }
}

/** The masters of groups, and of RocketMQ broker sets with elected or fixed roles, each with its IDC, or null if that is unknown. */
export function* mastersOf(state: MetadataState): Generator<readonly [GroupKey, SiteName | null]> {
  for (const group of state.groups.values()) {
    const master = masterOf(group);
    if (master !== null) yield [group.key, master.site];
  }
  for (const set of state.brokerSets.values()) {
    const master = masterBrokerOf(set);
    if (master !== null) yield [set.key, master.site];
  }
  for (const { cluster, name, addresses } of state.namedSets.values())
    if (!state.brokerSets.has(name) && addresses.has(0))
      yield [groupKey(cluster, name), idcOfSet(state, name)];
}

export type IdcTraffic = {
  readonly masters: number;
  /** The number of masters whose write rate is unknown, and so is missing from `bytesPerSecond`. */
  readonly unmeasuredMasters: number;
  /** The total write rate. Null if the IDC has masters, but none of them is measured. */
  readonly bytesPerSecond: number | null;
};

type RateOf = (group: GroupKey) => number | null;

/** The total write rate of the masters in each IDC. */
export function* sumTraffic(state: MetadataState, rateOf: RateOf): Steps<ReadonlyMap<SiteName, IdcTraffic>> {
  const sums = new Map<SiteName, { masters: number; unmeasuredMasters: number; bytes: number }>();
  for (const { name, kind } of state.sites.values())
    if (kind === 'idc') sums.set(name, { masters: 0, unmeasuredMasters: 0, bytes: 0 });
  for (const [group, site] of mastersOf(state)) {
    const sum = site === null ? undefined : sums.get(site);
    if (sum === undefined) continue;
    const rate = rateOf(group);
    sum.masters += 1;
    if (rate === null) sum.unmeasuredMasters += 1;
    else sum.bytes += rate;
    yield VALUE_WORK_BYTES;
  }
  return new Map(
    [...sums].map(([site, { masters, unmeasuredMasters, bytes }]) => {
      const isUnknown = masters > 0 && unmeasuredMasters === masters;
      return [site, { masters, unmeasuredMasters, bytesPerSecond: isUnknown ? null : bytes }];
    }),
  );
}
