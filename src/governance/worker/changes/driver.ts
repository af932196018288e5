/**
 * Takes every change of queues through its phases, while this node leads. The change's `Procedure` does the work of
 * each phase.
 */

import type { TimerPort } from '../../../core/node/ports.ts';
import { must } from '../../../core/primitives/assert.ts';
import { messageOf } from '../../../core/primitives/error-message.ts';
import { pauseMs as backoffMs } from '../../../core/primitives/instant.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import type { Command } from '../../../core/state/command.ts';
import type { ChangeProcedure, QueueChangeView } from '../../../core/state/topic-view.ts';
import { changeOfRocketmqTopic, changeOfTopic } from '../../../core/state/topic-view.ts';
import type { DriverLogger } from '../../../redis/redis-driver.ts';
import type { ChangeRound, Procedure } from '../../brokers/port.ts';
import type { MaintenanceTiming } from '../../brokers/streams/limits.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { FindingOf } from '../../topics/samples.ts';
import type { Feature } from '../feature.ts';
import type { StateMirror } from '../mirror.ts';
import { isDoneWithin } from '../shared-results.ts';

type Ports = {
  readonly mirror: StateMirror;
  readonly procedures: Readonly<Partial<Record<ChangeProcedure, Procedure>>>;
  readonly propose: (command: Command) => Promise<Result<unknown>>;
  readonly timers: TimerPort;
  readonly timing: Pick<MaintenanceTiming, 'changeMs' | 'roundMs'>;
  readonly logger: Pick<DriverLogger, 'warn'>;
  readonly onBug: (error: unknown) => void;
};

/** The longest backoff after a refused command, in rounds. */
const LONGEST_BACKOFF_ROUNDS = 16;

export type WaitingChange = {
  readonly change: QueueChangeView;
  readonly waitsFor: readonly string[];
  /** For how long this worker has driven the present phase. */
  readonly phaseMs: number;
  /**
   * Whether the change was already in this phase when this worker first saw it. If so, the phase may have begun under
   * an earlier leader or worker.
   */
  readonly isFirstPhaseSeen: boolean;
};

type Run = {
  readonly firstSinceIndex: number;
  /** How many proposals in a row were refused. */
  refusals: number;
  phase: {
    readonly sinceIndex: number;
    readonly beganMs: number;
    readonly round: ReturnType<Procedure['beginPhase']>;
  } | null;
  /**
   * The fingerprint of the change after the last round. If an operator has altered the change since then, the next
   * round starts at once.
   */
  seen: string;
  dueAtMs: number;
  underWay: Promise<void> | null;
  waitsFor: readonly string[];
};

const fingerprintOf = ({ sinceIndex, isAborted, isUnsafe }: QueueChangeView): string =>
  `${sinceIndex} ${isAborted} ${isUnsafe}`;

