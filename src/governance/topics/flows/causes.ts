/** Finds why a consumer group is behind, in one queue and in several together, and says it in a sentence. */
import {
  type Cause,
  causeWords,
  type Retries,
  rateText,
  retriesText,
  worstCause,
} from '../../../core/primitives/backlog-causes.ts';
import { abridged } from '../../../core/primitives/bounded-text.ts';
import { counted, durationText, runsText } from '../../../core/primitives/figure-text.ts';
import { firstNames } from '../../../core/primitives/lists.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { faultText } from '../offsets.ts';
import type { Reading, ReadingMember } from '../readings.ts';
import { FLOW_LIMITS } from './limits.ts';
import { type ConsumerTrack, hasAdvanced, type PositionTrack } from './master-track.ts';
import { mostOf, sumOf } from './meter.ts';
import { hasRetryTrouble } from './retries.ts';
import type { Figures, QueuePlace } from './views.ts';

type Speeds = Pick<Figures, 'backlog' | 'writtenPerSecond' | 'consumedPerSecond'>;

export type FlowQueue = QueuePlace &
  Figures &
  Pick<PositionTrack, 'fault' | 'loss' | 'atCommit'> & {
    readonly readers: readonly ReadingMember[] | null;
    readonly stalledMs: number;
    /** True if the master that holds this queue cannot be sampled. The queue's backlog is then the last one known. */
    readonly isMissing: boolean;
  };

/** The time in which the backlog is gone at the present speeds. Null if it does not shrink. */
export function drainMsOf({ backlog, writtenPerSecond, consumedPerSecond }: Speeds): number | null {
  if (writtenPerSecond === null || consumedPerSecond === null) return null;
  return consumedPerSecond > writtenPerSecond * FLOW_LIMITS.shrinkingRatio
    ? Math.round((1_000 * backlog) / (consumedPerSecond - writtenPerSecond))
    : null;
}

const trendOf = (speeds: Speeds): Cause => (drainMsOf(speeds) === null ? 'slow' : 'catchingUp');

/** A member that has just joined has not reported its queues, and may still be waiting for a rebalance. */
export const isStuck = ({ stalledMs, readers }: Pick<FlowQueue, 'stalledMs' | 'readers'>): boolean =>
  stalledMs >= FLOW_LIMITS.stuckMs * (readers === null ? 2 : 1);

export function queueCause(
  kind: Reading['kind'],
  { isPaused, members }: ConsumerTrack,
  position: PositionTrack,
  speeds: Speeds,
): Cause {
  const { readers, atCommit = position } = position;
  const { backlog, oldestAgeMs } = atCommit;
  if (position.fault !== undefined) return 'stuck';
  if (isPaused) return 'paused';
  // If the position advances, the queue has a reader, whatever the members report.
  const isDeserted = members?.length === 0 || (readers?.length === 0 && backlog > 0);
  if (isDeserted && !hasAdvanced(position)) return 'noReader';
  if (backlog === 0) return 'none';
  if (isStuck(position)) return 'stuck';
  const { inFlightMs } = FLOW_LIMITS.byKind[kind];
  if (oldestAgeMs !== null && oldestAgeMs <= inFlightMs) return 'none';
  if (speeds.consumedPerSecond === null) return 'unknown';
  // One old message that is being retried does not make a reader slow, so the size of the backlog counts too.
  const ordinaryMs = oldestAgeMs === null ? inFlightMs : 1_000;
  return backlog <= (speeds.consumedPerSecond * ordinaryMs) / 1_000 ? 'none' : trendOf(speeds);
}

/**
 * A member with few threads works off one queue's backlog before the next. While it does, its other queues stall
 * because it is busy, and not because it is stuck.
 */
export function withBusyReaders(queues: readonly FlowQueue[]): readonly FlowQueue[] {
  if (!queues.some(({ cause }) => cause === 'stuck')) return queues;
  const busy = new Set(
    queues
      .filter(({ cause, stalledMs }) => (cause === 'slow' || cause === 'catchingUp') && stalledMs === 0)
      .flatMap(({ readers }) => readers ?? [])
      .map(({ member }) => member),
  );
  return queues.map((one) =>
    one.cause === 'stuck' && one.fault === undefined && one.readers?.some(({ member }) => busy.has(member))
      ? { ...one, cause: 'slow' }
      : one,
  );
}

