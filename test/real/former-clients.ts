/**
 * Runs the producer, consumers and admin client of an earlier release's package against a tier whose nodes
 * are being upgraded.
 */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import type { Endpoint } from '../../src/contract/endpoints.ts';
import type { QueueChangeProgress } from '../../src/contract/queue-changes.ts';
import type { AdminClient } from '../../src/sdk/admin-client.ts';
import { Consumer } from '../../src/sdk/consumer.ts';
import type { Producer } from '../../src/sdk/producer.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, TOPIC } from '../support/ground.ts';
import type { FormerBuild } from './former-build.ts';
import { GROUP } from './upgraded-tier.ts';

/**
 * The exports of the earlier package, described with the types of the current build. `test/released` checks
 * that the current build still has every name that the release exported.
 */
type Package = {
  readonly Producer: typeof Producer;
  readonly Consumer: typeof Consumer;
  readonly AdminClient: typeof AdminClient;
  readonly ENDPOINTS: Readonly<Record<string, Endpoint>>;
};

const CONSUMER_GROUP = 'billing';
const CHANGING = { topic: 'refunds', consumerGroup: 'audit', keys: [...'abcdefgh'], messagesPerKey: 3 };
const ANSWER_TIMEOUT_MS = 15_000;

export class FormerClients {
  readonly admin: AdminClient;
  readonly #package: Package;
  readonly #ground: Ground;
  readonly #consumers: Consumer[] = [];
  /** The ids of the messages that each member of the consumer group has handled. */
  readonly #handled = new Map<string, Set<string>>();

  private constructor(loaded: Package, ground: Ground) {
    this.#package = loaded;
    this.#ground = ground;
    const { urls: nodes, token } = ground.tier;
    this.admin = new loaded.AdminClient({ nodes, token, timeoutMs: ANSWER_TIMEOUT_MS });
  }

  static async load({ packageFile }: FormerBuild, ground: Ground): Promise<FormerClients> {
    const entries = (['sdk', 'admin', 'contract'] as const).map(
      (one) => pathToFileURL(packageFile(one)).href,
    );
    return new FormerClients(
      Object.assign({}, ...(await Promise.all(entries.map((one) => import(one))))),
      ground,
    );
  }

  get Producer(): typeof Producer {
    return this.#package.Producer;
  }

  #access(idc: string) {
    return { nodes: this.#ground.tier.urls, idc, onEvent: () => undefined };
  }