export class QueueChangeDriver implements Feature {
  readonly #ports: Ports;
  /** The progress of each change, by the change's key. */
  readonly #runs = new Map<string, Run>();
  readonly #roundsUnderWay: Record<ChangeProcedure, number> = { streams: 0, rocketmq: 0, move: 0 };
  #stopTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Starts the rounds that are due. While any topic is changing, it repeats itself more often than the scheduler ticks. */
  async tick(): Promise<void> {
    const { timers, timing, procedures } = this.#ports;
    this.#stopTimer?.();
    const changes = this.#changes();
    for (const [key, run] of this.#runs)
      if (!changes.has(key) && run.underWay === null) this.#runs.delete(key);
    const due = [...changes.values()]
      .map((change) => ({ change, run: this.#runOf(change) }))
      .filter(
        ({ change, run }) =>
          run.underWay === null && (run.dueAtMs <= this.#nowMs() || run.seen !== fingerprintOf(change)),
      )
      .sort((one, other) => one.run.dueAtMs - other.run.dueAtMs);
    for (const { change, run } of due)
      if (this.#roundsUnderWay[change.procedure] < GOVERNANCE_LIMITS.changesAtOnce) this.#start(change, run);
    if (this.#runs.size === 0) for (const procedure of Object.values(procedures)) procedure.close?.();
    this.#stopTimer = this.#runs.size === 0 ? null : timers.after(timing.changeMs, () => void this.tick());
  }

  close(): void {
    this.#isClosed = true;
    void this.tick();
  }

  /** Returns what a change is waiting for, according to its latest round. */
  async obstacles(key: string): Promise<Result<FindingOf<'queueChange'>>> {
    await this.#ports.mirror.refresh();
    await this.tick();
    const run = this.#runs.get(key);
    if (run?.underWay) await isDoneWithin(run.underWay, GOVERNANCE_LIMITS.roundWaitMs);
    const change = this.#changes().get(key);
    if (run === undefined || change === undefined)
      return refused('stale', `This node drives no change of ${key}.`);
    const waitsFor = run.seen === fingerprintOf(change) ? run.waitsFor : [];
    return accepted({ kind: 'queueChange', key: String(change.sinceIndex), waitsFor });
  }

  /** The changes that this node drives. */
  waiting(): WaitingChange[] {
    return [...this.#changes().values()].map((change) => {
      const { phase, waitsFor, firstSinceIndex } = this.#runOf(change);
      const phaseMs = phase?.sinceIndex === change.sinceIndex ? this.#nowMs() - phase.beganMs : 0;
      return { change, waitsFor, phaseMs, isFirstPhaseSeen: firstSinceIndex === change.sinceIndex };
    });
  }

  #changes(): ReadonlyMap<string, QueueChangeView> {
    const { mirror, procedures } = this.#ports;
    if (this.#isClosed || mirror.status().role !== 'leader') return new Map();
    const state = mirror.state();
    const changes = [
      ...mirror.catalog.changingTopics().flatMap((topic) => changeOfTopic(state, topic) ?? []),
      ...[...state.rocketmqQueueChanges.values()].map(changeOfRocketmqTopic),
    ];
    return new Map(
      changes.flatMap((change) => (change.procedure in procedures ? [[change.key, change]] : [])),
    );
  }

  #runOf({ key, sinceIndex }: QueueChangeView): Run {
    const run = this.#runs.get(key) ?? {
      firstSinceIndex: sinceIndex,
      refusals: 0,
      phase: null,
      seen: '',
      dueAtMs: 0,
      underWay: null,
      waitsFor: [],
    };
    this.#runs.set(key, run);
    return run;
  }

  #start(change: QueueChangeView, run: Run): void {
    const { key, procedure } = change;
    this.#roundsUnderWay[procedure] += 1;
    const failed = (error: unknown): void => {
      Object.assign(run, {
        waitsFor: [`the leader has met a bug: ${messageOf(error)}`],
        dueAtMs: this.#nowMs() + this.#ports.timing.roundMs,
        seen: fingerprintOf(change),
      });
      this.#ports.onBug(error);
    };
    run.underWay = this.#advance(key, run)
      .catch(failed)
      .finally(() => {
        this.#roundsUnderWay[procedure] -= 1;
        run.underWay = null;
      });
  }

  /** Does one round, and goes on without a pause if the round has begun a phase that must not wait. */
  async #advance(key: string, run: Run): Promise<void> {
    const { mirror, propose, timing, logger } = this.#ports;
    await mirror.refresh();
    for (let change = this.#changes().get(key); change !== undefined; ) {
      const round = await this.#round(change, run);
      const next = round.ok ? round.value.next : null;
      const committed = next === null ? round : await propose(next);
      if (next !== null) await mirror.refresh();
      const failure = committed.ok ? null : committed.refusal.message;
      if (failure !== null && failure !== run.waitsFor[0])
        logger.warn(
          { event: 'queueChange.delayed', topic: key, failure },
          'a round of a queue change failed and will be retried',
        );
      const backoff = { first: timing.roundMs, longest: timing.roundMs * LONGEST_BACKOFF_ROUNDS };
      const retryMs = backoffMs(backoff, run.refusals + 1);
      run.refusals = next === null || committed.ok ? 0 : run.refusals + 1;
      const { waitsFor, pauseMs } =
        round.ok && failure === null ? round.value : { waitsFor: [failure ?? ''], pauseMs: retryMs };
      const after = next === null ? change : this.#changes().get(key);
      Object.assign(run, {
        waitsFor,
        dueAtMs: this.#nowMs() + pauseMs,
        seen: after === undefined ? '' : fingerprintOf(after),
      });
      change = next !== null && pauseMs === 0 ? after : undefined;
    }
  }

  #round(change: QueueChangeView, run: Run): Promise<Result<ChangeRound>> {
    const { sinceIndex } = change;
    const procedure = must(this.#ports.procedures[change.procedure], 'only such changes are driven');
    if (run.phase?.sinceIndex !== sinceIndex)
      run.phase = { sinceIndex, beganMs: this.#nowMs(), round: procedure.beginPhase(change) };
    return run.phase.round(this.#nowMs() - run.phase.beganMs);
  }

  #nowMs(): number {
    return this.#ports.mirror.clock.now().monotonicMs;
  }
}
