/**
 * Drives the pure loop: queues inputs, passes each to `NodeLoop.step` with the time, and performs the effects. It
 * decides nothing. A broken invariant, or a disk that cannot keep its promise, ends the process loudly.
 */

import type { AlertChange } from '../core/alerts/board.ts';
import type { LogLevel, TierEvent } from '../core/leader/effects.ts';
import type { ClientReply, ClientRequest, Heartbeat, HeartbeatOrders } from '../core/leader/requests.ts';
import type { RocketmqPort, RocketmqProbeAnswer } from '../core/leader/rocketmq-port.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { NodeFinding } from '../core/node/node-health.ts';
import type { NodeLoop } from '../core/node/node-loop.ts';
import type {
  ClockPort,
  DriverPort,
  LogPort,
  NodeEffect,
  NodeInput,
  TransportPort,
} from '../core/node/ports.ts';
import { unreachable } from '../core/primitives/assert.ts';
import type { Instant } from '../core/primitives/instant.ts';
import { type Result, refused } from '../core/primitives/refusal.ts';
import type { ShareBytes } from '../core/state/budget.ts';
import type { BrokerGroupKind } from '../core/state/state.ts';
import { createStallDetector, STALL_LIMITS } from '../platform/clock.ts';
import { freeSoon } from '../platform/garbage-collection.ts';

const LATE_TICK_MS = 40;

export type HeartbeatReceiver = {
  /** Records the broker's heartbeat as this node's evidence. */
  note(heartbeat: Heartbeat): void;
  /** Like `note`, but holds the answer until the broker has new instructions or its poll time is over. */
  hold(heartbeat: Heartbeat): Promise<Result<HeartbeatOrders>>;
};

export type RuntimePorts = {
  /** The machine's own clock, as opposed to the time that the nodes share (see `Runtime.now`). */
  readonly clock: ClockPort;
  readonly log: LogPort;
  readonly transport: Pick<TransportPort, 'send' | 'onMessage'>;
  readonly drivers: ReadonlyMap<BrokerGroupKind, DriverPort>;
  readonly heartbeats: HeartbeatReceiver;
  /** Null on a node that serves no RocketMQ brokers. Such a node treats every broker as silent. */
  readonly rocketmq: RocketmqPort | null;
  readonly writeLog: (level: LogLevel, event: string, fields: Readonly<Record<string, unknown>>) => void;
  /** Called after this process has stalled, or its clock has jumped. */
  readonly onStall: (stalledMs: number) => void;
  /** Called once, with an error that must end the process. */
  readonly onFatal: (error: unknown) => void;
};

/** The public side of the loop. */
export type RunnableLoop = Pick<NodeLoop, keyof NodeLoop>;

/** `still`: the node neither votes nor acknowledges entries, and refuses requests. */
type Stage = 'still' | 'runs' | 'stopped';

export class Runtime {
  #loop: RunnableLoop;
  readonly #ports: RuntimePorts;
  readonly #replies = new Map<number, (reply: ClientReply) => void>();
  readonly #listeners = new Set<(event: TierEvent) => void>();
  readonly #appliedListeners = new Set<() => void>();
  #nextRequestId = 1;
  readonly #detectStall = createStallDetector(STALL_LIMITS);
  #ticker: NodeJS.Timeout | undefined;
  #tickIntervalMs = Infinity;
  #tickedMs = 0;
  #steppedMs = 0;
  #stage: Stage = 'still';

  constructor(loop: RunnableLoop, ports: RuntimePorts) {
    this.#loop = loop;
    this.#ports = ports;
  }

  /** Lets the node take part. A node that has just been admitted brings a new loop, which knows of that admission. */
  start(loop: RunnableLoop = this.#loop): void {
    if (this.#stage === 'stopped') return;
    this.#stage = 'runs';
    this.#loop = loop;
    this.#ports.transport.onMessage((from, message) => {
      this.input({ kind: 'peer', from, message });
      this.#tickIfSoonDue();
    });
    for (const driver of this.#ports.drivers.values()) {
      driver.onObservation((observation) => this.input({ kind: 'observed', observation }));
    }

