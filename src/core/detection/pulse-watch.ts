/**
 * Tells a lost host from a paused process, for a server that sends this node a steady pulse. When a pulse is overdue, the node
 * checks the host. The kernel of a paused process still accepts connections, and such a process keeps its detection time.
 *
 * Invariant: a host counts as gone only if this node has reached it before, was on time during the check, and has had no sign
 * of life since the check began.
 */
import type { Instant } from '../primitives/instant.ts';
import type { HostState } from './evidence.ts';
import type { Elapsed } from './lateness.ts';

/** The sender's period is 100 ms. A needless check costs one connection, so the allowance for jitter is small. */
const OVERDUE_MS = 140;
/** A check dials the host again and again for this long. So a loss of 400 ms in the network does not make a host look gone. */
export const HOST_CHECK_MS = 500;
/** The silence after which a lost host is found gone. */
export const HOST_GONE_AFTER_MS = OVERDUE_MS + HOST_CHECK_MS;
/** A check counts only if this node was late for at most this long during it. */
const TOLERATED_LATENESS_MS = 50;
/** The pause between two checks of a host that is there, while its server is silent. The host may still be lost. */
const RECHECK_MS = 250;
/** After this silence, the server's detection time decides, and its host is no longer checked. */
export const HURRIES_FOR_MS = 3_000;
/** While pulses arrive, the host is checked this often. A firewall may let pulses pass, and still drop this node's connections. */
const ROUTINE_CHECK_MS = 60_000;

/** `pulsing`: the pulses arrive. `unknown`: this node cannot tell. */
export type HostFinding = HostState | 'pulsing' | 'unknown';

export class PulseWatch {
  #pulseAtMs: number;
  /** The running check. A routine one has begun while pulses arrived. */
  #check: { readonly sinceMs: number; readonly isRoutine: boolean } | null = null;
  #found: { readonly host: HostState; readonly sinceMs: number } | null = null;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the last routine check has reached the host. */
  #isReachable = false;
  readonly #elapsed: Elapsed;

  constructor(elapsed: Elapsed, { monotonicMs }: Instant) {
    this.#elapsed = elapsed;
    this.#pulseAtMs = monotonicMs;
  }

  get isChecking(): boolean {
    return this.#check !== null;
  }

  pulsed({ monotonicMs }: Instant): void {
    this.#pulseAtMs = monotonicMs;
  }

  silentMs({ monotonicMs }: Instant): number {
    return this.#elapsed(this.#pulseAtMs, monotonicMs);
  }

  /** Returns whether a check has to begin now. Its end has to be reported to `checked`. */
  beginsCheck(now: Instant): boolean {
    if (this.#check !== null) return false;
    const silentMs = this.silentMs(now);
    const isRoutine = silentMs < OVERDUE_MS;
    const sinceCheckMs = now.monotonicMs - this.#checkedAtMs;
    const isDue = isRoutine
      ? sinceCheckMs >= ROUTINE_CHECK_MS
      : this.#isReachable &&
        silentMs < HURRIES_FOR_MS &&
        this.finding(now) !== 'gone' &&
        (this.#checkedAtMs <= this.#pulseAtMs || sinceCheckMs >= RECHECK_MS);
    if (isDue) this.#check = { sinceMs: now.monotonicMs, isRoutine };
    return isDue;
  }

  /** `host` is null if the node could not make the check. */
  checked(host: HostState | null, { monotonicMs }: Instant): void {
    if (this.#check === null) return;
    const { sinceMs, isRoutine } = this.#check;
    this.#check = null;
    this.#checkedAtMs = sinceMs;
    const latenessMs = monotonicMs - sinceMs - this.#elapsed(sinceMs, monotonicMs);
    if (host === null || (host === 'gone' && latenessMs > TOLERATED_LATENESS_MS)) return;
    const hasPulsed = this.#pulseAtMs > sinceMs;
    // A routine check that fails while pulses arrive shows an obstacle on this node's side.
    if (host === 'there' || (isRoutine && hasPulsed)) this.#isReachable = host === 'there';
    if (!isRoutine) this.#found = { host, sinceMs };
  }

  /** `heardAtMs` is the newest sign of life other than a pulse. */
  finding(now: Instant, heardAtMs = Number.NEGATIVE_INFINITY): HostFinding {
    const silentMs = this.silentMs(now);
    if (silentMs < OVERDUE_MS) return 'pulsing';
    const found = this.#found;
    if (found === null || found.sinceMs < this.#pulseAtMs || silentMs >= HURRIES_FOR_MS) return 'unknown';
    return heardAtMs > found.sinceMs ? 'there' : found.host;
  }
}
