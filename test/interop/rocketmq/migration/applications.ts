/**
 * Stock clients with an ACL account and RocketMQ's default poll for routes. A producer and a push consumer run throughout
 * the migration. A second consumer group runs only now and then, so it has a backlog whenever its set changes.
 */
import assert from 'node:assert/strict';
import { eventually } from '../../../support/eventually.ts';
import { progress } from '../../progress.ts';
import type { Agent, Got, Sent } from '../agent.ts';
import { CLUSTER, MOVED_SET, STOCK } from './stock-cluster.ts';

const TOPIC = 'orders';
const ACCOUNT = { name: 'shop', secret: 'the-secret-of-the-shop' };
const SEND_INTERVAL_MS = 50;
/** More than the topic has queues. */
const ENOUGH_SENDS = 20;

export const CLIENT_PROPERTIES = {
  'agent.account': `${ACCOUNT.name}:${ACCOUNT.secret}`,
  'agent.pollMs': 30_000,
  // A busy machine must not fail a send. The test prints the slowest one.
  'agent.sendTimeoutMs': 15_000,
  'rocketmq.client.rebalance.waitInterval': 5_000,
} as const;

/** One deployment of the applications. Its producer and its consumer have the deployment's name. */
type Deployment = { readonly name: string; readonly agent: Agent };
type Message = Sent & { readonly id: string };

const idOf = ({ of, n }: Pick<Got, 'of' | 'n'>): string => `${of} ${n}`;

export async function createTopicAndAccount(admin: Agent): Promise<void> {
  const { name, secret } = ACCOUNT;
  // A broker registers a moment after its start, and mqadmin changes only the masters that have.
  await eventually('both masters have registered', async () => {
    const printed = await admin.mqadmin('clusterList', '-n', STOCK);
    return /broker-a +0 /.test(printed) && /broker-b +0 /.test(printed);
  });
  for (const [command = '', ...words] of [
    ['updateTopic', '-t', TOPIC, '-r', '4', '-w', '4'],
    ['createUser', '-u', name, '-p', secret, '-t', 'Normal'],
    ['createAcl', '-s', `User:${name}`, '-r', `Topic:${TOPIC},Group:*`, '-a', 'Pub,Sub,Get', '-d', 'Allow'],
  ]) {
    const printed = await admin.mqadmin(command, '-n', STOCK, '-c', CLUSTER, ...words);
    assert.ok(printed.includes('success') && !printed.includes('SubCommandException'), printed);
  }
  await eventually('both sets have the topic', async () =>
    /broker-a.*broker-b|broker-b.*broker-a/.test(JSON.stringify(await admin.ask('route', STOCK, TOPIC))),
  );
}

export class Applications {
  readonly #deployments: Deployment[] = [];
  readonly #batchRuns: Deployment[] = [];

  /** A rolling restart with the name servers of this agent: the new clients start before the former ones end. */
  async deploy(name: string, agent: Agent): Promise<void> {
    const former = this.#deployments.at(-1);
    this.#deployments.push({ name, agent });
    await agent.join(name, { group: 'live', topic: TOPIC, style: 'together', allocation: 'stock' });
    await agent.ask('produce', name, TOPIC, SEND_INTERVAL_MS);
    await former?.agent.ask('halt', former.name);
    await former?.agent.ask('close', former.name);
  }

  /** Waits until the set that moves has acknowledged further messages, and the running consumer has all messages so far. */
  async useMovedSet(when: string): Promise<void> {
    const sinceMs = Date.now();
    const isNew = ({ set, atMs }: Sent): boolean => set === MOVED_SET && atMs > sinceMs;
    await eventually(
      `${MOVED_SET} takes messages ${when}`,
      () => this.sent().filter(isNew).length >= ENOUGH_SENDS,
    );
    await this.#awaitHandlers(this.#deployments, this.sent(), `the running consumer ${when}`);
    progress(`${when}: ${this.sent().length} sends, of which ${this.failures().length} failed`);
  }

  /** Runs the second group until it has all messages so far. */
  async runBatch(when: string): Promise<void> {
    const run = { name: `batch ${when}`, agent: this.#current().agent };
    this.#batchRuns.push(run);
    await run.agent.join(run.name, { group: 'batch', topic: TOPIC, style: 'together', allocation: 'stock' });
    await this.#awaitHandlers(this.#batchRuns, this.sent(), `the second group ${when}`);
    await run.agent.ask('close', run.name);
  }

  /** Reads the topic from its beginning at the present masters. */
  async assertAllStored(when: string): Promise<void> {
    const sent = this.sent();
    const stored = await this.#current().agent.read(TOPIC);
    const ids = new Set([...stored].flatMap(([of, numbers]) => [...numbers].map((n) => idOf({ of, n }))));
    const missing = sent.filter(({ id, status }) => status === 'SEND_OK' && !ids.has(id));
    assert.deepEqual(missing, [], `the masters lack messages ${when}`);
  }

  async stopProducer(): Promise<void> {
    const { name, agent } = this.#current();
    await agent.ask('halt', name);
    await this.#awaitHandlers(this.#deployments, this.sent(), 'the running consumer in the end');
  }

  sent(): readonly Message[] {
    return this.#deployments.flatMap(({ name, agent }) =>
      agent.sentBy(name).map((sent) => ({ ...sent, id: idOf({ of: name, n: sent.n }) })),
    );
  }

  failures(): readonly Message[] {
    return this.sent().filter(({ status }) => status !== 'SEND_OK');
  }

  /** The ids of the messages that each group's handlers got, with repetitions. */
  deliveries(): { readonly live: readonly string[]; readonly batch: readonly string[] } {
    return { live: deliveriesTo(this.#deployments), batch: deliveriesTo(this.#batchRuns) };
  }

  #current(): Deployment {
    return this.#deployments.at(-1) ?? assert.fail('nothing is deployed');
  }

  async #awaitHandlers(
    consumers: readonly Deployment[],
    sent: readonly Message[],
    who: string,
  ): Promise<void> {
    await eventually(`${who} has every acknowledged message`, () => {
      const got = new Set(deliveriesTo(consumers));
      const missing = sent.filter(({ id, status }) => status === 'SEND_OK' && !got.has(id));
      assert.equal(
        missing.length,
        0,
        `${missing.length} are missing, the first is ${JSON.stringify(missing[0])}`,
      );
      return true;
    });
  }
}

const deliveriesTo = (consumers: readonly Deployment[]): string[] =>
  consumers.flatMap(({ name, agent }) => agent.gotBy(name).map(idOf));
