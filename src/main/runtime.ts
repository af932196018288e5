/**
 * Drives the pure loop: queues inputs, passes each to `NodeLoop.step` with the time, and performs the effects. It
 * decides nothing. A broken invariant, or a disk that cannot keep its promise, ends the process loudly.
 */

import type { AlertChange } from '../core/alerts/board.ts';
import type { LogLevel, TierEvent } from '../core/context/effects.ts';
import type { ClientReply, ClientRequest, Heartbeat, HeartbeatOrders } from '../core/context/requests.ts';
import type { BrokerAnswer, RocketmqPort } from '../core/context/rocketmq-port.ts';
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
import type { BrokerKind, MetadataState } from '../core/state/state.ts';
import { freeSoon } from '../platform/garbage-collection.ts';

/** How often time is told to the loop. */
const TICK_INTERVAL_MS = 10;

export type HeartbeatReceiver = {
  /** Keeps what the broker said of itself as this node's evidence. */
  note(heartbeat: Heartbeat): void;
  /** The same, and holds the answer until there are new orders or the broker's time is over. */
  hold(heartbeat: Heartbeat): Promise<Result<HeartbeatOrders>>;
};

export type RuntimePorts = {
  /** The machine's own. */
  readonly clock: ClockPort;
  readonly log: LogPort;
  readonly transport: TransportPort;
  readonly drivers: ReadonlyMap<BrokerKind, DriverPort>;
  readonly heartbeats: HeartbeatReceiver;
  /** Null where this node serves no RocketMQ brokers: they are silent to it. */
  readonly rocketmq: RocketmqPort | null;
  readonly writeLog: (level: LogLevel, event: string, fields: Readonly<Record<string, unknown>>) => void;
  /** Called once, for what must end the process. */
  readonly onFatal: (error: unknown) => void;
};

/** The public side of the loop. */
export type RunnableLoop = Pick<NodeLoop, keyof NodeLoop>;

/**
 * `still`: neither votes nor acknowledges, and refuses requests. `follows`: votes and acknowledges, but does not stand for
 * election and refuses requests, as a node has to that belongs to a tier whose nodes it does not know yet.
 */
type Stage = 'still' | 'follows' | 'runs' | 'stopped';

/** What a node takes that only follows. Without the time nobody stands for election, nor when a leader asks for it. */
function isForFollower(input: NodeInput): boolean {
  if (input.kind === 'persisted' || input.kind === 'settle') return true;
  if (input.kind === 'snapshotSlice' || input.kind === 'snapshotStaged') return true;
  return (
    input.kind === 'peer' && input.message.kind === 'raft' && input.message.message.type !== 'timeoutNow'
  );
}

const OUTCOME_UNKNOWN = 'ask another one what became of the request.';

export class Runtime {
  #loop: RunnableLoop;
  readonly #ports: RuntimePorts;
  readonly #replies = new Map<number, (reply: ClientReply) => void>();
  readonly #listeners = new Set<(event: TierEvent) => void>();
  readonly #appliedListeners = new Set<() => void>();
  #nextRequestId = 1;
  #ticker: NodeJS.Timeout | null = null;
  #stage: Stage = 'still';
  #onFounded: ((members: MetadataState['members']) => void) | null = null;

  constructor(loop: RunnableLoop, ports: RuntimePorts) {
    this.#loop = loop;
    this.#ports = ports;
  }

  /** Until then the node is {@link Stage still}. */
  start(): void {
    if (this.#stage === 'stopped') return;
    this.#stage = 'runs';
    this.#hearPeers();
    for (const driver of this.#ports.drivers.values()) {
      driver.onObservation((observation) => this.input({ kind: 'observed', observation }));
    }
    this.#ticker = setInterval(() => this.input({ kind: 'tick' }), TICK_INTERVAL_MS);
    // Applies the log before the first tick: probes by the snapshot alone would send logins that have ended since.
    this.input({ kind: 'settle' });
  }

  follow(): void {
    if (this.#stage === 'stopped') return;
    this.#stage = 'follows';
    this.#hearPeers();
  }

  /** Called once, within the input by which the loop learns of its tier's founding, or at the next one if it knows. */
  onFounded(tell: (members: MetadataState['members']) => void): void {
    this.#onFounded = tell;
  }

  /** Ends the loop as the end of the process would. What it writes at the moment still reaches the disk. */
  pause(): void {
    if (this.#stage === 'stopped') return;
    this.#stage = 'still';
    this.#end('This node starts its part in the tier anew; ');
  }

  /** Goes on with a loop that was made from the disk after {@link pause}. */
  resume(loop: RunnableLoop): void {
    this.#loop = loop;
    this.start();
  }

  stop(): void {
    this.#stage = 'stopped';
    this.#end('This node is stopping; ');
  }

  #hearPeers(): void {
    this.#ports.transport.onMessage((from, message) => this.input({ kind: 'peer', from, message }));
  }

  #end(why: string): void {
    if (this.#ticker !== null) clearInterval(this.#ticker);
    for (const resolve of this.#replies.values()) resolve(refused('timedOut', `${why}${OUTCOME_UNKNOWN}`));
    this.#replies.clear();
  }

  /** One input to completion. Inputs never nest: effects are performed after the step has returned. */
  input(input: NodeInput): void {
    if (this.#stage !== 'runs' && !(this.#stage === 'follows' && isForFollower(input))) return;
    try {
      const { appliedIndex } = this.#loop.state();
      for (const effect of this.#loop.step(input, this.#ports.clock.now())) this.#perform(effect);
      if (this.#loop.state().appliedIndex !== appliedIndex)
        for (const listener of this.#appliedListeners) listener();
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (this.#onFounded !== null) this.#tellFounded(this.#onFounded);
  }

  #tellFounded(tell: (members: MetadataState['members']) => void): void {
    const { tierId, members } = this.#loop.state();
    if (tierId === null) return;
    this.#onFounded = null;
    tell(members);
  }

  /** The tier's time. */
  now(): Instant {
    return this.#loop.tierTime(this.#ports.clock.now());
  }

  nodeFindings(): readonly NodeFinding[] {
    return this.#loop.nodeFindings(this.#ports.clock.now());
  }

  /** For the alerts about nodes, which are kept beside the loop. */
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
    const now = () => this.#ports.clock.now();
    return {
      state: () => this.#loop.state(),
      routesRevision: () => this.#loop.routesRevision(),
      masterStanding: (group) => this.#loop.masterStanding(group, now()),
      isCurrent: () => this.#loop.isCurrent(now()),
      status: () => this.#loop.status(now()),
      evidence: () => this.#loop.evidence(now()),
      brokerEvidence: (refs) => this.#loop.brokerEvidence(refs, now()),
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
        // Behind everything that the system has for this process by now.
        setImmediate(() => this.input(effect));
        return;
      case 'send':
        transport.send(effect.to, effect.message);
        return;
      case 'reply': {
        const resolve = this.#replies.get(effect.requestId);
        this.#replies.delete(effect.requestId);
        resolve?.(effect.reply);
        return;
      }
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
      case 'probe':
        this.#probe(effect);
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

  #afterWrite(write: Promise<void>, done: NodeInput): void {
    const loop = this.#loop;
    write.then(
      () => {
        // A later loop has read the batch from the disk, and did not ask for it.
        if (loop === this.#loop) this.input(done);
      },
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
    const silent: BrokerAnswer = { kind: 'silent', waitedMs: 0 };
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
