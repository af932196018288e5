/**
 * When a probe is overdue, distinguishes a busy server from one whose host is unreachable. The kernel of a
 * busy server still accepts connections and acknowledges bytes. The check uses bare TCP, because a TLS
 * handshake or a login needs the server itself.
 */
import type { HostState, ProbeOutcome } from '../core/detection/evidence.ts';
import { checkHost } from '../core/detection/host-check.ts';
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import type { OpenConnection, RedisConnection } from './connections.ts';

const OVERDUE_MS = 50;
/** The same for the first probe of a close watch. Another node may have waited `OVERDUE_MS` for this server already. */
const OVERDUE_IN_DOUBT_MS = 10;
/**
 * If the timer of `OVERDUE_MS` is this late, this process was busy, and the answer may be waiting in its socket. The
 * probe then gets this much more time.
 */
const LATE_TIMER_MS = 10;
/** When each attempt of a check starts. */
const ATTEMPTS_AT_MS = [0, 60, 120] as const;
const CHECK_MS = 200;
/**
 * For a distant or busy server, `OVERDUE_MS` and `CHECK_MS` each grow by twice its recent answer time, up to this
 * limit.
 */
const LONGEST_ALLOWANCE_MS = 150;
/**
 * The recent answer time is a peak that shrinks by this factor with each answer. A server that is often slow would
 * otherwise get a check, and so a new connection, for every other probe.
 */
const PEAK_DECAY = 0.8;
/**
 * The most concurrent host checks, which bounds the dials when a whole IDC falls silent. A further host is checked with
 * its next probe, or when a verdict on its server is due.
 */
const CHECKS_AT_ONCE = 16;

type Probe = {
  readonly address: string;
  readonly recentAnswerMs: number;
  readonly isInDoubt: boolean;
  /** Further time before the probe counts as overdue. */
  readonly graceMs: number;
  /** The established connection that carries the probe, if there is one. */
  readonly connection: RedisConnection | null;
};

type Ports = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly openConnection: OpenConnection;
};

/** The prober reports the start and the outcome of each probe of one server here. */
export type HostWatch = {
  probing(connection: RedisConnection | null, isInDoubt?: boolean, graceMs?: number): void;
  probed(outcome: ProbeOutcome): void;
  /** The same for a light probe that was answered. */
  answered(answerMs: number): void;
  /** Runs the check that `CHECKS_AT_ONCE` has prevented, if there is one. A busy master must not be taken for a lost one. */
  checkIfSkipped(): void;
  /** While the server's whole site is lost, a host whose probe is overdue counts as gone without a check. */
  setSiteLost(isLost: boolean): void;
  stop(): void;
};

const allowanceMsOf = ({ recentAnswerMs }: Probe): number =>
  Math.min(LONGEST_ALLOWANCE_MS, Math.round(2 * recentAnswerMs));

export class HostChecks {
  readonly #ports: Ports;
  #running = 0;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** `found` is told when a probe becomes overdue, and then what the check has found. */
  watch(address: string, found: (host: HostState | 'overdue', waitedMs: number) => void): HostWatch {
    // Null while checks would be wasted: the server has never answered, or not since a check found its host
    // unreachable.
    let recentAnswerMs: number | null = null;
    let cancel: (() => void) | null = null;
    let skipped: Probe | null = null;
    let isSiteLost = false;
    const stop = (): void => {
      cancel?.();
      cancel = null;
      skipped = null;
    };
    const answered = (answerMs: number): void => {
      stop();
      recentAnswerMs = Math.min(LONGEST_ALLOWANCE_MS, Math.max(answerMs, PEAK_DECAY * (recentAnswerMs ?? 0)));
    };
    const checked = (host: HostState | null): void => {
      cancel = null;
      if (host === 'gone') recentAnswerMs = null;
      if (host !== null) found(host, 0);
    };
    const check = (probe: Probe | null): void => {
      if (probe === null) return;
      stop();
      if (isSiteLost) checked('gone');
      else cancel = this.#check(probe, CHECK_MS + allowanceMsOf(probe), checked);
    };
    // A result is an input of the node's loop, and must not arrive while the loop's effects are being performed.
    const checkSoon = (): void => {
      if (skipped !== null) this.#ports.timers.after(0, () => check(skipped));
    };
    const overdue = (probe: Probe, waitedMs: number): void => {
      cancel = null;
      skipped = probe;
      found('overdue', waitedMs);
      if (isSiteLost || this.#running < CHECKS_AT_ONCE) check(skipped);
    };
    return {
      stop,
      answered,
      probing: (connection, isInDoubt = false, graceMs = 0) => {
        if (recentAnswerMs !== null)
          cancel ??= this.#whenOverdue({ address, recentAnswerMs, connection, isInDoubt, graceMs }, overdue);
      },
      probed: (outcome) => {
        if ('answerMs' in outcome) answered(outcome.answerMs);
        else if (outcome.kind !== 'silent') stop();
      },
      checkIfSkipped: checkSoon,
      setSiteLost: (isLost) => {
        isSiteLost = isLost;
        if (isLost) checkSoon();
      },
    };
  }

  /** Calls `overdue` once, unless the returned function cancels that. */
  #whenOverdue(probe: Probe, overdue: (probe: Probe, waitedMs: number) => void): () => void {
    const { clock, timers } = this.#ports;
    const overdueMs =
      (probe.isInDoubt ? OVERDUE_IN_DOUBT_MS : OVERDUE_MS) + Math.max(allowanceMsOf(probe), probe.graceMs);
    const askedMs = clock.now().monotonicMs;
    const waitedMs = (): number => clock.now().monotonicMs - askedMs;
    let cancel = timers.after(overdueMs, () => {
      if (waitedMs() < overdueMs + LATE_TIMER_MS) overdue(probe, waitedMs());
      else cancel = timers.after(LATE_TIMER_MS, () => overdue(probe, waitedMs()));
    });
    return () => cancel();
  }

  #check(probe: Probe, withinMs: number, found: (host: HostState | null) => void): () => void {
    let isRunning = true;
    const end = (): void => {
      if (isRunning) this.#running -= 1;
      isRunning = false;
      cancel();
    };
    this.#running += 1;
    const attempt = (atMs: number) => this.#attempt(probe, withinMs - atMs, atMs === ATTEMPTS_AT_MS.at(-1));
    const cancel = checkHost(this.#ports.timers, ATTEMPTS_AT_MS, attempt, (host) => {
      end();
      found(host);
    });
    return end;
  }

  async #attempt(
    { address, connection }: Probe,
    timeoutMs: number,
    isLast: boolean,
  ): Promise<HostState | null> {
    const [opened, isDelivered] = await Promise.all([
      this.#ports.openConnection({ address, credentials: null, tls: null, timeoutMs }),
      // Clients can fill the listen backlog of a busy server within milliseconds. Its kernel then drops every SYN.
      isLast && connection?.isDelivered?.(),
    ]);
    if (opened.ok) opened.value.close();
    if (opened.ok || isDelivered === true) return 'there';
    // A local obstacle, such as a lack of file descriptors, says nothing about the host.
    return opened.kind === 'silent' && !('obstacle' in opened) ? 'gone' : null;
  }
}