    // Apply the log before the first tick. With only the snapshot, probes could send passwords that were
    // revoked since.
    this.input({ kind: 'settle' });
  }

  stop(): void {
    this.#stage = 'stopped';
    clearInterval(this.#ticker);
    for (const { requester, reply } of this.#loop.takeHeldReplies())
      if (requester.kind === 'local') this.#reply(requester.requestId, reply);
    const unknown = refused('timedOut', 'This node is stopping; ask another one what became of the request.');
    for (const resolve of this.#replies.values()) resolve(unknown);
    this.#replies.clear();
  }

  /**
   * Node runs timers before it reads sockets. A late tick therefore waits for the reads, or Raft would take its peers for
   * silent while their messages are waiting in this process.
   */
  #tick(): void {
    const now = this.#ports.clock.now();
    const stalledMs = this.#detectStall(now);
    if (stalledMs > 0) {
      this.#ports.onStall(stalledMs);
      this.input({ kind: 'stalled', stalledMs });
    }
    const isLate = now.monotonicMs - this.#tickedMs > this.#tickIntervalMs + LATE_TICK_MS;
    this.#tickedMs = now.monotonicMs;
    if (isLate) setImmediate(() => this.input({ kind: 'tick' }));
    else this.input({ kind: 'tick' });
  }

  /**
   * A follower at rest is woken by each heartbeat anyway. If it ticks then, it needs no wake-up for the tick, and its own
   * messages reach the leader together with its reply.
   */
  #tickIfSoonDue(): void {
    const dueInMs = this.#tickedMs + this.#tickIntervalMs - this.#ports.clock.now().monotonicMs;
    const isSoonDue = dueInMs > 0 && dueInMs < this.#tickIntervalMs / 4;
    if (!isSoonDue || this.#stage !== 'runs' || this.#loop.leads()) return;
    this.#ticker?.refresh();
    this.#tick();
  }

  #setTicker(intervalMs: number): void {
    if (intervalMs === this.#tickIntervalMs) return;
    this.#tickIntervalMs = intervalMs;
    clearInterval(this.#ticker);
    this.#ticker = setInterval(() => this.#tick(), intervalMs);
  }

  /** Runs one input to completion. Inputs never nest: effects are performed after the step has returned. */
  input(input: NodeInput): void {
    if (this.#stage !== 'runs') return;
    try {
      const { appliedIndex } = this.#loop.state();
      const now = this.#ports.clock.now();
      this.#steppedMs = now.monotonicMs;
      const effects = this.#loop.step(input, now);
      const intervalMs = this.#loop.tickIntervalMs(now);
      // Only a tick may lengthen the interval, or a stream of inputs could put the next tick off for ever.
      if (input.kind === 'tick' || intervalMs < this.#tickIntervalMs) this.#setTicker(intervalMs);
      for (const effect of effects) this.#perform(effect);
      if (this.#loop.state().appliedIndex !== appliedIndex)
        for (const listener of this.#appliedListeners) listener();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** The current time, with the wall time that the nodes share instead of this machine's. */
  now(): Instant {
    return this.#loop.tierTime(this.#ports.clock.now());
  }

  nodeFindings(): readonly NodeFinding[] {
    return this.#loop.nodeFindings(this.#ports.clock.now());
  }

  nodesSharing(setting: string): ReturnType<RunnableLoop['nodesSharing']> {
    return this.#loop.nodesSharing(setting, this.#ports.clock.now());
  }

  /** Publishes a change of an alert about a node. Those alerts are kept outside the loop, in node-alerts.ts. */
  publishAlert(change: AlertChange): void {
    this.#publish({ ...change, index: this.#loop.state().appliedIndex });
  }

  #publish(event: TierEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  stateBytes(): ShareBytes {
    return this.#loop.stateBytes();
  }

  nodeApi(): NodeApi {
    const now = () => this.#nowOfListener();
    return {
      state: () => this.#loop.state(),
      stateBytes: () => this.stateBytes(),
      routesRevision: () => this.#loop.routesRevision(),
      masterStanding: (group) => this.#loop.masterStanding(group, now()),
      checkBaseLevel: () => this.#loop.checkBaseLevel(now()),
      successor: () => this.#loop.successor(),
      meetsPredecessor: () => this.#loop.meetsPredecessor(now()),
      isCurrent: () => this.#loop.isCurrent(now()),
      status: () => this.#loop.status(now()),
      evidence: (group) => this.#loop.evidence(group, now()),
      brokerEvidence: (refs) => this.#loop.brokerEvidence(refs, now()),
      canHandOver: (set) => this.#loop.canHandOver(set, now()),
      nodeHealth: () => this.#loop.nodeHealth(now()),
      serverHealth: () => this.#loop.serverHealth(now()),
      figures: () => this.#loop.figures(now()),
      alerts: () => this.#loop.alerts(),
      clientFigures: () => this.#loop.clientFigures(),
      brokerHeard: (heard) => this.input({ kind: 'broker', heard }),
      submit: (request) => this.#submit(request),
      subscribe: (listener) => {
        this.#listeners.add(listener);
        return () => this.#listeners.delete(listener);
      },
      onApplied: (listener) => {
        this.#appliedListeners.add(listener);
        return () => this.#appliedListeners.delete(listener);
      },
    };
  }

  /**
   * Listeners answer lookups without the loop. In a turn that is full of them, the loop still needs an input now and
   * then, or it could not send its heartbeats.
   */
  #nowOfListener(): Instant {
    const now = this.#ports.clock.now();
    if (now.monotonicMs - this.#steppedMs > this.#tickIntervalMs + LATE_TICK_MS) {
      this.#steppedMs = now.monotonicMs;
      queueMicrotask(() => this.input({ kind: 'settle' }));
    }
    return now;
  }

  #submit(request: ClientRequest): Promise<ClientReply> {
    if (this.#stage === 'stopped')
      return Promise.resolve(refused('noLeader', 'This node is stopping; ask another one.'));
    if (this.#stage !== 'runs') {
      return Promise.resolve(
        refused(
          'noLeader',
          'This node does not take part yet: it waits for the other nodes; ask one of them.',
        ),
      );
    }
    const requestId = this.#nextRequestId;
    this.#nextRequestId += 1;
    return new Promise((resolve) => {
      this.#replies.set(requestId, resolve);
      this.input({ kind: 'request', requestId, request });
    });
  }

  #perform(effect: NodeEffect): void {
    const { drivers, log, transport } = this.#ports;
    switch (effect.kind) {
      case 'persist':
        this.#afterWrite(log.persist(effect.batch), { kind: 'persisted', persistId: effect.persistId });
        return;
      case 'stageSnapshot':
        this.#afterWrite(log.stageSnapshot(effect.index, effect.data), {
          kind: 'snapshotStaged',
          index: effect.index,
        });
        return;
      case 'freeSnapshot':
        freeSoon(effect.snapshot.data);
        return;
      case 'settle':
      case 'snapshotSlice':
        // `setImmediate` queues this input after all I/O events that are already pending.
        setImmediate(() => this.input(effect));
        return;
      case 'send':
        transport.send(effect.to, effect.message);
        return;
      case 'reply':
        this.#reply(effect.requestId, effect.reply);
        return;
      case 'publish':
        this.#publish(effect.event);
        return;
      case 'log':
        this.#ports.writeLog(effect.level, effect.event, effect.fields);
        return;
      case 'watch':
        for (const [kind, driver] of drivers)
          driver.watch(effect.targets.filter((target) => target.kind === kind));
        return;
      case 'watchMore':
        drivers.get('redis')?.watchMore?.(effect.targets);
        return;
      case 'pace':
        for (const driver of drivers.values()) driver.pace?.(effect.paces);
        return;
      case 'lostSites':
        drivers.get('redis')?.loseSites?.(effect.sites);
        return;
      case 'probe':
        this.#probe(effect);
        return;
      case 'probeEarly':
        drivers.get('redis')?.probeEarly?.(effect.ref);
        return;
      case 'steer':
        this.#control(effect);
        return;
      case 'heartbeat':
        this.#heartbeat(effect);
        return;
      case 'askBroker':
        this.#askBroker(effect);
        return;
      default:
        unreachable(effect);
    }
  }

  #reply(requestId: number, reply: ClientReply): void {
    this.#replies.get(requestId)?.(reply);
    this.#replies.delete(requestId);
  }

  #afterWrite(write: Promise<void>, done: NodeInput): void {
    write.then(
      () => this.input(done),
      (error: unknown) => this.#fail(error),
    );
  }

  #probe({ broker, probeId, target, timeoutMs }: Extract<NodeEffect, { kind: 'probe' }>): void {
    const driver = this.#ports.drivers.get(broker);
    if (driver === undefined) {
      const outcome = { kind: 'silent', waitedMs: 0 } as const;
      const { group, replica } = target;
      queueMicrotask(() =>
        this.input({
          kind: 'freshlyProbed',
          probeId,
          observation: { ref: { group, replica }, fresh: true, outcome },
        }),
      );
      return;
    }
    driver.probeFresh(target, timeoutMs).then(
      (observation) => this.input({ kind: 'freshlyProbed', probeId, observation }),
      (error: unknown) => this.#fail(error),
    );
  }

  #control({ broker, request }: Extract<NodeEffect, { kind: 'steer' }>): void {
    const driver = this.#ports.drivers.get(broker);
    if (driver === undefined) {
      const { steerId, term, target } = request;
      const detail = `this node has no settings for ${broker}: add a section "${broker}" to its configuration`;
      const outcome = { kind: 'failed', reason: 'refused', detail } as const;
      const ref = { group: target.group, replica: target.replica };
      queueMicrotask(() => this.input({ kind: 'steered', result: { steerId, term, ref, outcome } }));
      return;
    }
    driver.control(request).then(
      (result) => this.input({ kind: 'steered', result }),
      (error: unknown) => this.#fail(error),
    );
  }

  #askBroker({ askId, address, ask, timeoutMs }: Extract<NodeEffect, { kind: 'askBroker' }>): void {
    const { rocketmq } = this.#ports;
    const silent: RocketmqProbeAnswer = { kind: 'silent', waitedMs: 0 };
    const answer = rocketmq?.ask(address, ask, timeoutMs) ?? Promise.resolve(silent);
    answer.then(
      (value) => this.input({ kind: 'brokerAnswered', askId, answer: value }),
      (error: unknown) => this.#fail(error),
    );
  }

  #heartbeat({ heartbeatId, heartbeat }: Extract<NodeEffect, { kind: 'heartbeat' }>): void {
    if (heartbeatId === null) {
      this.#ports.heartbeats.note(heartbeat);
      return;
    }
    this.#ports.heartbeats.hold(heartbeat).then(
      (orders) => this.input({ kind: 'heartbeatAnswered', heartbeatId, orders }),
      (error: unknown) => this.#fail(error),
    );
  }

  #fail(error: unknown): void {
    if (this.#stage === 'stopped') return;
    this.stop();
    this.#ports.onFatal(error);
  }
}
