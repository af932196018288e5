/**
 * Ends an operator's pause of automation (a "stop") when it expires. Every node reads the remaining time of a stop
 * once, and then counts it down in monotonic time. So a stop lasts as long as was requested, even if all clocks are
 * changed or the leader changes.
 */
import type { Context } from '../leader/context.ts';
import type { Instant } from '../primitives/instant.ts';
import type { AutomaticStop } from '../state/state.ts';

/** An expiry that was proposed but not committed is proposed again after this time. */
const AGAIN_MS = 2_000;

export class ExpiringStops {
  readonly #context: Context;
  readonly #endsMs = new WeakMap<AutomaticStop, number>();
  #proposedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
  }

  /**
   * Proposes the end of each stop that has expired. Call this only while the node's state is up to date: a node that
   * has just started does not know the time that the nodes have agreed on (`tier-clock.ts`).
   */
  proceed(now: Instant): void {
    const context = this.#context;
    const mayPropose = now.monotonicMs - this.#proposedMs >= AGAIN_MS && context.leads(now);
    for (const stop of context.state().stops) {
      const { scope, sinceWallMs, untilWallMs } = stop;
      if (untilWallMs === null) continue;
      const leftMs = untilWallMs - Math.max(sinceWallMs, now.wallMs);
      const endsMs = this.#endsMs.get(stop) ?? now.monotonicMs + leftMs;
      this.#endsMs.set(stop, endsMs);
      if (!mayPropose || now.monotonicMs < endsMs) continue;
      this.#proposedMs = now.monotonicMs;
      const command = { type: 'automatic.expire', scope, untilWallMs, wallMs: now.wallMs } as const;
      context.log('info', 'automaticStop.expired', { scope, untilWallMs });
      context.emit({ kind: 'propose', command, requester: null });
    }
  }

  /** Called when leadership changes. The countdowns continue, and only the pending proposal is forgotten. */
  clear(): void {
    this.#proposedMs = Number.NEGATIVE_INFINITY;
  }
}
