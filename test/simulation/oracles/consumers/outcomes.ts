/** What has become of each message in each consumer group. Only what was handled or put aside may be acknowledged. */
import { type ConsumerPlan, changesQueues } from '../../consumers/consumer-plan.ts';
import { demand } from '../../world/violation.ts';
import {
  type Change,
  type ConsumerOracle,
  type HandlerCall,
  messageIn,
  messagesOn,
} from './consumer-oracle.ts';

type Outcome = {
  begun: number;
  failed: number;
  hasRunAlone: boolean;
  isHandled: boolean;
  isPutAside: boolean;
};

export class Outcomes implements ConsumerOracle {
  readonly #plan: ConsumerPlan;
  readonly #count: (what: string) => void;
  readonly #outcomes = new Map<string, Outcome>();
  /** Nothing ends or is cut off, so attempts are counted exactly and nothing is handled twice. */
  readonly #isCalm: boolean;

  constructor(plan: ConsumerPlan, count: (what: string) => void) {
    this.#plan = plan;
    this.#count = count;
    this.#isCalm =
      !changesQueues(plan) &&
      plan.faults.every(({ strike }) => 'world' in strike && strike.world.kind !== 'cut') &&
      plan.events.every(({ kind }) => !kind.endsWith('Member'));
  }

  of(consumerGroup: string, message: string): Outcome {
    const key = `${consumerGroup} ${message}`;
    const outcome = this.#outcomes.get(key) ?? {
      begun: 0,
      failed: 0,
      hasRunAlone: false,
      isHandled: false,
      isPutAside: false,
    };
    this.#outcomes.set(key, outcome);
    return outcome;
  }

  isSettled(consumerGroup: string, message: string): boolean {
    const { isHandled, isPutAside } = this.of(consumerGroup, message);
    return isHandled || isPutAside;
  }

  began({ client, consumerGroup, batch, delivery: { id, attempt } }: HandlerCall): void {
    const outcome = this.of(consumerGroup, id);
    const { begun, failed } = outcome;
    if (begun > failed) this.#count('deliveredAgain');
    outcome.begun += 1;
    outcome.hasRunAlone ||= batch.length === 1;
    if (!this.#isCalm) return;
    const detail = (): string =>
      `${client} begins attempt ${attempt} of ${id}; ${begun} began before, and ${failed} failed`;
    demand(begun === failed, 'only a fault or a failure repeats a message', detail);
    demand(attempt === begun + 1, 'attempts are counted', detail);
    this.#count('attemptsJudged');
  }

  ended({ consumerGroup, delivery }: HandlerCall, hasSucceeded: boolean): void {
    const outcome = this.of(consumerGroup, delivery.id);
    if (hasSucceeded) outcome.isHandled = true;
    else outcome.failed += 1;
  }

  changed({ server, client, effects }: Change): void {
    for (const effect of effects) {
      const deadFor = effect[0] === 'XADD' ? effect[1].split(':dead:')[1] : undefined;
      if (deadFor !== undefined) this.#putAside(deadFor, messageIn(effect));
      if (effect[0] !== 'XACK') continue;
      const [, key, consumerGroup, entryId] = effect;
      const message = messagesOn(server, key).get(entryId) ?? entryId;
      demand(
        this.isSettled(consumerGroup, message),
        'only what was handled or put aside is acknowledged',
        () => `${client} acknowledges ${message} for ${consumerGroup}`,
      );
    }
  }

  #putAside(consumerGroup: string, message: string): void {
    const outcome = this.of(consumerGroup, message);
    const { topic, consumerGroups } = this.#plan;
    const {
      maxAttempts = 0,
      whenOrdered,
      batches,
    } = consumerGroups.find(({ name }) => name === consumerGroup) ?? {};
    demand(
      outcome.begun >= (this.#isCalm ? maxAttempts : 1) &&
        !(topic.isOrdered && whenOrdered === 'wait') &&
        !batches?.retriesForEver,
      'a message is put aside only as its group has chosen',
      () => `${message} of ${consumerGroup} after ${outcome.begun} of ${maxAttempts} attempts`,
    );
    demand(
      outcome.hasRunAlone,
      'no message is put aside for the failure of its batch',
      () => `${message} of ${consumerGroup} has never run alone`,
    );
    outcome.isPutAside = true;
    this.#count('putAside');
  }
}
