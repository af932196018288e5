/**
 * Tracks requests to brokers that are in flight: the leader's own, sent directly or through another node, and those
 * that this node relays for its leader. Every request gets an answer, if only a timeout. A request made in one term is
 * never answered in another.
 */

import { Relay } from '../../detection/observer-reports.ts';
import type { Context } from '../../leader/context.ts';
import type { BrokerSetMessage } from '../../leader/messages.ts';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { NodeName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';

/** Added to the timeout, for the round trip to a relaying node and for the driver's scheduling. */
const ANSWER_SLACK_MS = 500;

export type BrokerQuestion = {
  readonly address: string;
  readonly ask: BrokerAsk;
  readonly timeoutMs: number;
};
type RelayedQuestion = Extract<BrokerSetMessage, { type: 'askBroker' }>;
export type OnAnswer = (answer: RocketmqProbeAnswer, now: Instant) => void;

export class BrokerAsks {
  readonly #context: Context;
  /** This node's own requests, by id. */
  readonly #out = new Map<
    number,
    { readonly deadlineMs: number; readonly askedMs: number; onAnswer: OnAnswer }
  >();
  /** Requests relayed for another node, by this node's id for them. */
  readonly #relay: Relay<number, RelayedQuestion>;

  constructor(context: Context) {
    this.#context = context;
    this.#relay = new Relay(context);
  }

  /** The number of this node's own requests in flight. */
  get size(): number {
    return this.#out.size;
  }

  /**
   * Sends a request through the node `via`, or directly if that is null. Returns false, without sending, if too many
   * are in flight.
   */
  ask(
    { address, ask, timeoutMs }: BrokerQuestion,
    via: NodeName | null,
    now: Instant,
    onAnswer: OnAnswer,
  ): boolean {
    const context = this.#context;
    if (this.#out.size >= LIMITS.brokerAsksOut) return false;
    const askId = context.takeId();
    const deadlineMs = now.monotonicMs + timeoutMs + ANSWER_SLACK_MS;
    this.#out.set(askId, { deadlineMs, askedMs: now.monotonicMs, onAnswer });
    const { term } = context.leadership;
    if (via === null) context.emit({ kind: 'askBroker', askId, address, ask, timeoutMs });
    else
      context.emit({
        kind: 'send',
        to: via,
        message: { type: 'askBroker', term, askId, address, ask, timeoutMs },
      });
    return true;
  }

  /** The node for which this request is relayed, and the broker's address. Null for this node's own requests. */
  relayedFor(askId: number): { readonly from: NodeName; readonly address: string } | null {
    const relayed = this.#relay.find(askId);
    return relayed === null ? null : { from: relayed.from, address: relayed.order.address };
  }

  /** Handles a broker's answer to a request that this node sent, for itself or as a relay. */
  answered(askId: number, answer: RocketmqProbeAnswer, now: Instant): void {
    const relayed = this.#relay.finish(askId);
    if (relayed === null) {
      this.#take(askId)?.(answer, now);
      return;
    }
    const { term, askId: theirs } = relayed.order;
    this.#context.emit({
      kind: 'send',
      to: relayed.from,
      message: { type: 'brokerAnswered', term, askId: theirs, answer: shortened(answer) },
    });
  }

  /** Relays a request for the leader. If it is not accepted, the leader gets no answer, counts a timeout and retries. */
  relay(from: NodeName, question: RelayedQuestion): void {
    const context = this.#context;
    const askId = context.takeId();
    if (!this.#relay.accept(from, askId, question)) return;
    const { address, ask, timeoutMs } = question;
    context.emit({ kind: 'askBroker', askId, address, ask, timeoutMs });
  }

  relayAnswered(message: Extract<BrokerSetMessage, { type: 'brokerAnswered' }>, now: Instant): void {
    if (message.term !== this.#context.leadership.term) return;
    this.#take(message.askId)?.(message.answer, now);
  }

  expire(now: Instant): void {
    for (const [askId, { deadlineMs, askedMs }] of this.#out) {
      if (now.monotonicMs < deadlineMs) continue;
      this.#take(askId)?.({ kind: 'silent', waitedMs: now.monotonicMs - askedMs }, now);
    }
  }

  /** Called when the term ends. Answers that arrive later are dropped. */
  clear(): void {
    this.#out.clear();
    this.#relay.clear();
  }

  #take(askId: number): OnAnswer | null {
    const entry = this.#out.get(askId);
    this.#out.delete(askId);
    return entry?.onAnswer ?? null;
  }
}

const shortened = (answer: RocketmqProbeAnswer): RocketmqProbeAnswer =>
  answer.kind === 'answered' && answer.epochs !== null
    ? { ...answer, epochs: answer.epochs.slice(-LIMITS.brokerEpochsPassedOn) }
    : answer;
