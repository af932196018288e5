/**
 * When a probe is overdue, distinguishes a busy server from one whose host is unreachable. The kernel of a
 * busy server still accepts connections and acknowledges bytes. The check uses bare TCP, because a TLS
 * handshake or a login needs the server itself.
 */
import type { HostState, ProbeOutcome } from '../core/detection/evidence.ts';
import type { TimerPort } from '../core/node/ports.ts';
import type { Connection, OpenConnection } from './connections.ts';

const OVERDUE_MS = 50;
/**
 * When each attempt of a check starts. Each is a connection of its own, because a kernel repeats a lost SYN only
 * after a second.
 */
const ATTEMPTS_AT_MS = [0, 60, 120] as const;
const CHECK_MS = 200;
/**
 * For a distant server, `OVERDUE_MS` and `CHECK_MS` each grow by twice its last answer time, up to this
 * limit.
 */
const LONGEST_ALLOWANCE_MS = 150;
/**
 * The most concurrent host checks, which bounds the sockets when a whole IDC falls silent. Further hosts are
 * checked with their next probe.
 */
const CHECKS_AT_ONCE = 64;

type Probe = {
  readonly address: string;
  readonly lastAnswerMs: number;
  /** The established connection that carries the probe, if there is one. */
  readonly connection: Connection | null;
};

type Ports = { readonly timers: TimerPort; readonly openConnection: OpenConnection };

/** The prober reports the start and the outcome of each probe of one server here. */
export type HostWatch = {
  probing(connection: Connection | null): void;
  probed(outcome: ProbeOutcome): void;
  stop(): void;
};

export class HostChecks {
  readonly #ports: Ports;
  #running = 0;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  watch(address: string, found: (host: HostState) => void): HostWatch {
    // Null while checks would be wasted: the server has never answered, or not since a check found its host
    // unreachable.
    let lastAnswerMs: number | null = null;
    let cancel: (() => void) | null = null;
    const stop = (): void => {
      cancel?.();
      cancel = null;
    };
    const checked = (host: HostState | null): void => {
      cancel = null;
      if (host === 'gone') lastAnswerMs = null;
      if (host !== null) found(host);
    };
    return {
      stop,
      probing: (connection) => {
        if (lastAnswerMs !== null)
          cancel ??= this.#whenOverdue({ address, lastAnswerMs, connection }, checked);
      },
      probed: (outcome) => {
        if (outcome.kind !== 'silent') stop();
        if ('answerMs' in outcome) lastAnswerMs = outcome.answerMs;
      },
    };
  }

  /**
   * Checks the host when the probe becomes overdue. Calls `found` once, with null where nothing was learned. The
   * returned function cancels the check.
   */
  #whenOverdue(probe: Probe, found: (host: HostState | null) => void): () => void {
    const allowanceMs = Math.min(LONGEST_ALLOWANCE_MS, Math.round(2 * probe.lastAnswerMs));
    let cancel = this.#ports.timers.after(OVERDUE_MS + allowanceMs, () => {
      if (this.#running >= CHECKS_AT_ONCE) found(null);
      else cancel = this.#check(probe, CHECK_MS + allowanceMs, found);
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
