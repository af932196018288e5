/** The type of the RocketMQ listener's request handlers (commands), and the state that they share. */

import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort, TimerPort } from '../../core/node/ports.ts';
import type { SiteName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { RequestCode } from '../wire/codes.ts';
import type { RemotingCommand } from '../wire/remoting-command.ts';
import type { RemotingAnswer } from './answer.ts';
import { BrokerHosts } from './broker-hosts.ts';
import { FailingMasters } from './failing-masters.ts';
import { KnownBrokers } from './known-brokers.ts';
import { LeftOutTopics } from './left-out-topics.ts';
import { MasterClaims } from './master-claims.ts';
import type { RocketmqListenerOptions, RocketmqListenerPorts } from './ports.ts';
import { ReadBodies } from './read-bodies.ts';
import { ReadyAnswers } from './ready-answers.ts';

/** One connection as commands see it. */
export type Channel = {
  /** The connection's id, unique in the life of the process. */
  readonly id: number;
  /** The IP address of the other side, as `canonicalHost` spells it. */
  readonly host: string;
  /** The site whose address range contains `host`; null if there is none. */
  readonly siteByAddress: SiteName | null;
  /**
   * The local `host:port` to which the other side connected, and at which it can therefore reach this node.
   */
  readonly cameInAt: string;
  isOpen(): boolean;
  /** Closes the connection once the pending answers are written. */
  closeSoon(why: string): void;
};

/**
 * How long a request waits for this node to confirm that its state is up to date. Callers close their connection after
 * 3 s at the earliest, so the answer has to come before that.
 */
export const CURRENT_TIMEOUT_MS = 2_000;
const LOOK_EVERY_MS = 25;

type Waiting = { readonly untilMs: number; readonly resolve: (isCurrent: boolean) => void };

/**
 * Delays requests while this node cannot confirm that its state is current, for example during a leader
 * election. An answer a second later is better than an error, after which a client keeps its old route for
 * half a minute. Both the wait and the number of waiting requests are bounded.
 */
export class CurrentGate {
  readonly #nodeApi: Pick<NodeApi, 'isCurrent'>;
  readonly #clock: ClockPort;
  readonly #timers: TimerPort;
  #waiting: Waiting[] = [];

  constructor(nodeApi: Pick<NodeApi, 'isCurrent'>, clock: ClockPort, timers: TimerPort) {
    this.#nodeApi = nodeApi;
    this.#clock = clock;
    this.#timers = timers;
  }

  isCurrent(): boolean {
    return this.#nodeApi.isCurrent();
  }

  /** Resolves with true as soon as the node is current, and with false after the timeout. */
  whenCurrent(): Promise<boolean> {
    if (this.#nodeApi.isCurrent()) return Promise.resolve(true);
    if (this.#waiting.length >= LIMITS.rocketmqWaitingForCurrent) return Promise.resolve(false);
    return new Promise((resolve) => {
      const untilMs = this.#clock.now().monotonicMs + CURRENT_TIMEOUT_MS;
      this.#waiting.push({ untilMs, resolve });
      if (this.#waiting.length === 1) this.#timers.after(LOOK_EVERY_MS, () => this.#look());
    });
  }

  #look(): void {
    const isCurrent = this.#nodeApi.isCurrent();
    const nowMs = this.#clock.now().monotonicMs;
    const waiting = this.#waiting;
    this.#waiting = waiting.filter(({ untilMs }) => !isCurrent && untilMs > nowMs);
    if (this.#waiting.length > 0) this.#timers.after(LOOK_EVERY_MS, () => this.#look());
    for (const { untilMs, resolve } of waiting) if (isCurrent || untilMs <= nowMs) resolve(isCurrent);
  }
}

/** A value or a promise of it. Most registrations have nothing to wait for, and so avoid the cost of a promise. */
export type NowOrLater<Value> = Value | Promise<Value>;

export const andThen = <Value, Next>(
  value: NowOrLater<Value>,
  next: (value: Value) => NowOrLater<Next>,
): NowOrLater<Next> => (value instanceof Promise ? value.then(next) : next(value));

/** Runs one task at a time for each key, so that a registration does not overtake an earlier one of the same broker. */
export class Turns {
  readonly #last = new Map<string, Promise<unknown>>();

  /** Runs once all earlier tasks of the key have ended, also those that failed. Without such tasks it runs at once. */
  inTurn<Value>(key: string, run: () => NowOrLater<Value>): NowOrLater<Value> {
    const turn = this.#last.get(key)?.then(run, run) ?? run();
    if (!(turn instanceof Promise)) return turn;
    const end = (): void => {
      if (this.#last.get(key) === turn) this.#last.delete(key);
    };
    this.#last.set(key, turn);
    turn.then(end, end);
    return turn;
  }
}

/**
 * Parses long bodies one at a time, and yields to the event loop between two that arrive close together. That
 * keeps the node responsive when fifty brokers with thousands of topics each reconnect at once.
 */
export class Parsing {
  readonly #clock: ClockPort;
  readonly #timers: TimerPort;
  readonly #turns = new Turns();
  #closeUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: ClockPort, timers: TimerPort) {
    this.#clock = clock;
    this.#timers = timers;
  }

  inTurn<Value>(parse: () => Value): NowOrLater<Value> {
    return this.#turns.inTurn('parsing', () => {
      const nowMs = this.#clock.now().monotonicMs;
      if (nowMs >= this.#closeUntilMs) return this.#timed(parse, nowMs);
      const otherWork = new Promise<void>((resolve) => this.#timers.after(0, resolve));
      return otherWork.then(() => this.#timed(parse, this.#clock.now().monotonicMs));
    });
  }

  #timed<Value>(parse: () => Value, startedMs: number): Value {
    const value = parse();
    this.#closeUntilMs = 2 * this.#clock.now().monotonicMs - startedMs;
    return value;
  }
}

/** What all commands share. */
export type RocketmqListenerView = {
  readonly options: RocketmqListenerOptions;
  readonly nodeApi: NodeApi;
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly idcOfAddress: RocketmqListenerPorts['idcOfAddress'];
  readonly knownBrokers: KnownBrokers;
  readonly hosts: BrokerHosts;
  readonly onRefusedHost: RocketmqListenerPorts['onRefusedHost'];
  readonly failingMasters: FailingMasters;
  readonly claims: MasterClaims;
  readonly gate: CurrentGate;
  readonly routes: ReadyAnswers;
  readonly bodies: ReadBodies;
  readonly leftOut: LeftOutTopics;
  /** Serialises registrations by the broker's address. */
  readonly turns: Turns;
  readonly parsing: Parsing;
  /**
   * For each connection that was sent `stoppingAnswer`, which stops a deposed master from acknowledging writes: the
   * broker set's master epoch at that time.
   */
  readonly stopped: WeakMap<Channel, number>;
  /**
   * Like `stopped`, for a connection that had carried no heartbeat yet, so that its broker had to be guessed.
   */
  readonly stoppedByGuess: WeakMap<Channel, number>;
};

export type RemotingCall = {
  readonly listener: RocketmqListenerView;
  readonly channel: Channel;
  readonly request: RemotingCommand;
};

/** Handles a request. If the request is one-way, the connection drops the answer. */
export type Run = (call: RemotingCall) => NowOrLater<RemotingAnswer>;

export type ListenerCommand = {
  readonly code: RequestCode;
  readonly run: Run;
  /** Names what the request does if only operators may do it, as in `delete a topic`. Null if anybody may. */
  readonly operatorAction?: (call: RemotingCall) => string | null;
  /**
   * Called for a long request once the start of its body has arrived. If true, the rest is discarded as it
   * arrives.
   */
  readonly passesOver?: (begun: RemotingCall) => boolean;
};

export function createListenerView(
  options: RocketmqListenerOptions,
  ports: Pick<
    RocketmqListenerPorts,
    'nodeApi' | 'clock' | 'timers' | 'idcOfAddress' | 'brokers' | 'onRefusedHost'
  >,
): RocketmqListenerView {
  const { nodeApi, clock, timers, idcOfAddress, onRefusedHost } = ports;
  return {
    options,
    nodeApi,
    clock,
    timers,
    idcOfAddress,
    knownBrokers: new KnownBrokers(nodeApi, clock),
    hosts: new BrokerHosts(ports),
    onRefusedHost,
    failingMasters: new FailingMasters(ports),
    claims: new MasterClaims(ports),
    gate: new CurrentGate(nodeApi, clock, timers),
    routes: new ReadyAnswers(),
    bodies: new ReadBodies(),
    leftOut: new LeftOutTopics(),
    turns: new Turns(),
    parsing: new Parsing(clock, timers),
    stopped: new WeakMap(),
    stoppedByGuess: new WeakMap(),
  };
}
