/** The nodes' checks of brokers' hosts. A check dials in every step, until the host answers or its time is over. */
import type { NodeEffect } from '../../../../src/core/node/ports.ts';
import type { NodeName } from '../../../../src/core/primitives/identifiers.ts';
import type { LoopHarness } from '../../node/loop-harness.ts';

type Check = Extract<NodeEffect, { kind: 'askBroker' }> & {
  readonly node: NodeName;
  readonly loop: unknown;
  readonly sinceMs: number;
};

export class HostChecks {
  readonly #tier: LoopHarness;
  #running: Check[] = [];

  constructor(tier: LoopHarness) {
    this.#tier = tier;
  }

  note(node: NodeName, effect: NodeEffect): void {
    if (effect.kind !== 'askBroker' || effect.ask.kind !== 'checkHost') return;
    this.#running.push({ ...effect, node, loop: this.#tier.loop(node), sinceMs: this.#tier.now.monotonicMs });
  }

  step(answers: (address: string, node: NodeName) => boolean): void {
    const tier = this.#tier;
    for (const check of this.#running.splice(0)) {
      const { node, askId, address, timeoutMs } = check;
      if (!tier.runs(node) || tier.loop(node) !== check.loop) continue;
      const waitedMs = tier.now.monotonicMs - check.sinceMs;
      if (waitedMs >= timeoutMs)
        tier.input(node, { kind: 'brokerAnswered', askId, answer: { kind: 'silent', waitedMs } });
      else if (answers(address, node))
        tier.input(node, { kind: 'brokerAnswered', askId, answer: { kind: 'acknowledged' } });
      else this.#running.push(check);
    }
  }
}
