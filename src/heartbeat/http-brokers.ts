/**
 * Watches and controls brokers that register over HTTP. It opens no connections: heartbeats show that a broker is
 * alive, and their answers carry its orders (the role to take). All state is in memory. A new leader therefore knows no
 * orders, and lets a broker keep the role that an earlier leader gave it.
 */

import type { Observation, ReplicaRef, ServerReport } from '../core/detection/evidence.ts';
import type { WatchTarget } from '../core/leader/effects.ts';
import type { Heartbeat, HeartbeatOrders } from '../core/leader/requests.ts';
import type { ClockPort, DriverPort, TimerPort } from '../core/node/ports.ts';
import { type Epoch, epoch, type GroupKey, type ReplicaId } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type {
  ControlOutcome,
  ControlRequest,
  ControlResult,
  ServerInspection,
} from '../core/promotion/control.ts';
import { asUntruncated, hasTruncated } from '../core/promotion/truncation.ts';
import { HttpBroker } from './http-broker.ts';
import type { CommittedGroup } from './orders.ts';
import { ReportCheck } from './report-check.ts';

type HttpBrokersPorts = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly committed: (group: GroupKey) => CommittedGroup | null;
};

/**
 * The interval of the check for brokers whose heartbeats have stopped, which is also the delay that it adds to
 * detection.
 */
const SILENCE_CHECK_MS = 50;
/**
 * How many silent brokers one check reports at most: newly silent ones (`first`), and ones reported before (`again`).
 * Reporting 30,000 brokers at once would block the event loop for long enough to cause an election.
 */
const SILENCES_PER_CHECK = { first: 1_024, again: 128 } as const;

/**
 * How long a broker has to confirm an action. A living broker sends its next heartbeat well within this time. The
 * leader's own timeout for the action is longer.
 */
const CONTROL_TIMEOUT_MS = 2_500;

const replicaKey = (ref: ReplicaRef): string => `${ref.group}#${ref.replica}`;

export class HttpBrokers implements DriverPort {
  readonly #clock: ClockPort;
  readonly #timers: TimerPort;
  readonly #committed: HttpBrokersPorts['committed'];
  #brokers = new Map<string, HttpBroker>();
  #brokersOfGroup = new Map<GroupKey, HttpBroker[]>();
  /** Highest known epoch of each group, from promotions ordered here and from brokers' reports. */
  readonly #epochs = new Map<GroupKey, Epoch>();
  readonly #queues = new Map<string, { tail: Promise<unknown>; waiting: number }>();
  #newestTerm = 0;
  /** The number of silent brokers at the last check. */
  #silentBrokers = 0;
  #handler: (observation: Observation) => void = () => undefined;
  /** Null while no broker is watched, so that a node without such brokers is not woken for them. */
  #cancelCheck: (() => void) | null = null;
  #closed = false;

  constructor({ clock, timers, committed }: HttpBrokersPorts) {
    this.#committed = committed;
    this.#clock = clock;
    this.#timers = timers;
  }

