/**
 * Questions to brokers that are out: the leader's own, asked from here or through another node, and those that this node
 * asks for its leader. Every question gets an answer, if only that nothing came in time; nothing asked in one term is
 * answered in another.
 */

import type { Context } from '../context/context.ts';
import type { BrokerSetMessage } from '../context/messages.ts';
import type { BrokerAnswer, BrokerAsk } from '../context/rocketmq-port.ts';
import { Relay } from '../detection/observer-reports.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';

/** For the path to another node and back, and for a driver's own scheduling. */
const ANSWER_SLACK_MS = 500;

export type Question = { readonly address: string; readonly ask: BrokerAsk; readonly timeoutMs: number };
type RelayedQuestion = Extract<BrokerSetMessage, { type: 'askBroker' }>;
export type OnAnswer = (answer: BrokerAnswer, now: Instant) => void;

export class BrokerAsks {
  readonly #context: Context;
  /** Own questions by id. */
  readonly #out = new Map<
    number,
    { readonly deadlineMs: number; readonly askedMs: number; onAnswer: OnAnswer }
  >();
  /** Questions asked for another node, by own id. */
  readonly #relay: Relay<number, RelayedQuestion>;

  constructor(context: Context) {
    this.#context = context;
    this.#relay = new Relay(context);
  }

  /** Own questions that are out. */
  get size(): number {
    return this.#out.size;
  }

  /** `via` null: from here. False, and nothing is asked, while too many questions are out. */
  ask(
    { address, ask, timeoutMs }: Question,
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

  /** Who asked this node for the question with that id, and about which address; null for one of its own. */
  relayedFor(askId: number): { readonly from: NodeName; readonly address: string } | null {
    const relayed = this.#relay.find(askId);
    return relayed === null ? null : { from: relayed.from, address: relayed.order.address };
  }

  /** The port's answer to a question of this node, whoever had asked for it. */
  answered(askId: number, answer: BrokerAnswer, now: Instant): void {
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

  /** The leader asks this node to try. Without an answer it takes the broker for silent, and asks again. */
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

  /** The term is over: what still comes back belongs to nobody. */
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

const shortened = (answer: BrokerAnswer): BrokerAnswer =>
  answer.kind === 'answered' && answer.epochs !== null
    ? { ...answer, epochs: answer.epochs.slice(-LIMITS.brokerEpochsPassedOn) }
    : answer;
