/**
 * The lease on all queues of one master. Handlers may start only after a renewal by the member's own thread. While
 * that thread is blocked, a standby thread renews the lease. This keeps other members from claiming the queues, and
 * running handlers from being aborted.
 */
import { durationText } from '../../core/primitives/figure-text.ts';
import type { Instant } from '../../core/primitives/instant.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import type { LeaseStandby } from '../ports.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { type RoutedMaster, targetOf } from './master-access.ts';
import { type Claimant, type Renewal, renewalWords } from './queue-store.ts';
import type { MemberContext } from './queue-work.ts';

export class Lease {
  readonly #context: MemberContext;
  readonly #onEnded: (reason: Refusal) => void;
  readonly #standby: LeaseStandby | null;
  /** When the last renewal that the slaves confirmed was sent. */
  #since: Instant | null = null;
  /** How late the expiry timer fired, which shows a blocked event loop. */
  #lateMs = 0;
  #cancelExpiry: () => void = () => undefined;

  constructor(context: MemberContext, onEnded: (reason: Refusal) => void) {
    this.#context = context;
    this.#onEnded = onEnded;
    this.#standby = context.openStandby?.() ?? null;
  }

  /** Whether the lease is still valid. Both clocks are checked, as the monotonic one stops while a machine sleeps. */
  holdsAt(now: Instant): boolean {
    const since = this.#since;
    if (since === null) return false;
    return Math.max(now.monotonicMs - since.monotonicMs, now.wallMs - since.wallMs) < this.#usedMs();
  }

  extend(sent: Instant): void {
    this.#since = sent;
    this.#lateMs = 0;
    this.#expireAfter(sent.monotonicMs + this.#usedMs() - this.#context.time.now().monotonicMs);
  }

  /** Tells the standby thread which queue claims to renew if this method is not called again in time. */
  cover(master: RoutedMaster, claimant: Claimant, renewals: readonly Renewal[]): void {
    const { times, settings } = this.#context;
    this.#standby?.plan({
      target: targetOf(this.#context, master, 'standby'),
      ...renewalWords(claimant, renewals),
      waitCount: master.waitCount,
      waitMs: times.waitMs,
      afterMs: times.leaseMs * CONSUMER_LIMITS.standbyPartOfLease,
      everyMs: times.renewMs,
      forMs: settings.handlerTimeoutMs ?? times.handlerWaitMs,
    });
  }

  uncover(): void {
    this.#standby?.plan(null);
  }

  close(): void {
    this.#cancelExpiry();
  }

  /** Describes the lease's last renewal, for the message about a lost queue. */
  describe(): string {
    const { time, times } = this.#context;
    if (this.#since === null) return 'No renewal of its lease was confirmed.';
    const ageMs = time.now().monotonicMs - this.#since.monotonicMs;
    const age = `Its event loop last renewed the lease of ${durationText(times.leaseMs)} ${durationText(ageMs)} ago`;
    if (this.#lateMs < times.renewMs) return `${age}.`;
    const failure = this.#standby?.failure() ?? null;
    const standby = failure === null ? '' : ` No other thread could renew the lease: ${failure}.`;
    return `${age}, and ran a timer ${durationText(this.#lateMs)} late.${standby}`;
  }

  #usedMs(): number {
    return this.#context.times.leaseMs * CONSUMER_LIMITS.usedPartOfLease;
  }

  #expireAfter(leftMs: number): void {
    const { time } = this.#context;
    const dueMs = time.now().monotonicMs + leftMs;
    this.#cancelExpiry();
    this.#cancelExpiry = time.after(Math.max(0, leftMs), () => {
      this.#lateMs = Math.max(this.#lateMs, time.now().monotonicMs - dueMs);
      const coveredMs = this.#usedMs() - (this.#standby?.renewedMsAgo() ?? Number.POSITIVE_INFINITY);
      if (coveredMs > 0) this.#expireAfter(coveredMs);
      else {
        const message = `The lease has ended, so another member may get this message. ${this.describe()}`;
        this.#onEnded({ code: 'staleGeneration', message });
      }
    });
  }
}