  watch(targets: readonly WatchTarget[]): void {
    const brokers = new Map<string, HttpBroker>();
    const brokersOfGroup = new Map<GroupKey, HttpBroker[]>();
    for (const target of targets) {
      if (target.kind !== 'http') continue;
      const known = this.#brokers.get(replicaKey(target));
      const broker = known !== undefined && isSame(known.target, target) ? known : this.#newBroker(target);
      brokers.set(replicaKey(target), broker);
      const ofGroup = brokersOfGroup.get(target.group);
      if (ofGroup === undefined) brokersOfGroup.set(target.group, [broker]);
      else ofGroup.push(broker);
    }
    for (const [key, broker] of this.#brokers) if (brokers.get(key) !== broker) dismiss(broker);
    for (const group of this.#epochs.keys()) if (!brokersOfGroup.has(group)) this.#epochs.delete(group);
    this.#brokers = brokers;
    this.#brokersOfGroup = brokersOfGroup;
    if (this.#cancelCheck === null) this.#scheduleCheck();
  }

  onObservation(handler: (observation: Observation) => void): void {
    this.#handler = handler;
  }

  /**
   * Reports a heartbeat to this node's failure detection, like a successful probe. A replica that is not watched is
   * ignored.
   */
  note(heartbeat: Heartbeat): void {
    const broker = this.#brokers.get(replicaKey(heartbeat));
    if (broker === undefined) return;
    this.#learnEpoch(heartbeat.group, heartbeat.report.epoch);
    const report = this.#markedIfImpossible(broker, this.#checkedReport(broker, heartbeat));
    broker.note({ ...heartbeat, report });
    this.#handler({
      ref: { group: heartbeat.group, replica: heartbeat.replica },
      fresh: false,
      outcome: answered(report),
    });
  }

  /**
   * Notes a heartbeat and answers it with orders: at once if they are new to the broker, otherwise when there are new ones
   * or when `holdMs` is over, at most a third of the group's detection time. Refusal: unknownReplica.
   */
  async hold(heartbeat: Heartbeat): Promise<Result<HeartbeatOrders>> {
    const broker = this.#brokers.get(replicaKey(heartbeat));
    if (broker === undefined) {
      return refused(
        'unknownReplica',
        `Group ${heartbeat.group} with replica ${heartbeat.replica} is not declared as a group of kind http; ` +
          '`pollux group add --kind http` declares it.',
        { field: 'replica' },
      );
    }
    this.note(heartbeat);
    return accepted(await broker.hold(heartbeat));
  }

  /**
   * Answers held heartbeats, so that a living broker sends the next one at once. That heartbeat serves as the probe's
   * result.
   */
  async probeFresh(
    target: { readonly group: GroupKey; readonly replica: ReplicaId },
    timeoutMs: number,
  ): Promise<Observation> {
    const ref = { group: target.group, replica: target.replica };
    const report = (await this.#brokers.get(replicaKey(ref))?.nextReport(timeoutMs)) ?? null;
    const outcome = report === null ? ({ kind: 'silent', waitedMs: timeoutMs } as const) : answered(report);
    return { ref, fresh: true, outcome };
  }

  async control(request: ControlRequest): Promise<ControlResult> {
    const { steerId, term, target } = request;
    const ref = { group: target.group, replica: target.replica };
    if (term > this.#newestTerm) this.#turnTo(term);
    const outcome = await this.#inTurn(replicaKey(ref), () => this.#perform(request));
    return { steerId, term, ref, outcome };
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelCheck?.();
    for (const broker of this.#brokers.values()) dismiss(broker);
    this.#brokers.clear();
  }

  #checkedReport(broker: HttpBroker, { group, replica, report, kept }: Heartbeat): ServerReport {
    if (kept === undefined) return { ...report, mayNotTruncate: true };
    const epochs = this.#committed(group)?.reigns ?? [];
    const claim = `${report.lineage} ${kept?.lineage} ${kept?.offset}`;
    if (!hasTruncated(epochs, replica, report, kept)) broker.refutedClaim = claim;
    return claim === broker.refutedClaim ? asUntruncated(report) : report;
  }

  #markedIfImpossible(broker: HttpBroker, report: ServerReport): ServerReport {
    const { group } = broker.target;
    const newest = this.#committed(group)?.reigns.at(-1);
    if (newest === undefined || report.loading) return report;
    if (broker.reportCheck?.incarnation !== report.incarnation)
      broker.reportCheck = new ReportCheck(broker.target, report);
    const master = this.#brokers.get(replicaKey({ group, replica: newest.master }))?.reportCheck ?? null;
    const impossible = broker.reportCheck.judge(report, newest, master, this.#clock.now().monotonicMs);
    return impossible === null ? report : { ...report, impossible };
  }

  #newBroker(target: WatchTarget): HttpBroker {
    return new HttpBroker(target, {
      nowMs: () => this.#clock.now().monotonicMs,
      timers: this.#timers,
      group: () => ({
        epoch: this.#epochs.get(target.group) ?? epoch(0),
        committed: this.#committed(target.group),
        replicaAt: (address) => this.#replicaAt(target.group, address),
        reportOf: (replica) =>
          this.#brokers.get(replicaKey({ group: target.group, replica }))?.report ?? null,
      }),
    });
  }

  #replicaAt(group: GroupKey, address: string): ReplicaId | null {
    const found = this.#brokersOfGroup
      .get(group)
      ?.find(({ target }) => (target.replicationAddress ?? target.address) === address);
    return found?.target.replica ?? null;
  }

  #learnEpoch(group: GroupKey, heard: number | null): void {
    if (heard !== null && heard > (this.#epochs.get(group) ?? 0)) this.#epochs.set(group, epoch(heard));
  }

  /** Ends the actions of older terms, because a newer leader has taken control. */
  #turnTo(term: number): void {
    this.#newestTerm = term;
    for (const broker of this.#brokers.values()) broker.abandon(superseded(term));
  }

  /** Actions on one replica run one after the other, in the order in which they came. */
  async #inTurn(key: string, perform: () => Promise<ControlOutcome>): Promise<ControlOutcome> {
    const queue = this.#queues.get(key) ?? { tail: Promise.resolve(), waiting: 0 };
    if (queue.waiting >= LIMITS.waitingPerReplica) {
      return { kind: 'failed', reason: 'refused', detail: 'too many actions wait for this replica' };
    }
    queue.waiting += 1;
    this.#queues.set(key, queue);
    const turn = queue.tail.then(perform);
    queue.tail = turn;
    try {
      return await turn;
    } finally {
      queue.waiting -= 1;
      if (queue.waiting === 0) this.#queues.delete(key);
    }
  }

  async #perform({ term, steerId, target, action }: ControlRequest): Promise<ControlOutcome> {
    if (term < this.#newestTerm) return superseded(this.#newestTerm);
    const broker = this.#brokers.get(replicaKey(target));
    if (broker === undefined) return unreachable('it is not watched');
    switch (action.kind) {
      case 'inspect':
        return broker.report === null
          ? unreachable('it has not sent a heartbeat yet')
          : { kind: 'inspected', inspection: inspectionOf(broker.report) };
      case 'release':
        broker.release();
        return { kind: 'done', report: broker.report };
      case 'align':
      case 'restoreUsers':
      case 'chooseLogins':
      case 'identify':
      case 'take':
      case 'upkeep':
      case 'check':
      case 'keepTail':
        return { kind: 'failed', reason: 'refused', detail: 'only Redis servers support this action' };
      default: {
        if (action.kind === 'promote') this.#learnEpoch(target.group, action.epoch);
        const cancel = this.#timers.after(CONTROL_TIMEOUT_MS, () =>
          broker.abandon(unreachable(`no heartbeat confirmed the action within ${CONTROL_TIMEOUT_MS} ms`)),
        );
        const outcome = await broker.order({ term, steerId }, action);
        cancel();
        return outcome;
      }
    }
  }

