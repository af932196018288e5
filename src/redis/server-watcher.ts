/**
 * Probes one server over one connection, and never with two probes at once. A closed connection is reported and
 * reopened at once, because it reveals a dead process long before a timeout would.
 *
 * Invariants: every full probe yields exactly one observation: answered, answered with an error, refused, or silent.
 * An overdue probe of any kind may first yield observations of that fact and of the server's host (`host-check.ts`).
 * After an answer, the next full probe is due within the interval that its observation has named.
 */

import type { Observation, ProbeOutcome, ProbePace, ReplicaRef } from '../core/detection/evidence.ts';
import type { WatchTarget } from '../core/leader/effects.ts';
import type { BackgroundTimerPort, TimerPort } from '../core/node/ports.ts';
import { pauseMs } from '../core/primitives/instant.ts';
import type { RedisCommand, RedisConnection } from './connections.ts';
import type { DialQueue } from './dial-queue.ts';
import type { HostChecks, HostWatch } from './host-check.ts';
import { LIGHT_PROBE, OffsetSamples } from './light-probe.ts';
import {
  ask,
  nameAfterTier,
  outcomeOf,
  type ProbePorts,
  type ProbeSettings,
  probeOnNewConnection,
} from './probe.ts';
import { nextBatchMs, type PacedGroup, type ProbePaces } from './probe-pace.ts';

export type WatcherSettings = ProbeSettings & {
  readonly probeIntervalMs: number;
  readonly probeTimeoutMs: number;
};

export type WatcherPorts = ProbePorts & {
  readonly timers: TimerPort;
  readonly backgroundTimers?: BackgroundTimerPort;
  /**
   * Called when a probe has reconnected. The cause, a firewall for example, may also have broken this node's
   * other connections to the server.
   */
  readonly onReconnected?: (address: string) => void;
};

/** What the watchers of one node share. */
export type Watchers = {
  readonly settings: WatcherSettings;
  readonly ports: WatcherPorts;
  readonly paces: ProbePaces;
  readonly hosts: HostChecks;
  readonly dials: DialQueue;
  readonly lostSiteDials: DialQueue;
  observe(observation: Observation): void;
  /** The watchers of the other servers of a group. */
  othersOf(watcher: ServerWatcher): readonly ServerWatcher[];
};

/**
 * Delays of the extra probes of a group after a connection to one of its servers closed. Slaves lose their link just as
 * fast, and their reports count as evidence that the master is dead. They may notice slightly later than this node.
 */
const LOOKS_AFTER_MS = [1, 10, 30, 70] as const;
/** The shortest interval between two pings of a slave that owes an acknowledgement. */
const SLAVE_PING_MS = 200;
const PING: RedisCommand = ['PING'];

export class ServerWatcher {
  /** Mutable, because the target's accounts can change while the connection stays open. */
  target: WatchTarget;
  /** The path of the file that the server's last process was started from; null if this node never saw one. */
  configFile: string | null = null;
  readonly #all: Watchers;
  readonly #ref: ReplicaRef;
  readonly #group: PacedGroup;
  readonly #host: HostWatch;
  readonly #samples = new OffsetSamples();
  #connection: RedisConnection | null = null;
  /** Whether the last attempt to connect succeeded. The next one then does not wait in the dial queue. */
  #wasConnected = false;
  readonly #dial = (): void => void this.#send(null);
  #hasLostMaster = false;
  #isSiteLost = false;
  /** Whether the last result was one of a slow pace. The core does not let it age, unless it hears of an overdue probe. */
  #resultHolds = false;
  #isAsking = false;
  #asksAgainAtOnce = false;
  #isStopped = false;
  #stopTimer: (() => void) | null = null;
  /** The interval between full probes when the timer was last set. */
  #intervalMs = 0;
  #timerDelayMs = 0;
  /** The shortest answer time on this connection, which is the distance to the server. */
  #distanceMs = Infinity;
  #fullDueMs = 0;
  #slavePingDueMs = 0;

