/**
 * Stock clients with an ACL account. A producer and a push consumer run throughout
 * a page. A second consumer group runs only now and then, so it has a backlog whenever its set changes.
 */
import assert from 'node:assert/strict';
import { eventually } from '../../../support/eventually.ts';
import { progress } from '../../progress.ts';
import type { Agent, Got, Sent } from '../agent.ts';
import { CLUSTER } from './hosts.ts';

const TOPIC = 'orders';
const ACCOUNT = { name: 'shop', secret: 'the-secret-of-the-shop' };
const SEND_INTERVAL_MS = 50;
/** More than the topic has queues. */
const ENOUGH_SENDS = 20;

export const CLIENT_PROPERTIES = {
  'agent.account': `${ACCOUNT.name}:${ACCOUNT.secret}`,
  // A busy machine must not fail a send. The test prints the slowest one.
  'agent.sendTimeoutMs': 15_000,
  'rocketmq.client.rebalance.waitInterval': 5_000,
} as const;

/** One deployment of the applications. Its producer and its consumer have the deployment's name. */
type Deployment = { readonly name: string; readonly agent: Agent };
type Message = Sent & { readonly id: string };

const idOf = ({ of, n }: Pick<Got, 'of' | 'n'>): string => `${of} ${n}`;

async function changeCluster(
  admin: Agent,
  nameServers: string,
  command: string,
  ...words: string[]
): Promise<void> {
  const printed = await admin.mqadmin(command, '-n', nameServers, '-c', CLUSTER, ...words);
  assert.ok(printed.includes('success') && !printed.includes('SubCommandException'), printed);
}

export async function createTopic(admin: Agent, nameServers: string, sets: readonly string[]): Promise<void> {
  // A broker registers a moment after its start, and mqadmin changes only the masters that have.
  await eventually('all masters have registered', async () => {
    const printed = await admin.mqadmin('clusterList', '-n', nameServers);
    return sets.every((set) => new RegExp(`${set} +0 `).test(printed));
  });
  await changeCluster(admin, nameServers, 'updateTopic', '-t', TOPIC, '-r', '4', '-w', '4');
  await eventually('all sets have the topic', async () => {
    const printed = await admin.mqadmin('topicRoute', '-n', nameServers, '-t', TOPIC);
    return sets.every((set) => printed.includes(set));
  });
}

/** Only the brokers that have registered get the account. */
export async function createAccount(admin: Agent, nameServers: string): Promise<void> {
  const { name, secret } = ACCOUNT;
  await changeCluster(admin, nameServers, 'createUser', '-u', name, '-p', secret, '-t', 'Normal');
  const rights = ['-r', `Topic:${TOPIC},Group:*`, '-a', 'Pub,Sub,Get', '-d', 'Allow'];
  await changeCluster(admin, nameServers, 'createAcl', '-s', `User:${name}`, ...rights);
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

  /** Waits until the set has acknowledged further messages, and the running consumer has all messages so far. */
  async useSet(name: string, when: string): Promise<void> {
    const sinceMs = Date.now();
    const isNew = ({ set, atMs }: Sent): boolean => set === name && atMs > sinceMs;
    await eventually(
      `${name} takes messages ${when}`,
      () => this.sent().filter(isNew).length >= ENOUGH_SENDS,
    );
    await this.#awaitHandlers(this.#deployments, this.sent(), `the running consumer ${when}`);
    progress(`${when}: ${this.sent().length} sends, of which ${this.failures().length} failed`);
  }

  /** Runs the second group until it has all messages so far. */
  runBatch(when: string): Promise<void> {
    return this.keepBatchRunning(() =>
      this.#awaitHandlers(this.#batchRuns, this.sent(), `the second group ${when}`),
    );
  }

  async keepBatchRunning(work: () => Promise<void>): Promise<void> {
    const run = { name: `batch ${this.#batchRuns.length}`, agent: this.#current().agent };
    this.#batchRuns.push(run);
    await run.agent.join(run.name, { group: 'batch', topic: TOPIC, style: 'together', allocation: 'stock' });
    await work();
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
