/**
 * When a probe is overdue, distinguishes a busy server from one whose host is unreachable. The kernel of a
 * busy server still accepts connections and acknowledges bytes. The check uses bare TCP, because a TLS
 * handshake or a login needs the server itself.
 */
import type { HostState, ProbeOutcome } from '../core/detection/evidence.ts';
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import type { Connection, OpenConnection } from './connections.ts';

const OVERDUE_MS = 50;
/** The same for the first probe of a close watch. Another node may have waited `OVERDUE_MS` for this server already. */
const OVERDUE_IN_DOUBT_MS = 10;
/**
 * If the timer of `OVERDUE_MS` is this late, this process was busy, and the answer may be waiting in its socket. The
 * probe then gets this much more time.
 */
const LATE_TIMER_MS = 10;
/**
 * When each attempt of a check starts. Each is a connection of its own, because a kernel repeats a lost SYN only
 * after a second.
 */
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
 * The most concurrent host checks, which bounds the sockets when a whole IDC falls silent. Further hosts are
 * checked with their next probe.
 */
const CHECKS_AT_ONCE = 64;

type Probe = {
  readonly address: string;
  readonly recentAnswerMs: number;
  readonly isInDoubt: boolean;
  /** Further time before the probe counts as overdue. */
  readonly graceMs: number;
  /** The established connection that carries the probe, if there is one. */
  readonly connection: Connection | null;
};

type Ports = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly openConnection: OpenConnection;
};

/** The prober reports the start and the outcome of each probe of one server here. */
export type HostWatch = {
  probing(connection: Connection | null, isInDoubt?: boolean, graceMs?: number): void;
  probed(outcome: ProbeOutcome): void;
  /** The same for a light probe that was answered. */
  answered(answerMs: number): void;
  stop(): void;
};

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
    const overdue = (waitedMs: number): void => found('overdue', waitedMs);
    const noteAnswer = (answerMs: number): void => {
      recentAnswerMs = Math.min(LONGEST_ALLOWANCE_MS, Math.max(answerMs, PEAK_DECAY * (recentAnswerMs ?? 0)));
    };
    const stop = (): void => {
      cancel?.();
      cancel = null;
    };
    const checked = (host: HostState | null): void => {
      cancel = null;
      if (host === 'gone') recentAnswerMs = null;
      if (host !== null) found(host, 0);
    };
    return {
      stop,
      probing: (connection, isInDoubt = false, graceMs = 0) => {
        if (recentAnswerMs !== null)
          cancel ??= this.#whenOverdue(
            { address, recentAnswerMs, connection, isInDoubt, graceMs },
            overdue,
            checked,
          );
      },
      answered: (answerMs) => {
        stop();
        noteAnswer(answerMs);
      },
      probed: (outcome) => {
        if (outcome.kind !== 'silent') stop();
        if ('answerMs' in outcome) noteAnswer(outcome.answerMs);
      },
    };
  }

  /**
   * Checks the host when the probe becomes overdue. Calls `found` once, with null where nothing was learned. The
   * returned function cancels the check.
   */
  #whenOverdue(
    probe: Probe,
    overdue: (waitedMs: number) => void,
    found: (host: HostState | null) => void,
  ): () => void {
    const { clock, timers } = this.#ports;
    const allowanceMs = Math.min(LONGEST_ALLOWANCE_MS, Math.round(2 * probe.recentAnswerMs));
    const overdueMs =
      (probe.isInDoubt ? OVERDUE_IN_DOUBT_MS : OVERDUE_MS) + Math.max(allowanceMs, probe.graceMs);
    const askedMs = clock.now().monotonicMs;
    const waitedMs = (): number => clock.now().monotonicMs - askedMs;
    const check = (): void => {
      if (this.#running >= CHECKS_AT_ONCE) found(null);
      else cancel = this.#check(probe, CHECK_MS + allowanceMs, found);
      overdue(waitedMs());
    };
    let cancel = timers.after(overdueMs, () => {
      if (waitedMs() < overdueMs + LATE_TIMER_MS) check();
      else cancel = timers.after(LATE_TIMER_MS, check);
    });
    return () => cancel();
  }

  #check(probe: Probe, withinMs: number, found: (host: HostState | null) => void): () => void {
    let isOver = false;
    let unanswered = 0;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      this.#running -= 1;
      for (const stop of stops) stop();
    };
    const attempted = (host: HostState | null): void => {
      if (host === 'gone') unanswered += 1;
      if (isOver || (host === 'gone' && unanswered < ATTEMPTS_AT_MS.length)) return;
      end();
      found(host);
    };
    this.#running += 1;
    const stops = ATTEMPTS_AT_MS.map((atMs) =>
      this.#ports.timers.after(atMs, () => {
        void this.#attempt(probe, withinMs - atMs, atMs === ATTEMPTS_AT_MS.at(-1)).then(attempted);
      }),
    );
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