  constructor(target: WatchTarget, all: Watchers) {
    this.target = target;
    this.#all = all;
    this.#ref = { group: target.group, replica: target.replica };
    this.#group = all.paces.addServer(target.group);
    this.#host = all.hosts.watch(target.address, (host, waitedMs) => {
      if (host !== 'overdue' || this.#resultHolds) this.#observe(true, { kind: 'silent', waitedMs, host });
    });
  }

  /** Begins to probe, at first or under a new close watch. Too many servers for the budget wait for their batch. */
  begin(): void {
    const isFirst = this.#stopTimer === null;
    if (!isFirst && !this.#isSlow()) return;
    this.#stopTimer?.();
    this.#schedule(this.#nowMs());
    if (isFirst || !this.#all.paces.isOverBudget()) this.askAtOnce();
  }

  /** The server is a steady group's master from now on. Its first light probe must not wait for a timer of a slower pace. */
  beginLightProbes(): void {
    if (!this.#isSlow()) return;
    this.#stopTimer?.();
    this.#schedule(this.#nowMs());
    this.#fullDueMs = nextBatchMs(this.#group, this.#intervalMs, this.#nowMs());
  }

  /** Probes ahead of schedule, unless the last answer already showed that the server has lost its master. */
  look(): void {
    if (!this.#hasLostMaster) this.askAtOnce();
  }

  /** A verdict on this server is due. It needs the state of its host, and news from its slaves, whatever their pace. */
  prepareVerdict(): void {
    this.#host.checkIfSkipped();
    for (const other of this.#all.othersOf(this))
      if (other.#isSlow() && other.#connection !== null) other.look();
  }

  /** Either change is news about this server too, so it is probed now instead of at its pace. */
  setSiteLost(isLost: boolean): void {
    if (isLost === this.#isSiteLost) return;
    this.#dials().remove(this.#dial);
    this.#isSiteLost = isLost;
    this.#all.paces.countLost(this.#group, isLost ? 1 : -1);
    this.#host.setSiteLost(isLost);
    const { backgroundTimers, timers } = this.#all.ports;
    (backgroundTimers ?? timers).after(0, () => this.#ask(null));
  }

  #dials(): DialQueue {
    return this.#isSiteLost ? this.#all.lostSiteDials : this.#all.dials;
  }

  /** An action has changed the server. The rules expect a probe to show that within `probeIntervalMs`. */
  changed(isAttached: boolean): void {
    if (!this.#isSlow()) return;
    if (isAttached) this.#awaitLink();
    else this.askAtOnce();
  }

  /** Probes with exponential backoff until the slave's link is up, or the periodic probes come sooner. */
  #awaitLink(times = 1): void {
    this.askAtOnce();
    const waitMs = pauseMs({ first: this.#all.settings.probeIntervalMs, longest: this.#intervalMs }, times);
    if (waitMs >= this.#intervalMs) return;
    this.#all.ports.timers.after(waitMs, () => {
      if (this.#hasLostMaster) this.#awaitLink(times + 1);
      // Sentinel clients are told of a new master once its own report shows its slaves.
      else for (const other of this.#all.othersOf(this)) if (other.#connection !== null) other.#ask(null);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopTimer?.();
    this.#host.stop();
    this.#dials().remove(this.#dial);
    if (this.#isSiteLost) this.#all.paces.countLost(this.#group, -1);
    this.#connection?.close();
    this.#all.paces.removeServer(this.#group);
  }

  #nowMs(): number {
    return this.#all.ports.clock.now().monotonicMs;
  }

  #isSlow(): boolean {
    return this.#intervalMs > this.#all.settings.probeIntervalMs;
  }

  #getsLightProbes(): boolean {
    return this.#group.steady?.master === this.#ref.replica;
  }

  /** Sets the timer, and returns for when. */
  #schedule(afterMs: number): number {
    const { paces, ports } = this.#all;
    const isLight = this.#getsLightProbes();
    this.#intervalMs = paces.fullMs(this.#group, isLight);
    const stepMs = isLight ? paces.lightMs(this.#group, this.#samples.wantsQuickSamples()) : this.#intervalMs;
    const nowMs = this.#nowMs();
    // A timer may fire a little early, so count from the time for which it was set.
    const dueMs = this.#isSlow()
      ? nextBatchMs(this.#group, stepMs, Math.max(nowMs, afterMs))
      : nowMs + stepMs;
    // Only a result that holds does not age while the next probe is late.
    const timers = (this.#isSlow() && this.#resultHolds && ports.backgroundTimers) || ports.timers;
    this.#stopTimer = timers.after(Math.round(dueMs - nowMs), () => this.#onTimer(dueMs));
    return dueMs;
  }

  #onTimer(dueMs: number): void {
    this.#timerDelayMs = this.#nowMs() - dueMs;
    const wasSlow = this.#isSlow();
    const nextMs = this.#schedule(dueMs);
    if (wasSlow && this.#getsLightProbes() && nextMs <= this.#fullDueMs) {
      this.#ask(LIGHT_PROBE);
      return;
    }
    this.#fullDueMs = nextMs + this.#intervalMs - 1;
    this.#ask(null);
    // The slaves' offsets are the floor of a failover, so they are read as often as the master's while it takes writes.
    if (this.#getsLightProbes() && this.#samples.takeNewWrites())
      for (const slave of this.#all.othersOf(this)) slave.#ask(null);
  }

  /** Sends a full probe now, or as soon as the probe in flight has ended. */
  askAtOnce(): void {
    this.#asksAgainAtOnce = this.#isAsking;
    this.#ask(null);
  }

  /** Sends a light probe, or a full one if `light` is null. */
  #ask(light: RedisCommand | null): void {
    if (this.#isAsking || this.#isStopped) return;
    if (this.#connection !== null) void this.#send(light);
    else if (this.#wasConnected && !this.#isSiteLost) this.#dial();
    else if (light === null) this.#dials().add(this.#dial);
  }

  async #send(light: RedisCommand | null): Promise<void> {
    const connection = this.#connection;
    this.#isAsking = true;
    const graceMs = this.#isSlow() ? this.#all.paces.graceMs(this.#group) : 0;
    this.#host.probing(connection, this.#resultHolds && !this.#isSlow(), graceMs);
    if (connection === null) await this.#probeFresh();
    else await (light === null ? this.#probeEstablished(connection) : this.#probeLightly(connection, light));
    this.#isAsking = false;
    if (!this.#asksAgainAtOnce) return;
    this.#asksAgainAtOnce = false;
    this.#ask(null);
  }

  async #probeLightly(connection: RedisConnection, command: RedisCommand): Promise<void> {
    const askedMs = this.#nowMs();
    const answer = await connection.call(command, this.#all.settings.probeTimeoutMs);
    const nowMs = this.#nowMs();
    if (!answer.ok) {
      this.#ended(connection, outcomeOf(answer, nowMs - askedMs));
      return;
    }
    // Only a full probe can tell the core that an overdue server has answered.
    if (!this.#resultHolds) this.#asksAgainAtOnce = true;
    this.#host.answered(nowMs - askedMs);
    if (command === PING) return;
    const news = this.#samples.read(String(answer.value), nowMs, this.#quickMs());
    if (news === 'changed') {
      this.#asksAgainAtOnce = true;
      for (const slave of this.#all.othersOf(this)) slave.askAtOnce();
    } else if (news === 'unacknowledged') this.#pingSlaves(nowMs);
  }

  /** Writers may be waiting for a slave that is lost. Its ping is then overdue, which begins a close watch. */
  #pingSlaves(nowMs: number): void {
    if (nowMs < this.#slavePingDueMs || !this.#all.paces.slavePings.take({ monotonicMs: nowMs })) return;
    this.#slavePingDueMs = nowMs + SLAVE_PING_MS;
    for (const slave of this.#all.othersOf(this)) slave.#ask(PING);
  }

  #quickMs(): number {
    return 2 * this.#all.settings.probeIntervalMs;
  }

  async #probeEstablished(connection: RedisConnection): Promise<void> {
    const { settings, ports } = this.#all;
    // A connection that logged in as another user than the probe user has no name yet.
    if (!this.target.watchOnly) nameAfterTier(connection, this.target);
    this.#ended(
      connection,
      (await ask(connection, settings.probeTimeoutMs, ports.clock, this.target)).outcome,
    );
  }

  #ended(connection: RedisConnection, outcome: ProbeOutcome): void {
    // A closed connection is reported by `#lost`, and must not be reported twice.
    if (this.#isStopped || outcome.kind === 'disconnected') return;
    if (!connection.isOpen() && this.#connection === connection) this.#connection = null;
    this.#seen(false, outcome);
  }

  async #probeFresh(): Promise<void> {
    const { settings, ports } = this.#all;
    const probed = await probeOnNewConnection(ports, settings, this.target, settings.probeTimeoutMs);
    const { connection } = probed;
    if (this.#isStopped) {
      connection?.close();
      return;
    }
    this.#connection = connection;
    this.#wasConnected = connection !== null;
    this.#distanceMs = Infinity;
    this.configFile = probed.configFile ?? this.configFile;
    if (connection !== null) ports.onReconnected?.(this.target.address);
    this.#seen(true, probed.outcome);
    connection?.onLost((error) => this.#lost(connection, error));
  }

  #lost(connection: RedisConnection, error: string): void {
    if (this.#isStopped || this.#connection !== connection) return;
    this.#connection = null;
    if (this.#all.paces.isLarge()) this.#all.ports.backgroundTimers?.suspend();
    this.#observe(false, { kind: 'disconnected', error });
    this.askAtOnce();
    for (const delayMs of LOOKS_AFTER_MS)
      this.#all.ports.timers.after(delayMs, () => {
        for (const other of this.#all.othersOf(this)) other.look();
      });
  }

  #seen(fresh: boolean, outcome: ProbeOutcome): void {
    const report = outcome.kind === 'answered' ? outcome.report : null;
    this.#hasLostMaster = report?.follows?.linkUp === false;
    if (report?.role === 'master') this.#samples.note(report.offset, this.#nowMs(), this.#quickMs());
    if (outcome.kind === 'answered' && !fresh) {
      this.#distanceMs = Math.min(this.#distanceMs, outcome.answerMs);
      this.#all.paces.noteAnswer(this.#timerDelayMs + outcome.answerMs - this.#distanceMs, this.#nowMs());
    }
    this.#host.probed(outcome);
    this.#observe(fresh, outcome);
  }

  #observe(fresh: boolean, outcome: ProbeOutcome): void {
    const pace: ProbePace = {
      intervalMs: this.#intervalMs,
      isClose: this.#group.steady === null,
      ...(this.#getsLightProbes() && this.#samples.newest()),
    };
    this.#resultHolds = this.#isSlow() && !('host' in outcome);
    this.#all.observe({ ref: this.#ref, fresh, outcome, pace });
  }
}
