/**
 * Probes RocketMQ brokers and changes their roles. Each request opens a connection of its own and closes it
 * afterwards. So an answer comes from the process that has the port now, whereas a kept connection could be
 * half dead and report neither a refusal nor a reset in time.
 *
 * Invariant: each request gets exactly one answer, by its deadline, and the number of connections is bounded.
 * A request that was never sent yields `silent` with `waitedMs` 0, which is no evidence about the broker.
 */

import type { Socket } from 'node:net';
import {
  type BrokerAsk,
  hasAnswered,
  isMoveAsk,
  type MoveAsk,
  type RocketmqPort,
  type RocketmqProbeAnswer,
} from '../../core/leader/rocketmq-port.ts';
import type { ClockPort, TimerPort } from '../../core/node/ports.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import { ConnectionBudget } from '../../net/inbound/budget.ts';
import { ADMIN_REQUEST, REQUEST, RESPONSE } from '../wire/codes.ts';
import {
  endText,
  IDLE_MS,
  RemotingConnection,
  type RequestContent,
  type RequestOutcome,
} from '../wire/connection.ts';
import { decodeBrokerEpochCache, encodeSyncStateSet, faultIn, isStopping } from '../wire/messages/broker.ts';
import { fieldsOf, type RemotingCommand } from '../wire/remoting-command.ts';
import { AccessRefusals } from './access-refusals.ts';
import { accountAdvice, type BrokerAccess, closedAdvice, signed, tlsAdvice } from './broker-access.ts';
import { type DialAddress, dial, endpointOf } from './dial.ts';
import { DialBackoff } from './dial-backoff.ts';
import { checkBrokerHost } from './host-check.ts';

/** `DialGuard.mostRequests` bounds the requests to all brokers together. */
export const ROCKETMQ_LIMITS = {
  /**
   * Most connections to one broker at once. More than one, so that a slow role change does not block probes.
   */
  connectionsPerBroker: 8,
  /** Bytes that are read from a broker for one request; the longest answer is its epoch file. */
  answerBytes: 4 * 1024 * 1024,
  /** Bytes that are buffered for all requests together. */
  allAnswersBytes: 64 * 1024 * 1024,
  /**
   * The fraction of concurrent requests that may go to addresses which never answered. The rest is kept for known
   * brokers.
   */
  unansweredShare: 1 / 2,
  /** Largest part of a broker's remark, or of an error text, that is passed on. */
  errorCharacters: 300,
} as const;

/** The probe result for an answer that cannot be parsed, which still shows that the broker is alive. */
const NOTHING_SAID = {
  kind: 'answered',
  epochs: null,
  maxOffset: null,
  brokerId: null,
  brokerName: null,
} as const;

/** The requests that this client makes. */
type SingleAsk = Exclude<BrokerAsk, MoveAsk | { kind: 'checkHost' }>;

function requestOf(ask: SingleAsk): RequestContent {
  if (ask.kind === 'probe') return { code: REQUEST.getBrokerEpochCache };
  if (ask.kind === 'holdSends')
    return { code: ADMIN_REQUEST.updateBrokerConfig, fields: fieldsOf({ polluxHoldSendsMs: ask.forMs }) };
  if (ask.kind === 'replicateFrom') {
    // A broker with `syncMasterFlushOffsetWhenStartup` fails without a flush offset, and 0 leaves its own unchanged.
    const fields = { masterAddress: ask.masterAddress, masterHaAddress: ask.haAddress, masterFlushOffset: 0 };
    return { code: REQUEST.exchangeBrokerHaInfo, fields: fieldsOf(fields) };
  }
  if (ask.kind === 'changeActingMaster') {
    const { brokerName, minBrokerId, minBrokerAddress, offlineAddress, haAddress } = ask;
    const addresses = {
      minBrokerAddr: minBrokerAddress,
      offlineBrokerAddr: offlineAddress,
      haBrokerAddr: haAddress,
    };
    return {
      code: REQUEST.notifyMinBrokerIdChange,
      fields: fieldsOf({ brokerName, minBrokerId, ...addresses }),
    };
  }
  const { masterAddress, masterBrokerId, masterEpoch, syncStateSet, syncStateSetEpoch } = ask;
  return {
    code: REQUEST.notifyBrokerRoleChanged,
    fields: fieldsOf({ masterAddress, masterBrokerId, masterEpoch, syncStateSetEpoch }),
    body: encodeSyncStateSet({ syncStateSet, syncStateSetEpoch }),
  };
}

