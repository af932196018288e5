/**
 * One consumer of the SDK, whose handler hands each message to a caller that waits, and ends with that caller's answer.
 * So order, attempts, dead letters, pauses and limits are the SDK's, and a gateway that dies is a consumer that died.
 */

import { isUtf8 } from 'node:buffer';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { tagExpression } from '../core/primitives/tags.ts';
import { Consumer } from '../sdk/consumer.ts';
import { DEMAND, type Delivery, type Demand } from '../sdk/consuming/delivery.ts';
import type { ConsumerInit } from '../sdk/consuming/options.ts';
import type { SdkEvent } from '../sdk/sdk-event.ts';
import { BrokerTrouble } from './broker-trouble.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import type { Received, Settlement } from './operations.ts';
import { Receipts } from './receipts.ts';

export type Wish = { readonly max: number; readonly waitMs: number; readonly leaseMs: number };

type Poll = Wish & { readonly messages: Received[]; bytes: number; end(refusal?: Refusal): void };
type Lease = { timer: NodeJS.Timeout; settle(error: Error | null): void };

/** Refusals of the tier that no waiting will end. */
const LASTING: ReadonlySet<string> = new Set([
  'unknownTopic',
  'unknownConsumerGroup',
  'notPermitted',
  'unauthorized',
  'invalidRequest',
  'notRunning',
]);

const NOT_JOINED: Refusal = {
  code: 'noLeader',
  message: 'The tier has not admitted this gateway to the consumer group yet. Try again shortly.',
};

const lost = (): Error =>
  Object.assign(new Error('The gateway has lost the message.'), { name: 'AbortError' });
const expiry = (): Error => new Error('The caller did not answer within its lease.');

export class GatewaySubscription {
  readonly tagExpression: string;
  readonly sessionId: string;
  readonly token: string;
  readonly #options: ConsumerInit;
  readonly #consumer: Consumer;
  readonly #polls = new Set<Poll>();
  readonly #leases = new Map<string, Lease>();
  readonly #demand: Demand;
  readonly #receipts: Receipts;
  /** After another member's crash, the SDK starts a suspected message's handler whether or not a caller waits. */
  readonly #awaitingPoll = new Set<() => void>();
  #startsUntilMs = performance.now() + GATEWAY_LIMITS.startMs;
  readonly #trouble = new BrokerTrouble();
  #hasJoined = false;
  #isRevoked = false;
  readonly #readers = new Set<string>();
  #usedMs = performance.now();
  /** Set once the tier has refused this consumer. Its owner then replaces the subscription. */
  refusal: Refusal | null = null;

