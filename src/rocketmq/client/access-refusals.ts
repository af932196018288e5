/**
 * Tracks which brokers refuse this node access, and why. It serves only an alert: no decision depends on it.
 */
import { type BrokerAsk, hasAnswered, type RocketmqProbeAnswer } from '../../core/leader/rocketmq-port.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { LACKS_A_RIGHT } from './broker-access.ts';

export const REFUSAL_LIMITS = {
  /** Closed connections count as a refusal only after this long, because a dying broker closes them too. */
  closingMs: 5_000,
  /**
   * A refusal expires after this time unless it is repeated. The time is longer than the probe interval of an address
   * that never answered.
   */
  keptMs: 600_000,
  /** The most causes, and the most brokers per cause, that the alert names. */
  namedCauses: 3,
  namedBrokers: 3,
} as const;

type Refusal = {
  readonly advice: string;
  /**
   * True if a successful probe clears the refusal. An account may have the right to probe, but not to change
   * a role.
   */
  readonly isOfProbes: boolean;
  /** The refusal appears in the alert only once it has been seen at or after this time. */
  readonly countsFromMs: number;
  readonly lastMs: number;
};

export class AccessRefusals {
  /** The current refusal of each broker, by broker address. */
  readonly #refusals = new Map<string, Refusal>();

  /** Records an answer. `advice` says what to change, and is null if the answer is not a refusal. */
  note(
    address: string,
    kind: BrokerAsk['kind'],
    answer: RocketmqProbeAnswer,
    advice: string | null,
    nowMs: number,
  ): void {
    const before = this.#refusals.get(address);
    if (advice === null) {
      // A timeout leaves the entry as it is. A refused connection clears it, because the broker is simply
      // down.
      const isOver = hasAnswered(answer)
        ? kind !== 'probe' || before?.isOfProbes === true
        : answer.kind === 'refused';
      if (isOver) this.#refusals.delete(address);
      return;
    }
    if (before === undefined && this.#refusals.size >= LIMITS.brokersTracked) return;
    const isRepeated = before?.advice === advice;
    const isOfProbes =
      kind === 'probe' || !advice.includes(LACKS_A_RIGHT) || (isRepeated && before.isOfProbes);
    const doubtMs = answer.kind === 'disconnected' ? REFUSAL_LIMITS.closingMs : 0;
    const countsFromMs = isRepeated ? before.countsFromMs : nowMs + doubtMs;
    this.#refusals.set(address, { advice, isOfProbes, countsFromMs, lastMs: nowMs });
  }

  /** The text of the alert; null if no broker refuses this node. */
  text(nowMs: number, isKnown: (address: string) => boolean): string | null {
    const byAdvice = new Map<string, Set<string>>();
    for (const [address, { advice, countsFromMs, lastMs }] of this.#refusals) {
      if (nowMs - lastMs > REFUSAL_LIMITS.keptMs || !isKnown(address)) this.#refusals.delete(address);
      else if (lastMs >= countsFromMs) byAdvice.set(advice, (byAdvice.get(advice) ?? new Set()).add(address));
    }
    const sentences = [...byAdvice]
      .slice(0, REFUSAL_LIMITS.namedCauses)
      .map(
        ([advice, addresses]) =>
          `At ${firstNames([...addresses].sort(), REFUSAL_LIMITS.namedBrokers)}: ${advice}.`,
      );
    return sentences.length === 0 ? null : sentences.join(' ');
  }
}
