/** The failed attempts and the due retries of a flow, and whether they are more than a healthy consumer group has. */
import type { Cause, Retries } from '../../../core/primitives/backlog-causes.ts';
import type { AttemptRates, RetryQueue } from '../readings.ts';
import { FLOW_LIMITS } from './limits.ts';
import { metered, mostOf, NO_METER, type RateMeter, rateOf, sumOf } from './meter.ts';
import type { Figures } from './views.ts';

export type RetryTrack = RetryQueue & { readonly writtenMeter: RateMeter; readonly doneMeter: RateMeter };

/** `intervalMs` is 0 if the counters of the two readings cannot be compared. */
export function nextRetryTrack(
  before: RetryTrack | undefined,
  queue: RetryQueue | undefined,
  intervalMs: number,
): RetryTrack | undefined {
  if (queue === undefined) return undefined;
  const { writtenMeter = NO_METER, doneMeter = NO_METER } = before ?? {};
  if (before === undefined || intervalMs === 0) return { ...queue, writtenMeter, doneMeter };
  // The counters fall after a rewind, and when a topic is deleted.
  return {
    ...queue,
    writtenMeter: metered(writtenMeter, intervalMs, Math.max(0, queue.written - before.written)),
    doneMeter: metered(doneMeter, intervalMs, Math.max(0, queue.done - before.done)),
  };
}

/** Each retry that becomes due stands for one failed attempt, which lies back by the retry's delay. */
function attemptsByBrokers(queues: readonly RetryTrack[]): AttemptRates | undefined {
  const failedPerSecond = sumOf(queues, ({ writtenMeter }) => rateOf(writtenMeter));
  if (failedPerSecond === null) return undefined;
  const donePerSecond = sumOf(queues, ({ doneMeter }) => rateOf(doneMeter)) ?? 0;
  return { perSecond: Math.max(donePerSecond, failedPerSecond), failedPerSecond };
}

type AtMaster = {
  readonly atMs: number;
  readonly attempts?: AttemptRates | undefined;
  readonly retryQueue: RetryTrack | undefined;
};

/**
 * Joins what the masters show of a flow. The members' own counts take precedence over the retry topics, because they
 * also include the retries that never leave the consumer, such as those of the SDK and of an ordered listener.
 */
export function retriesOf(parts: readonly AtMaster[]): Retries | undefined {
  const queues = parts.flatMap(({ retryQueue }) => retryQueue ?? []);
  const [newest] = parts.filter((one) => one.attempts).sort((one, other) => other.atMs - one.atMs);
  const attempts = newest?.attempts ?? attemptsByBrokers(queues);
  if (attempts === undefined && queues.length === 0) return undefined;
  return {
    failedPerSecond: attempts?.failedPerSecond ?? null,
    failedShare: attempts?.perSecond ? attempts.failedPerSecond / attempts.perSecond : null,
    due: sumOf(queues, ({ backlog }) => backlog),
    oldestAgeMs: mostOf(queues, ({ oldestAgeMs }) => oldestAgeMs),
  };
}

export const hasRetryTrouble = ({ failedShare, oldestAgeMs }: Retries): boolean =>
  (failedShare ?? 0) >= FLOW_LIMITS.retries.failedShare || (oldestAgeMs ?? 0) >= FLOW_LIMITS.retries.unreadMs;

/** A backlog also shrinks while every message fails, so `catchingUp` would tell the owner to wait in vain. */
const REPLACED_CAUSES: readonly Cause[] = ['none', 'catchingUp', 'slow'];

/** Makes the retries the flow's cause, unless its queues show a more specific one. */
export function withRetries(figures: Figures, retries: Retries | undefined): Figures {
  const isExplained = !REPLACED_CAUSES.includes(figures.cause);
  if (isExplained || retries === undefined || !hasRetryTrouble(retries)) return figures;
  return { ...figures, cause: 'slow', isRetrying: true, timeToZeroMs: null };
}