function answerOf(ask: BrokerAsk, answer: RemotingCommand, answerMs: number): RocketmqProbeAnswer {
  const { code, remark } = answer;
  if (code !== RESPONSE.success)
    return { kind: 'answeredError', code, remark: (remark ?? '').slice(0, ROCKETMQ_LIMITS.errorCharacters) };
  if (ask.kind !== 'probe') return { kind: 'acknowledged' };
  const read = decodeBrokerEpochCache(answer.body);
  if (read.kind === 'damaged') return { ...NOTHING_SAID, answerMs };
  const { epochList, maxOffset, brokerId } = read.value;
  // The name goes to other nodes and into logs, so truncate it. One character beyond the limit keeps it from
  // matching a valid name.
  const brokerName = read.value.brokerName.slice(0, LIMITS.nameCharacters + 1);
  // Only the newest epochs determine where two logs diverge.
  const epochs = epochList.slice(-LIMITS.brokerEpochs);
  return {
    kind: 'answered',
    answerMs,
    epochs,
    maxOffset,
    brokerId,
    brokerName,
    fault: faultIn(answer.fields),
    ...(isStopping(answer.fields) && { isStopping: true }),
  };
}

export const WITHHELD_REASONS = ['outOfRange', 'neverAnswered', 'tooManyRequests'] as const;
type WithheldReason = (typeof WITHHELD_REASONS)[number];

export type DialGuard = {
  readonly mayDial: AddressFilter;
  /** Most concurrent requests to all brokers together; each takes a file descriptor. */
  readonly mostRequests: number;
  readonly onWithheld: (address: string, reason: WithheldReason) => void;
};

type BrokerClientPorts = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly dialGuard: DialGuard;
  readonly accessOf: (address: string) => BrokerAccess;
};

/** One request in flight. `advice` is set if an ACL or a certificate problem has denied this node access. */
type Attempt = {
  readonly ask: SingleAsk;
  readonly access: BrokerAccess;
  readonly startedMs: number;
  readonly timeoutMs: number;
  advice: string | null;
};

/**
 * The result when the other side sends no valid frame. It does not quote the bytes: they may be the greeting of another
 * service, and anybody can read pollux's history of events.
 */
const NO_FRAME: RocketmqProbeAnswer = { kind: 'disconnected', error: 'what it sent is no frame' };

const NEVER_SENT: RocketmqProbeAnswer = { kind: 'silent', waitedMs: 0 };

const BOUNDS = {
  frameBytes: ROCKETMQ_LIMITS.answerBytes,
  // Brokers send no requests on this connection, and ours are smaller than this.
  outgoingBytes: ROCKETMQ_LIMITS.answerBytes,
  served: 1,
  asked: 1,
  idleMs: IDLE_MS,
} as const;

const shortened = (error: string): string => error.slice(0, ROCKETMQ_LIMITS.errorCharacters);

