/** The far end at which the rows judge: what the handler of a stock Java consumer has got. */
import { eventually } from '../../../../support/eventually.ts';
import { repeatOn } from '../../../../support/repeat-on.ts';
import { COLD_CLIENT } from '../../../conditions.ts';
import type { Agent } from '../../agent.ts';
import type { Broker } from '../../broker.ts';
import type { Findings } from '../../row.ts';
import { type Batch, send } from './requests.ts';

export type HandlerPlan = {
  /** The consumer group has the name of its topic. */
  readonly topic: string;
  /**
   * A push consumer starts at the first message, or at RocketMQ's default position, which is the queue's end. An `untouched` one
   * also keeps the default periods and threads.
   */
  readonly style?: 'fromFirst' | 'fromDefault' | 'untouched' | 'pop';
  /** The handler fails so many deliveries of each message, and holds the last of them until `release`. */
  readonly failures?: number;
};

export class Handler {
  readonly #agent: Agent;
  readonly #findings: Findings;
  readonly #name: string;
  readonly #topic: string;

  constructor(agent: Agent, findings: Findings, name: string, topic: string) {
    this.#agent = agent;
    this.#findings = findings;
    this.#name = name;
    this.#topic = topic;
  }

  async start({ style = 'fromFirst', failures = 0 }: HandlerPlan): Promise<void> {
    const topic = this.#topic;
    await repeatOn([COLD_CLIENT], () =>
      this.#agent.ask('held', 'start', this.#name, topic, topic, style, failures),
    );
  }

  async awaitQueue(): Promise<void> {
    await eventually(
      `the consumer of ${this.#topic} has chosen its position`,
      async () => (await this.#agent.ask('held', 'hasQueue', this.#name)) === true,
    );
  }

  async awaitOutcomeOfQuery(): Promise<void> {
    const is = async (state: string) => (await this.#agent.ask('held', state, this.#name)) === true;
    await eventually(
      `the consumer of ${this.#topic} has chosen a position, or its query for an offset has timed out`,
      async () => (await is('hasQueue')) || is('hasQueryTimedOut'),
    );
  }

  async awaitHeld(count: number): Promise<void> {
    await eventually(
      `the handler of ${this.#topic} holds ${count} messages`,
      async () => Number(await this.#agent.ask('held', 'count', this.#name)) >= count,
    );
  }

  async release(): Promise<void> {
    await this.#agent.ask('held', 'release', this.#name);
  }

  async close(): Promise<void> {
    await this.#agent.ask('held', 'close', this.#name);
  }

  /** The number of the batch's messages that the handler has finished at least once. */
  countOf({ name }: Batch): number {
    const got = this.#agent.gotBy(this.#name).filter(({ of }) => of === name);
    return new Set(got.map(({ n }) => n)).size;
  }

  hasAll(batch: Batch): boolean {
    return this.countOf(batch) === batch.count;
  }

  /** Returns false if the batch has not arrived within the limit, and leaves the verdict to the caller. */
  awaitAll(batch: Batch, limitMs?: number): Promise<boolean> {
    return eventually('the batch arrives', () => this.hasAll(batch), limitMs).catch(() => false);
  }

  /** Like `awaitAll`, for several batches. */
  awaitEach(batches: readonly Batch[]): Promise<boolean> {
    return eventually('the batches arrive', () => batches.every((batch) => this.hasAll(batch))).catch(
      () => false,
    );
  }

  /** Sends one more message, and waits until the handler has it. Any earlier message that it lacks then was skipped. */
  async readToEnd(master: Broker): Promise<void> {
    const last = { topic: this.#topic, name: 'last', count: 1 };
    await this.awaitQueue();
    await send(master, last);
    const hasArrived = await this.awaitAll(last);
    this.#findings.expect(hasArrived, `the last message of ${this.#topic} never reached the handler`);
  }

  /** `what` completes "N of M …", and names the messages and the fault that they had to outlive. */
  expectAll(batch: Batch, what: string): void {
    const handled = this.countOf(batch);
    this.#findings.figure(`${batch.name}:`, `${handled} of ${batch.count} handled`);
    this.#findings.expect(
      this.hasAll(batch),
      `never handled: ${batch.count - handled} of ${batch.count} ${what}`,
    );
  }

  /** Like `expectAll`, for more batches than would fit into the row's figures. */
  expectEach(batches: readonly Batch[], what: string): void {
    const sent = batches.reduce((sum, { count }) => sum + count, 0);
    const handled = batches.reduce((sum, batch) => sum + this.countOf(batch), 0);
    this.#findings.expect(handled === sent, `never handled: ${sent - handled} of ${sent} ${what}`);
  }

  expectOnce(batch: Batch, what: string): void {
    const deliveries = this.#agent.gotBy(this.#name).filter(({ of }) => of === batch.name).length;
    const repeated = deliveries - this.countOf(batch);
    this.#findings.expect(repeated === 0, `handled again: ${repeated} of ${batch.count} ${what}`);
  }

  expectNone(batch: Batch, what: string): void {
    const handled = this.countOf(batch);
    this.#findings.expect(handled === 0, `wrongly handled: ${handled} of ${batch.count} ${what}`);
  }
}
