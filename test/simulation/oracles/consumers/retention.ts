/** An entry is trimmed only after its time, and when every known group has acknowledged it on that server. */
import type { ConsumerPlan } from '../../consumers/consumer-plan.ts';
import { demand } from '../../world/violation.ts';
import { type Change, type ConsumerOracle, isQueueKey, messagesOn } from './consumer-oracle.ts';

export class Retention implements ConsumerOracle {
  readonly #plan: ConsumerPlan;
  readonly #count: (what: string) => void;
  readonly #missed = new Set<string>();

  constructor(plan: ConsumerPlan, count: (what: string) => void) {
    this.#plan = plan;
    this.#count = count;
  }

  /** The message was trimmed before a declaration or its Stream knew of the group. */
  cameTooLate(consumerGroup: string, message: string): boolean {
    return this.#missed.has(`${consumerGroup} ${message}`);
  }

  changed(change: Change): void {
    for (const [kind, key, ...ids] of change.effects)
      if ((kind === 'XTRIM' || kind === 'XDEL') && isQueueKey(key))
        for (const id of ids) this.#judge(change, key, id);
  }

  #judge({ server }: Change, key: string, entryId: string): void {
    const message = messagesOn(server, key).get(entryId);
    const history = server.writes
      .flatMap(({ effects = [] }) => effects)
      .filter((effect) => effect[1] === key);
    const acknowledgedBy = history
      .filter(([kind, , , id]) => kind === 'XACK' && id === entryId)
      .map((one) => one[2]);
    for (const { name, isTopicDeclared } of this.#plan.consumerGroups) {
      if (acknowledgedBy.includes(name)) continue;
      const isKnown =
        isTopicDeclared || history.some(([kind, , group]) => kind === 'SETID' && group === name);
      demand(
        !isKnown && acknowledgedBy.length > 0,
        'only what all known groups have acknowledged is trimmed',
        () => `${message} is trimmed from ${key}, and ${name} has not acknowledged it`,
      );
      this.#missed.add(`${name} ${message}`);
    }
    const ageMs = server.timeOfDayMs() - Number.parseInt(entryId, 10);
    demand(
      ageMs >= this.#plan.topic.keepMs,
      'a message is kept for the stated time',
      () => `${message} is trimmed after ${ageMs} ms`,
    );
    this.#count('trimmed');
  }
}