  constructor(
    options: ConsumerInit & { readonly token: string },
    address: Demand['address'],
    onEvent: (event: SdkEvent) => void,
  ) {
    this.#options = options;
    this.token = options.token;
    this.#demand = { isOpen: () => this.#polls.size > 0, onOpen: () => undefined, sessionId: '', address };
    this.tagExpression = tagExpression(options.tags);
    const own = {
      maxInFlight: GATEWAY_LIMITS.leasesPerSubscription,
      handler: (delivery: Delivery) => this.#handOut(delivery),
      [DEMAND]: this.#demand,
    };
    this.#consumer = new Consumer({
      ...options,
      ...own,
      onEvent: (event) => {
        onEvent(event);
        this.#hasJoined ||= event.type === 'allocated';
        if ((event.type === 'problem' || event.type === 'nodesRefused') && LASTING.has(event.code))
          this.#refuse({ code: event.code as Refusal['code'], message: event.detail });
        else if (event.type === 'problem') this.#noteProblem(event.code, event.detail);
      },
    });
    this.#consumer.start();
    this.sessionId = this.#demand.sessionId;
    this.#receipts = new Receipts(this.sessionId);
  }

  get held(): number {
    return this.#leases.size;
  }

  get idleMs(): number {
    return this.#polls.size + this.#leases.size > 0 ? 0 : performance.now() - this.#usedMs;
  }

  /** True the first time that a caller at this address gets messages, which the audit log records. */
  isNewReader(address: string): boolean {
    if (this.#readers.has(address)) return false;
    if (this.#readers.size >= GATEWAY_LIMITS.pollsPerSubscription) this.#readers.clear();
    this.#readers.add(address);
    return true;
  }

  /** `onGone` registers what to do if the caller hangs up. */
  receive(wish: Wish, onGone: (end: () => void) => void): Promise<Result<Received[]>> {
    if (this.refusal !== null) return Promise.resolve({ ok: false, refusal: this.refusal });
    if (this.#polls.size >= GATEWAY_LIMITS.pollsPerSubscription)
      return Promise.resolve(
        refused('overloaded', `${this.#polls.size} callers wait for this consumer group already.`),
      );
    return new Promise((resolve) => {
      const end: Poll['end'] = (refusal) => {
        clearTimeout(timer);
        this.#polls.delete(poll);
        this.#usedMs = performance.now();
        resolve(
          refusal === undefined || poll.messages.length > 0
            ? accepted(poll.messages)
            : { ok: false, refusal },
        );
      };
      const poll: Poll = { ...wish, messages: [], bytes: 0, end };
      this.#polls.add(poll);
      // Before the timer, so that a poll that does not wait still gets what has been fetched.
      this.#demand.onOpen();
      const waitMs = Math.max(wish.waitMs, this.#startsUntilMs - performance.now());
      const timer = setTimeout(() => end(this.#whyEmpty()), waitMs);
      onGone(() => end());
      for (const resume of this.#awaitingPoll) resume();
    });
  }

  reads({ topic, consumerGroup }: Pick<Settlement, 'topic' | 'consumerGroup'>): boolean {
    return topic === this.#options.topic && consumerGroup === this.#options.consumerGroup;
  }

  /** Returns how many receipts were valid. */
  settle(order: Settlement): number {
    // A caller that has lost its grant may finish its messages, but must not keep their queues by extending its leases.
    if (this.#isRevoked || (this.refusal?.code === 'notPermitted' && order.operation === 'extend')) return 0;
    if (!this.reads(order)) return 0;
    const valid = order.receipts.filter((receipt) => {
      const lease = this.#leases.get(receipt);
      if (lease === undefined)
        return order.operation === 'acknowledge' && this.#receipts.wasAcknowledged(receipt);
      this.#usedMs = performance.now();
      clearTimeout(lease.timer);
      if (order.operation === 'extend') lease.timer = setTimeout(() => lease.settle(expiry()), order.leaseMs);
      else lease.settle(order.operation === 'giveBack' ? new Error(order.reason) : null);
      return true;
    });
    return valid.length;
  }

  /**
   * Called when a receipt shows that another gateway has messages. A load balancer would leave all callers waiting at the gateway
   * that has none, so some of them get an empty answer now, and ask again.
   */
  sendCallersOn(): void {
    for (const poll of [...this.#polls].slice(0, GATEWAY_LIMITS.forward.pollsEnded)) poll.end();
  }

  /** Callers may still answer for `timeoutMs`. What they hold after that comes again, and its attempt does not count. */
  close(timeoutMs: number): Promise<void> {
    for (const poll of this.#polls) poll.end();
    return this.#consumer.close(timeoutMs);
  }

  /** Ends the polls and leases at once. Receipts are refused from now on, because forwarded ones need no token. */
  revoke(refusal: Refusal): void {
    this.#isRevoked = true;
    this.#refuse(refusal);
    void this.close(0);
  }

  /** An empty list tells the caller that no message waits, so it is given only when the consumer can know that. */
  #whyEmpty(): Refusal | undefined {
    return this.#trouble.lasting(performance.now()) ?? (this.#hasJoined ? undefined : NOT_JOINED);
  }

  /** The subscription stays: its other queues may work, and a new member would make the whole group rebalance. */
  #noteProblem(code: string, message: string): void {
    this.#trouble.note(code, message, performance.now());
    const lasting = this.#trouble.lasting(performance.now());
    if (lasting !== null) for (const poll of this.#polls) poll.end(lasting);
  }

  #refuse(refusal: Refusal): void {
    this.refusal = refusal;
    for (const poll of this.#polls) poll.end(refusal);
  }

  #handOutLater(delivery: Delivery): Promise<void> {
    const { signal } = delivery;
    return new Promise((resolve, reject) => {
      const resume = (): void => {
        if (this.#polls.size === 0 && !signal.aborted) return;
        this.#awaitingPoll.delete(resume);
        signal.removeEventListener('abort', resume);
        if (signal.aborted) reject(lost());
        else resolve(this.#handOut(delivery));
      };
      this.#awaitingPoll.add(resume);
      signal.addEventListener('abort', resume);
    });
  }

  #handOut(delivery: Delivery): Promise<void> {
    const [poll] = this.#polls;
    if (poll === undefined) return this.#handOutLater(delivery);
    const { id, key, tag, body, properties, bornWallMs, attempt, signal, record, isResent } = delivery;
    const receipt = this.#receipts.issue();
    this.#startsUntilMs = 0;
    const content = {
      ...(isUtf8(body) ? { body: body.toString() } : { bodyBase64: body.toString('base64') }),
      ...(isResent && { isResent }),
      ...(record?.key && !isUtf8(record.key) && { keyBase64: record.key.toString('base64') }),
      ...(record?.value === null && { isTombstone: true as const }),
    };
    poll.bytes += body.length;
    // The messages that are ready in this turn join the same answer.
    if (poll.messages.push({ receipt, id, key, tag, ...content, properties, bornWallMs, attempt }) === 1)
      setImmediate(() => poll.end());
    if (poll.messages.length >= poll.max || poll.bytes >= GATEWAY_LIMITS.answerBytes) poll.end();
    return new Promise((resolve, reject) => {
      const onAbort = (): void => lease.settle(lost());
      const lease: Lease = {
        timer: setTimeout(() => lease.settle(expiry()), poll.leaseMs),
        settle: (error) => {
          clearTimeout(lease.timer);
          signal.removeEventListener('abort', onAbort);
          this.#leases.delete(receipt);
          if (error === null) return resolve();
          this.#receipts.noteFailed(receipt);
          reject(error);
        },
      };
      signal.addEventListener('abort', onAbort);
      this.#leases.set(receipt, lease);
    });
  }
}