/** The figures of several queues together. */
export function totalOf(queues: readonly FlowQueue[]): Figures {
  const speeds = {
    backlog: sumOf(queues, (one) => one.backlog) ?? 0,
    writtenPerSecond: sumOf(queues, (one) => one.writtenPerSecond),
    consumedPerSecond: sumOf(queues, (one) => one.consumedPerSecond),
  };
  const worst = worstCause(queues.map(({ cause }) => cause));
  // A member takes turns among its queues, so only their sum shows whether it gains or loses.
  const trend = worst === 'slow' || worst === 'catchingUp' ? trendOf(speeds) : worst;
  const cause = trend === 'catchingUp' && queues.some(({ isMissing }) => isMissing) ? 'unknown' : trend;
  const lostIdc = queues.find((one) => one.cause === cause && one.lostIdc !== undefined)?.lostIdc;
  return {
    backlog: speeds.backlog,
    writtenPerSecond: speeds.writtenPerSecond,
    consumedPerSecond: speeds.consumedPerSecond,
    oldestAgeMs: mostOf(queues, (one) => one.oldestAgeMs),
    timeToZeroMs: cause === 'catchingUp' ? drainMsOf(speeds) : null,
    cause,
    ...(lostIdc !== undefined && { lostIdc }),
  };
}

/** Clients choose their names, so a sentence abridges a long one. */
const shortened = (text: string): string => abridged(text, FLOW_LIMITS.named.characters);

const listText = (items: Iterable<string>): string =>
  firstNames([...new Set(items)].map(shortened), FLOW_LIMITS.named.items);

/** For example `queues 0-3 on orders-a, 2 on orders-b`. */
export function queuesText(queues: readonly QueuePlace[]): string {
  const byGroup = new Map<string, number[]>();
  for (const { group, queue } of queues) pushTo(byGroup, group, queue);
  const places = [...byGroup].map(([group, numbers]) => `${runsText(numbers)} on ${group}`);
  return `${queues.length === 1 ? 'queue' : 'queues'} ${listText(places)}`;
}

type Explained = {
  readonly lacksGrant?: boolean;
  readonly lostIdcText?: string;
  readonly retries: Retries | undefined;
  readonly figures: Figures;
  readonly queues: readonly FlowQueue[];
  readonly members: readonly ReadingMember[] | null;
};

function stallText(queues: readonly FlowQueue[]): string {
  const readers = listText(queues.flatMap((one) => one.readers ?? []).map(({ member }) => member));
  const time = durationText(mostOf(queues, (one) => one.stalledMs) ?? 0);
  return `nothing acknowledged for ${time} in ${queuesText(queues)}${readers === '' ? '' : `, held by ${readers}`}`;
}

function evidenceOf({ figures, queues, members, lacksGrant }: Explained): string | null {
  const concerned = queues.filter(({ cause }) => cause === figures.cause);
  if (figures.lostIdc !== undefined)
    return stallText(concerned.filter(({ lostIdc }) => lostIdc !== undefined));
  const speeds = `${rateText(figures.consumedPerSecond)} consumed, ${rateText(figures.writtenPerSecond)} written`;
  switch (figures.cause) {
    case 'noReader':
      if (lacksGrant) return 'the SDK and gateways deliver nothing to this consumer group';
      return members?.length === 0
        ? 'the consumer group has no member'
        : `no member holds ${queuesText(concerned)}${members === null ? '' : `; the group has ${counted(members.length, 'member')}`}`;
    case 'stuck': {
      const faulty = concerned.find(({ fault }) => fault !== undefined);
      if (faulty?.fault !== undefined) return faultText(queuesText([faulty]), faulty.fault);
      return stallText(concerned);
    }
    case 'slow':
      // The queues of a flow that is slow only by its retries keep up, so their speeds prove nothing.
      if (figures.isRetrying && concerned.length === 0) return null;
      return concerned.length > 0 && concerned.length < queues.length
        ? `${speeds}; behind in ${queuesText(concerned)}`
        : speeds;
    case 'catchingUp':
      return `${speeds}, done in ${durationText(figures.timeToZeroMs ?? 0)}`;
    case 'unknown': {
      const groups = listText(concerned.flatMap(({ isMissing, group }) => (isMissing ? group : [])));
      return groups === '' ? 'waiting for a second sample' : `no current sample of ${groups}`;
    }
    case 'paused':
    case 'none':
      return null;
  }
}

/** The cause in words, followed by its evidence in parentheses. */
export function causeText(flow: Explained): string {
  const words = causeWords({ ...flow.figures, lacksGrant: flow.lacksGrant });
  const { retries, lostIdcText } = flow;
  const ofQueues = evidenceOf(flow);
  const ofRetries = retries !== undefined && hasRetryTrouble(retries) ? retriesText(retries) : null;
  if (ofQueues === null && ofRetries === null) return words;
  return `${words} (${[ofQueues, ofRetries, lostIdcText].filter(Boolean).join('; ')})`;
}
