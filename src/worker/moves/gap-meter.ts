/**
 * Measures the longest time for which a broker group or broker set acknowledges no write. It sees the gap of a client
 * that switches to a new master at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProbeConnector, ProbeWriter } from '../../brokers/probe-attempt.ts';
import type { Measurement } from '../../core/leader/move-probes.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';

/**
 * The meter gives up after this many failures without any success, because such failures are not caused by the move.
 * For example, the node may lack the right to send.
 */
const FIRST_ATTEMPTS = 3;

export class GapMeter {
  readonly #connect: ProbeConnector;
  readonly #everyMs: number;
  readonly #nowMs: () => number;
  #epoch: number | null = null;
  #acknowledged: { readonly firstEpoch: number; readonly lastEpoch: number; readonly atMs: number } | null =
    null;
  #longestMs = 0;
  #failures = 0;
  #error: string | null = null;
  #isStopped = false;

  constructor(connect: ProbeConnector, everyMs: number, nowMs: () => number) {
    this.#connect = connect;
    this.#everyMs = everyMs;
    this.#nowMs = nowMs;
  }

  /**
   * Writes probe messages until the epoch changes or the meter is stopped. The probes of a new epoch do not wait for a
   * probe that hangs at the old master.
   */
  async follow(epoch: number): Promise<void> {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    while (this.#follows(epoch)) {
      const written = await this.#connect((write) => this.#writeUntilFailure(write, epoch));
      if (written.ok || !this.#follows(epoch)) return;
      this.#error = written.refusal.message.slice(0, LIMITS.textCharacters);
      this.#failures += 1;
      if (this.#acknowledged === null && this.#failures >= FIRST_ATTEMPTS) this.stop();
      await sleep(this.#everyMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the measurement so far, or null if the group cannot be measured. */
  read(): Measurement | 'starting' | null {
    if (this.#isStopped) return null;
    if (this.#acknowledged === null) return 'starting';
    const { firstEpoch, lastEpoch, atMs } = this.#acknowledged;
    const openMs = Math.ceil(this.#nowMs() - atMs);
    return {
      firstEpoch,
      lastEpoch,
      openMs,
      longestMs: Math.max(this.#longestMs, openMs),
      error: this.#error,
    };
  }

  #follows(epoch: number): boolean {
    return !this.#isStopped && this.#epoch === epoch;
  }

  async #writeUntilFailure(write: ProbeWriter, epoch: number): Promise<Result<null>> {
    while (this.#follows(epoch)) {
      const written = await write();
      if (!written.ok) return written;
      if (!this.#follows(epoch)) break;
      if (written.value === 'dryRun') this.stop();
      else this.#noteAcknowledgement(epoch);
      await sleep(this.#everyMs);
    }
    return accepted(null);
  }

  #noteAcknowledgement(epoch: number): void {
    const atMs = this.#nowMs();
    const before = this.#acknowledged;
    if (before !== null) this.#longestMs = Math.max(this.#longestMs, Math.ceil(atMs - before.atMs));
    this.#acknowledged = { firstEpoch: before?.firstEpoch ?? epoch, lastEpoch: epoch, atMs };
    this.#error = null;
  }
}
