/**
 * The session of a producer or consumer with pollux. The client sends one report at a time as a long poll, which pollux
 * answers early if the client's assignment changes. All I/O goes through the interfaces of `ports.ts`, so that the
 * simulator can run this file.
 */
import { type Instant, pauseMs } from '../core/primitives/instant.ts';
import type { Refusal } from '../core/primitives/refusal.ts';
import {
  BUCKETS,
  type Measures,
  REPORT_LIMITS,
  type SessionAssignment,
  type SessionReport,
  SLOW_MS,
} from '../core/streams/session-messages.ts';
import { SDK_LIMITS } from './limits.ts';
import { Pacers } from './pacer.ts';
import type { TierPort, TimePort } from './ports.ts';

/** The version in package.json, which a bundled application cannot read. A test compares the two. */
export const SDK_VERSION = '0.7.0';

/** Counts the sends of a producer, or the handlers of a consumer. */
export class ClientMeter {
  readonly #totals = { succeeded: 0, failed: 0, retried: 0, deadLetters: 0, slow: 0 };
  readonly #durationMs = new Array<number>(BUCKETS.durationMs.length + 1).fill(0);
  readonly #sizeBytes = new Array<number>(BUCKETS.sizeBytes.length + 1).fill(0);

  /** Counts a send or a handler that has ended, also in both histograms. */
  record(end: 'succeeded' | 'failed', durationMs: number, sizeBytes: number): void {
    this.#totals[end] += 1;
    if (durationMs > SLOW_MS) this.#totals.slow += 1;
    countIn(this.#durationMs, BUCKETS.durationMs, durationMs);
    countIn(this.#sizeBytes, BUCKETS.sizeBytes, sizeBytes);
  }

  count(total: 'failed' | 'retried' | 'deadLetters'): void {
    this.#totals[total] += 1;
  }

  read(): Measures {
    return {
      ...this.#totals,
      durationMs: [...this.#durationMs],
      sizeBytes: [...this.#sizeBytes],
    };
  }
}

function countIn(counts: number[], bounds: readonly number[], value: number): void {
  let bucket = 0;
  while (value > (bounds[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
  counts[bucket] = (counts[bucket] ?? 0) + 1;
}

/** No callback may throw. None but `describe` and `diagnose` is called after `leave`. */
export type SessionSettings = Pick<SessionReport, 'application' | 'idc'> & {
  /** Returns the client's current state. Called for each report. */
  readonly describe: () => Pick<SessionReport, 'topics' | 'consumer' | 'gateway' | 'refusedLogin'>;
  /** Returns what is wrong at the client. Called for each report. */
  readonly diagnose?: () => Pick<SessionReport, 'failingSends' | 'lacksPackages'>;
  /** Called for every answer, even an unchanged one. */
  readonly onAssignment: (assignment: SessionAssignment) => void;
  /** Called for every failed report. The session retries with backoff. */
  readonly onRefusal: (refusal: Refusal) => void;
  /** Called once when a problem in the assignment, or `clockSkew`, first appears. */
  readonly onProblem: (problem: Refusal) => void;
};

type SessionPorts = { readonly time: TimePort; readonly tier: Pick<TierPort, 'report' | 'sessionId'> };

export class Session {
  readonly id: string;
  readonly meter = new ClientMeter();
  readonly pacers = new Pacers(() => this.reportNow());
  readonly #settings: SessionSettings;
  readonly #ports: SessionPorts;
  #state: 'new' | 'reporting' | 'left' = 'new';
  #sequence = 0;
  #seenAssignmentId: string | null = null;
  #failures = 0;
  /** Whether the client has a change that pollux has not received yet. */
  #hasNews = true;
  /** Ends the report or the pause that is under way. */
  #cancel: () => void = () => undefined;
  /** Whether the current report or pause has nothing new to say, so that a change at the client may cancel it. */
  #isIdle = false;
  #problems: ReadonlySet<string> = new Set();

  constructor(settings: SessionSettings, ports: SessionPorts) {
    this.#settings = settings;
    this.#ports = ports;
    const word = (): string =>
      Math.floor(ports.time.random() * 2 ** 32)
        .toString(16)
        .padStart(8, '0');
    this.id = ports.tier.sessionId ?? word() + word() + word();
  }

  /** Starts sending reports. Further calls do nothing. */
  start(): void {
    if (this.#state !== 'new') return;
    this.#state = 'reporting';
    this.#reportAfter(0);
  }

  /** Reports that `describe` has changed. Calls in one turn share a report, and the backoff after a failure is kept. */
  reportNow(): void {
    this.#hasNews = true;
    if (!this.#isIdle) return;
    this.#cancel();
    this.#reportAfter(0);
  }

  /** Sends the last report, and waits at most `leaveMs` for its answer. */
  async leave(): Promise<void> {
    const mayBeKnown = this.#state === 'reporting' && this.#sequence > 0;
    this.#state = 'left';
    this.#isIdle = false;
    this.#cancel();
    if (!mayBeKnown) return;
    const over = new AbortController();
    await new Promise<void>((resolve) => {
      const cancel = this.#ports.time.after(SDK_LIMITS.leaveMs, resolve);
      void this.#ports.tier.report(this.#nextReport(0), over.signal).then(cancel).then(resolve);
    });
    over.abort();
  }

  #reportAfter(delayMs: number): void {
    this.#isIdle = false;
    this.#cancel = this.#ports.time.after(delayMs, () => void this.#report());
  }

  #nextReport(holdMs: number): SessionReport {
    const { application, idc, describe, diagnose } = this.#settings;
    const rates = this.pacers.uses(this.#ports.time.now().monotonicMs);
    this.#sequence += 1;
    return {
      session: this.id,
      sequence: this.#sequence,
      application,
      version: SDK_VERSION,
      idc,
      ...describe(),
      ...diagnose?.(),
      measures: this.meter.read(),
      rates,
      ordersSeen: this.#seenAssignmentId,
      holdMs: rates.some(({ isHeldBack }) => isHeldBack)
        ? Math.min(holdMs, REPORT_LIMITS.heldBackHoldMs)
        : holdMs,
      isLeaving: this.#state === 'left',
    };
  }

  /**
   * Sends one report. If it carries a change, it is no long poll, and a further change does not cancel it. Otherwise
   * constant changes would keep cancelling reports before they time out, and hide that a node is silent.
   */
  async #report(): Promise<void> {
    const { time, tier } = this.#ports;
    const isHeld = !this.#hasNews;
    const over = new AbortController();
    this.#hasNews = false;
    this.#isIdle = isHeld;
    this.#cancel = () => over.abort();
    const sent = time.now();
    const answer = await tier.report(this.#nextReport(isHeld ? SDK_LIMITS.reportHoldMs : 0), over.signal);
    if (over.signal.aborted) return;
    if (answer.ok) this.#answered(answer.value, sent, isHeld);
    else this.#refused(answer.refusal);
  }

  #answered(assignment: SessionAssignment, sent: Instant, wasHeld: boolean): void {
    const now = this.#ports.time.now();
    // A busy node may answer at once although nothing has changed.
    const isEarly = wasHeld && assignment.orders === this.#seenAssignmentId;
    this.#failures = 0;
    this.#seenAssignmentId = assignment.orders;
    this.#reportAfter(isEarly ? Math.max(0, sent.monotonicMs + SDK_LIMITS.reportGapMs - now.monotonicMs) : 0);
    this.#isIdle = isEarly;
    if (assignment.shares !== undefined) this.pacers.apply(assignment.shares, now.monotonicMs);
    this.#settings.onAssignment(assignment);
    this.#tellProblems([...assignment.problems, ...clockSkew(sent, assignment.wallMs, now)]);
  }

  #tellProblems(problems: readonly Refusal[]): void {
    const keyOf = ({ code, message }: Refusal): string => (code === 'clockSkew' ? code : message);
    const told = this.#problems;
    this.#problems = new Set(problems.map(keyOf));
    for (const problem of problems)
      if (!told.has(keyOf(problem)) && this.#state !== 'left') this.#settings.onProblem(problem);
  }

  #refused(refusal: Refusal): void {
    this.#hasNews = true;
    this.pacers.withoutTier(this.#ports.time.now().monotonicMs);
    this.#failures += 1;
    this.#reportAfter(
      pauseMs(SDK_LIMITS.reportPauseMs, this.#failures) * (1 - this.#ports.time.random() / 4),
    );
    this.#settings.onRefusal(withUpgradeStep(refusal));
  }
}

/** Adds the next step to the refusal of a node that does not know sessions, or a field of the report. */
function withUpgradeStep(refusal: Refusal): Refusal {
  if (refusal.code !== 'unknownPath' && refusal.expected !== 'no field of that name') return refusal;
  const step =
    'This SDK needs nodes of pollux 0.6.0 or newer. Upgrade the nodes, then run `pollux tier upgrade finish`.';
  return { ...refusal, message: `${refusal.message} ${step}` };
}

/**
 * Returns a `clockSkew` problem if this machine's clock differs too much from that of pollux. The node read its clock
 * between `sent` and `answered`, so a slow answer never looks like skew.
 */
function clockSkew(sent: Instant, tierWallMs: number, answered: Instant): readonly Refusal[] {
  const aheadMs = sent.wallMs - tierWallMs;
  const skewMs = Math.max(aheadMs, tierWallMs - answered.wallMs);
  if (skewMs <= SDK_LIMITS.clockSkewMs) return [];
  const message =
    `This machine's clock is ${Math.round(skewMs / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} that of the tier. ` +
    "Delivery goes on. Message ids and times follow this machine's clock. Compare both with a time server.";
  return [{ code: 'clockSkew', message }];
}
