/** Follows the topics to which a producer's sends are failing, for the reports of its session. */
import { type FailingSends, REPORT_LIMITS } from '../core/streams/session-messages.ts';
import { SDK_LIMITS } from './limits.ts';
import type { SendOutcome } from './send-outcome.ts';

/** The sends to one topic since one of them failed. */
type Run = { readonly firstMs: number; lastMs: number; failed: number; succeeded: number; code: string };

export class SendFailures {
  readonly #nowMs: () => number;
  readonly #runs = new Map<string, Run>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  note(topic: string, outcome: SendOutcome): void {
    if (outcome.kind === 'acknowledged') this.#succeeded(topic);
    else if (outcome.kind === 'unknown') this.#failed(topic, 'unknown');
    else if (outcome.code !== 'rateLimited') this.#failed(topic, outcome.code);
  }

  isLasting(topic: string): boolean {
    const run = this.#runs.get(topic);
    return run !== undefined && run.lastMs - run.firstMs >= SDK_LIMITS.failingSends.lastingMs;
  }

  report(): FailingSends[] {
    const nowMs = this.#nowMs();
    for (const [topic, { lastMs }] of this.#runs)
      if (nowMs - lastMs > SDK_LIMITS.failingSends.forgetMs) this.#runs.delete(topic);
    const lasting = [...this.#runs].filter(([topic]) => this.isLasting(topic));
    return lasting.map(([topic, { firstMs, lastMs, ...counts }]) => ({
      topic,
      ...counts,
      forMs: Math.round(lastMs - firstMs),
      lastMsAgo: Math.round(nowMs - lastMs),
    }));
  }

  /** One success does not end a run, because only some messages may fail, such as the delayed ones. */
  #succeeded(topic: string): void {
    const run = this.#runs.get(topic);
    if (run === undefined) return;
    run.succeeded += 1;
    const { leastShare, quietMs } = SDK_LIMITS.failingSends;
    const isRare = run.failed < leastShare * (run.failed + run.succeeded);
    if (isRare || this.#nowMs() - run.lastMs >= quietMs) this.#runs.delete(topic);
  }

  #failed(topic: string, code: string): void {
    const nowMs = this.#nowMs();
    const run = this.#runs.get(topic);
    if (run !== undefined) {
      run.failed += 1;
      run.lastMs = nowMs;
      run.code = code;
    } else if (this.#runs.size < REPORT_LIMITS.failingTopics)
      this.#runs.set(topic, { firstMs: nowMs, lastMs: nowMs, failed: 1, succeeded: 0, code });
  }
}
