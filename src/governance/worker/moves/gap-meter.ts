/**
 * Measures the longest time for which a broker group or broker set acknowledges no write. It sees the gap of a client
 * that switches to a new master at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MoveProbeResult } from '../../../core/leader/move-probes.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { ProbeConnector, ProbeWriter } from '../../brokers/probe-attempt.ts';

/**
 * A move waits this long for a first acknowledgement. The meter then reports its error, and probes at a lower rate,
 * because the node may simply lack the right to send.
 */
const FIRST_ATTEMPTS_MS = 1_000;
const REFUSED_PAUSE_FACTOR = 5;

export class GapMeter {
  readonly #connect: ProbeConnector;
  readonly #everyMs: number;
  readonly #nowMs: () => number;
  readonly #startedMs: number;
  #epoch: number | null = null;
  #acknowledged: { readonly firstEpoch: number; readonly lastEpoch: number; readonly atMs: number } | null =
    null;
  #longestMs = 0;
  #error: string | null = null;
  /** The last error before the first acknowledgement. */
  #errorBefore: string | null = null;
  #isStopped = false;

  constructor(connect: ProbeConnector, everyMs: number, nowMs: () => number) {
    this.#connect = connect;
    this.#everyMs = everyMs;
    this.#nowMs = nowMs;
    this.#startedMs = nowMs();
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
      await sleep(this.#everyMs * (this.#lastingError() === null ? 1 : REFUSED_PAUSE_FACTOR));
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the result so far. */
  read(): Omit<MoveProbeResult, 'row'> | 'starting' {
    if (this.#isStopped) return { measurement: null };
    const error = this.#lastingError();
    if (error !== null) return { measurement: null, error };
    if (this.#acknowledged === null) return 'starting';
    const { firstEpoch, lastEpoch, atMs } = this.#acknowledged;
    const openMs = Math.ceil(this.#nowMs() - atMs);
    const longestMs = Math.max(this.#longestMs, openMs);
    const measurement = { firstEpoch, lastEpoch, openMs, longestMs, error: this.#error };
    return { measurement, ...(this.#errorBefore !== null && { error: this.#errorBefore }) };
  }

  /** Why no probe has been acknowledged yet, once the first attempts are over. */
  #lastingError(): string | null {
    const isLasting = this.#acknowledged === null && this.#nowMs() - this.#startedMs >= FIRST_ATTEMPTS_MS;
    return isLasting ? this.#error : null;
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
    if (before === null) this.#errorBefore = this.#error;
    else this.#longestMs = Math.max(this.#longestMs, Math.ceil(atMs - before.atMs));
    this.#acknowledged = { firstEpoch: before?.firstEpoch ?? epoch, lastEpoch: epoch, atMs };
    this.#error = null;
  }
}