  #checkSilence(): void {
    if (this.#closed) return;
    const nowMs = this.#clock.now().monotonicMs;
    // With many silent brokers, repeats are spaced out so that every broker is reported before any is reported again.
    const roundMs = (this.#silentBrokers / SILENCES_PER_CHECK.again) * SILENCE_CHECK_MS;
    const told = { first: 0, again: 0 };
    this.#silentBrokers = 0;
    for (const broker of this.#brokers.values()) {
      const { detectionMs, group, replica } = broker.target;
      const waitedMs = nowMs - broker.heardMs;
      if (waitedMs < detectionMs) continue;
      this.#silentBrokers += 1;
      const { silenceToldMs } = broker;
      if (silenceToldMs !== null && nowMs - silenceToldMs < Math.max(detectionMs / 2, 2 * roundMs)) continue;
      const kind = silenceToldMs === null ? 'first' : 'again';
      if (told[kind] >= SILENCES_PER_CHECK[kind]) continue;
      told[kind] += 1;
      broker.silenceToldMs = nowMs;
      this.#handler({ ref: { group, replica }, fresh: false, outcome: { kind: 'silent', waitedMs } });
    }
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    this.#cancelCheck =
      this.#brokers.size === 0 ? null : this.#timers.after(SILENCE_CHECK_MS, () => this.#checkSilence());
  }
}

const isSame = (one: WatchTarget, other: WatchTarget): boolean =>
  one.detectionMs === other.detectionMs &&
  one.address === other.address &&
  one.replicationAddress === other.replicationAddress;

/** Ends everything that waits for a broker which is no longer watched. */
function dismiss(broker: HttpBroker): void {
  broker.letGo();
  broker.abandon(unreachable('it is not watched any more'));
}

/** Turns a heartbeat's report into a probe result. No request was sent, so the answer time is 0. */
const answered = (report: ServerReport): Extract<Observation['outcome'], { kind: 'answered' }> => ({
  kind: 'answered',
  answerMs: 0,
  report,
});

const unreachable = (detail: string): ControlOutcome => ({ kind: 'failed', reason: 'unreachable', detail });

const superseded = (term: number): ControlOutcome => ({
  kind: 'failed',
  reason: 'superseded',
  detail: `the leader of term ${term} has taken control`,
});

/** An inspection from the broker's own report, because pollux never connects to such a broker. */
const inspectionOf = (report: ServerReport): ServerInspection => ({
  report,
  version: 'registers itself',
  configFile: null,
  prepared: true,
  keys: 0n,
  persistence: 'none',
  watchedBySentinel: false,
  problems: [],
  changes: [],
});