  async #declareGroup(name: string, topic: string): Promise<void> {
    const added = await this.admin.call('consumerGroupAdd', { body: { name, topics: [topic] } });
    assert.ok(added.ok, JSON.stringify(added));
  }

  #start(consumer: Consumer): void {
    this.#consumers.push(consumer);
    assert.ok(consumer.start().ok);
  }

  /**
   * Starts one consumer with the released SDK and one with the current SDK. They are in the same IDC, so that
   * both get queues wherever the master is.
   */
  async joinConsumerGroup(): Promise<void> {
    await this.#declareGroup(CONSUMER_GROUP, TOPIC);
    for (const [member, Class] of Object.entries({ released: this.#package.Consumer, current: Consumer })) {
      const ids = new Set<string>();
      this.#handled.set(member, ids);
      const reading = { topic: TOPIC, consumerGroup: CONSUMER_GROUP, member };
      this.#start(new Class({ ...this.#access('idc-a'), ...reading, handler: ({ id }) => void ids.add(id) }));
    }
  }

  async assertHandled(acknowledged: readonly string[]): Promise<void> {
    const members = [...this.#handled.values()];
    await eventually('every acknowledged message is handled', () =>
      acknowledged.every((id) => members.some((ids) => ids.has(id))),
    );
    // Check that both consumers still have queues, now that all nodes are upgraded.
    const producer = new this.#package.Producer(this.#access('idc-a'));
    const before = members.map(({ size }) => size);
    await eventually('each member handles a further message', async () => {
      await producer.send(TOPIC, { body: 'later' });
      return members.every(({ size }, at) => size > (before[at] ?? 0));
    }).finally(() => producer.close());
  }

  async #progress(): Promise<QueueChangeProgress> {
    const answer = await this.admin.call('queueChangeGet', { parameters: { topic: CHANGING.topic } });
    assert.ok(answer.ok, JSON.stringify(answer));
    return answer.value;
  }

  async #sendNumbered(from: number): Promise<void> {
    const producer = new this.#package.Producer(this.#access('idc-a'));
    try {
      for (let number = from; number < from + CHANGING.messagesPerKey; number += 1)
        for (const key of CHANGING.keys)
          assert.equal(
            (await producer.send(CHANGING.topic, { key, body: String(number) })).kind,
            'acknowledged',
          );
    } finally {
      await producer.close();
    }
  }

  /**
   * Begins to reduce the queues of an ordered topic. The change stays unfinished, because the consumer group
   * has no member that would drain the old queues.
   */
  async beginQueueChange(): Promise<void> {
    const { topic, consumerGroup } = CHANGING;
    const queuesOf = (count: number) => [{ group: GROUP, readQueues: count, writeQueues: count }];
    assert.ok(
      (await this.admin.call('topicAdd', { body: { name: topic, order: true, queues: queuesOf(4) } })).ok,
    );
    await this.#declareGroup(consumerGroup, topic);
    await this.#sendNumbered(0);
    const begun = await this.admin.call('queueChangeBegin', {
      parameters: { topic },
      body: { queues: queuesOf(2) },
    });
    assert.ok(begun.ok, JSON.stringify(begun));
    await eventually(
      'producers write to the new queues',
      async () => (await this.#progress()).change?.phase === 'draining',
    );
  }

  async endQueueChange(): Promise<void> {
    const { topic, consumerGroup, keys, messagesPerKey } = CHANGING;
    assert.equal((await this.#progress()).change?.phase, 'draining');
    await this.#sendNumbered(messagesPerKey);
    // A message may be delivered more than once. A Set ignores the repeats, and keeps the order of the first
    // deliveries.
    const numbers = new Map(keys.map((key) => [key, new Set<number>()]));
    this.#start(
      new this.#package.Consumer({
        ...this.#access('idc-a'),
        topic,
        consumerGroup,
        handler: ({ key, body }) => void numbers.get(key ?? '')?.add(Number(Buffer.from(body).toString())),
      }),
    );
    await eventually('the change has ended', async () => (await this.#progress()).change === null);
    const inOrder = Array.from({ length: 2 * messagesPerKey }, (_, number) => number);
    await eventually('all messages are handled', () =>
      [...numbers.values()].every(({ size }) => size === inOrder.length),
    );
    for (const [key, seen] of numbers) assert.deepEqual([...seen], inOrder, key);
  }

  /** Calls each reading endpoint whose parameters this tier can supply, and parses the answer with the release's schema. */
  async assertAnswersParse(): Promise<void> {
    const parameters: Readonly<Record<string, string>> = {
      group: GROUP,
      topic: TOPIC,
      consumerGroup: CONSUMER_GROUP,
    };
    const call = this.admin.call.bind(this.admin) as (
      name: string,
      request: object,
    ) => ReturnType<AdminClient['call']>;
    const called = Object.entries(this.#package.ENDPOINTS).filter(
      ([, { method, answerKind, path, query }]) =>
        method === 'GET' &&
        answerKind === 'json' &&
        query.safeParse({}).success &&
        [...path.matchAll(/:(\w+)/g)].every(([, name = '']) => name in parameters) &&
        !/^\/v1\/rocketmq-topics\/|\/(release|tail)$/.test(path),
    );
    assert.ok(called.length > 30, `${called.length} endpoints`);
    for (const [name, { answer }] of called)
      await eventually(`${name} is answered`, async () => {
        const answered = await call(name, {
          parameters,
          query: name === 'whatIf' ? { target: 'idc-a' } : {},
        });
        assert.ok(answered.ok, JSON.stringify(answered));
        answer.parse(answered.value);
        return true;
      });
  }

  async close(): Promise<void> {
    await Promise.all(this.#consumers.map((one) => one.close()));
  }
}