export class BrokerClient implements RocketmqPort {
  readonly #clock: ClockPort;
  readonly #sockets = new Set<Socket>();
  /** The number of requests in flight, by broker address. */
  readonly #out = new Map<string, number>();
  readonly #timers: TimerPort;
  readonly #guard: DialGuard;
  readonly #accessOf: BrokerClientPorts['accessOf'];
  readonly #backoff = new DialBackoff();
  readonly #refusals = new AccessRefusals();
  /**
   * Sockets that were closed because all answers together exceeded the budget. That is no evidence about
   * their brokers.
   */
  readonly #cut = new WeakSet<Socket>();
  readonly #budget = new ConnectionBudget({
    mostConnections: () => Number.POSITIVE_INFINITY,
    mostBytes: ROCKETMQ_LIMITS.allAnswersBytes,
    onCut: (_host, _reason, socket) => this.#cut.add(socket),
  });
  #outTogether = 0;
  #isClosed = false;

  constructor({ clock, timers, dialGuard, accessOf }: BrokerClientPorts) {
    this.#timers = timers;
    this.#clock = clock;
    this.#guard = dialGuard;
    this.#accessOf = accessOf;
  }

  async ask(address: string, ask: BrokerAsk, timeoutMs: number): Promise<RocketmqProbeAnswer> {
    const endpoint = endpointOf(address);
    if (this.#isClosed || endpoint === null || isMoveAsk(ask)) return NEVER_SENT;
    const out = this.#out.get(address) ?? 0;
    const share = this.#backoff.hasAnswered(address) ? 1 : ROCKETMQ_LIMITS.unansweredShare;
    if (this.#outTogether >= this.#guard.mostRequests * share || out >= ROCKETMQ_LIMITS.connectionsPerBroker)
      return this.#withhold(address, 'tooManyRequests');
    const end = this.#backoff.begin(address, ask.kind, this.#nowMs());
    if (end === null) return this.#withhold(address, 'neverAnswered');
    this.#outTogether += 1;
    this.#out.set(address, out + 1);
    const answer = await (ask.kind === 'checkHost'
      ? this.#checkHost(endpoint, timeoutMs)
      : this.#request(address, endpoint, ask, timeoutMs));
    end();
    this.#outTogether -= 1;
    const left = (this.#out.get(address) ?? 1) - 1;
    if (left === 0) this.#out.delete(address);
    else this.#out.set(address, left);
    return answer;
  }

  async #checkHost(endpoint: DialAddress, withinMs: number): Promise<RocketmqProbeAnswer> {
    const startedMs = this.#nowMs();
    const host = await checkBrokerHost(this.#timers, endpoint, withinMs, this.#guard.mayDial, (socket) =>
      this.#keep(socket),
    );
    if (host === null || this.#isClosed) return NEVER_SENT;
    return host === 'there' ? { kind: 'acknowledged' } : this.#silence(startedMs);
  }

  async #request(
    address: string,
    endpoint: DialAddress,
    ask: SingleAsk,
    timeoutMs: number,
  ): Promise<RocketmqProbeAnswer> {
    const access = this.#accessOf(address);
    const attempt: Attempt = { ask, access, startedMs: this.#nowMs(), timeoutMs, advice: null };
    const outcome = await this.#askOnNewConnection(endpoint, attempt);
    // A rejected certificate is no evidence that a broker is dead, nor that what listens there is a broker.
    const answer = attempt.advice !== null && !hasAnswered(outcome) ? NEVER_SENT : outcome;
    const isClosedWithoutWord = answer.kind === 'disconnected' && answer !== NO_FRAME;
    const advice = isClosedWithoutWord ? closedAdvice(access) : attempt.advice;
    this.#refusals.note(address, ask.kind, answer, advice, this.#nowMs());
    if (hasAnswered(answer)) this.#backoff.answered(address);
    return answer;
  }

  /**
   * Which brokers refuse this node, and what to change; null if none does. Unknown addresses are forgotten.
   */
  refusalsText(isKnown: (address: string) => boolean): string | null {
    return this.#refusals.text(this.#nowMs(), isKnown);
  }

  #withhold(address: string, reason: WithheldReason): RocketmqProbeAnswer {
    this.#guard.onWithheld(address, reason);
    return NEVER_SENT;
  }

  /** Pending requests end as if they had never been sent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(
      [...this.#sockets].map((socket) => {
        const gone = new Promise((resolve) => socket.once('close', resolve));
        socket.destroy();
        return gone;
      }),
    );
  }

  async #askOnNewConnection(endpoint: DialAddress, attempt: Attempt): Promise<RocketmqProbeAnswer> {
    const { access, startedMs, timeoutMs } = attempt;
    const dialled = await dial({ ...endpoint, tls: access.tls }, timeoutMs, this.#guard.mayDial, (socket) => {
      this.#keep(socket);
      // With TLS 1.3 a broker rejects this node's certificate only after the handshake.
      socket.on('error', (error) => {
        attempt.advice ??= tlsAdvice(error, access);
      });
    });
    switch (dialled.kind) {
      case 'connected':
        if (this.#isClosed) return NEVER_SENT;
        return this.#askOn(dialled.socket, attempt);
      case 'refused':
      case 'disconnected':
        return { kind: dialled.kind, error: shortened(dialled.error) };
      case 'unreachable':
        return this.#silence(startedMs);
      case 'outOfRange':
        return this.#withhold(`${endpoint.host}:${endpoint.port}`, 'outOfRange');
      case 'notTried':
        return NEVER_SENT;
    }
  }

  async #askOn(socket: Socket, attempt: Attempt): Promise<RocketmqProbeAnswer> {
    const { ask, access, startedMs, timeoutMs } = attempt;
    // The budget limits only the bytes. The request's own deadline limits the time.
    const account = this.#budget.admit(socket, {
      heldBytes: () => socket.bytesRead,
      awaitsRest: () => false,
      unsentBytes: () => 0,
    });
    const connection: RemotingConnection = new RemotingConnection(socket, BOUNDS, {
      onTraffic: () => {
        if (socket.bytesRead > ROCKETMQ_LIMITS.answerBytes) connection.destroy('it sent more than an answer');
        else account?.measure();
      },
      onRequest: ({ code }) => ({
        code: RESPONSE.requestCodeNotSupported,
        remark: ` request type ${code} not supported`,
      }),
      onBug: () => undefined,
      onEnd: () => undefined,
    });
    const askedMs = this.#nowMs();
    const leftMs = Math.max(1, timeoutMs - (askedMs - startedMs));
    const outcome = await connection.request(signed(requestOf(ask), access.account), leftMs);
    const answerMs = this.#nowMs() - askedMs;
    connection.destroy('its request is answered, or has timed out');
    if (outcome.kind !== 'answered' && this.#cut.has(socket)) return NEVER_SENT;
    const advice = outcome.kind === 'answered' ? accountAdvice(outcome.answer, access) : null;
    if (advice !== null) {
      attempt.advice = advice;
      return { kind: 'answeredError', code: RESPONSE.noPermission, remark: shortened(advice) };
    }
    return this.#judge(outcome, ask, { startedMs, answerMs });
  }

  #judge(
    outcome: RequestOutcome,
    ask: BrokerAsk,
    { startedMs, answerMs }: { readonly startedMs: number; readonly answerMs: number },
  ): RocketmqProbeAnswer {
    switch (outcome.kind) {
      case 'answered':
        return answerOf(ask, outcome.answer, answerMs);
      case 'ended':
        if (this.#isClosed) return NEVER_SENT;
        if (outcome.end.kind === 'idle') return this.#silence(startedMs);
        if (outcome.end.kind === 'malformed') return NO_FRAME;
        return { kind: 'disconnected', error: shortened(endText(outcome.end)) };
      case 'silent':
        return this.#silence(startedMs);
      case 'tooMany':
        return NEVER_SENT;
    }
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }

  /** The result of a timeout. `waitedMs` is at least 1, because 0 means that nothing was sent. */
  #silence(startedMs: number): RocketmqProbeAnswer {
    return { kind: 'silent', waitedMs: Math.max(1, this.#nowMs() - startedMs) };
  }

  #nowMs(): number {
    return this.#clock.now().monotonicMs;
  }
}
