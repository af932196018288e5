/** The SDK's rows of docs/reference/broker-kinds.md: each is tried on every kind of broker, by the SDK and by the gateway. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Consumer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import { COLD_BROKER } from '../conditions.ts';
import type { Access, Got, Letter } from './access.ts';
import { type Ground, type Kind, PLACES } from './ground.ts';
import { checkOrderOfKey, failuresOf } from './key-order.ts';

const PATIENCE_MS = 120_000;
const DELAY_MS = 4_000;
const RATE = 20;

/** An application with two topics, each with a consumer group of its name. */
export class Stage {
  readonly ground: Ground;
  readonly kind: Kind;
  readonly access: Access;
  readonly plain: string;
  readonly ordered: string;
  readonly got: (Got & { readonly atMs: number })[] = [];
  #stops: (() => Promise<unknown>)[] = [];

  constructor(ground: Ground, kind: Kind, access: Access) {
    this.ground = ground;
    this.kind = kind;
    this.access = access;
    this.plain = `${kind}-${access.name}`;
    this.ordered = `${this.plain}-ordered`;
  }

  async declare(limits: { readonly topic?: object; readonly group?: object } = {}): Promise<void> {
    const { plain, ordered } = this;
    const queues = { [PLACES[this.kind]]: 2 };
    const retry = { maxAttempts: 3, firstRetry: '100ms' };
    await this.ground.apply(plain, {
      bounds: { backlog: 5 },
      topics: { [plain]: { queues, limits: limits.topic }, [ordered]: { queues, order: true } },
      consumerGroups: {
        [plain]: { topics: [plain], retry, limits: limits.group },
        [ordered]: { topics: [ordered], retry },
      },
    });
  }

  /** The handler fails a message whose id ends with `fails-N` in its first N attempts. */
  start(): void {
    this.#stops = [this.plain, this.ordered].map((topic) =>
      this.access.consume(topic, (got) => {
        this.got.push({ ...got, atMs: performance.now() });
        if (got.attempt <= failuresOf(got.id)) throw new Error('the handler fails on purpose');
      }),
    );
  }

  async stop(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map((stop) => stop()));
  }

  async send(topic: string, letters: readonly Letter[]): Promise<void> {
    assert.equal([...new Set(await this.access.send(topic, letters))].join(), 'acknowledged');
  }

  of(prefix: string) {
    return this.got.filter(({ id }) => id.startsWith(prefix));
  }

  async await(prefix: string, count: number) {
    await eventually(
      `${count} messages ${prefix} come`,
      () => this.of(prefix).length >= count || assert.fail(`${this.of(prefix).length} have come`),
      PATIENCE_MS,
    );
    return this.of(prefix);
  }

  /** A topic behind proxies is also listed in the cluster of its broker set. */
  async flows() {
    return taken(
      await this.ground.redis.admin.call('flowList', { query: { topic: this.plain } }),
      'the flows',
    ).flows;
  }

  async flow() {
    return (await this.flows()).find(
      ({ cluster, consumerGroup }) => cluster === 'default' && consumerGroup === this.plain,
    );
  }
}

const numbered = (prefix: string, count: number): Letter[] =>
  Array.from({ length: count }, (_, nth) => ({ id: `${prefix}${nth}`, body: Buffer.from('x') }));

async function isIntact(stage: Stage): Promise<void> {
  await repeatOn([COLD_BROKER], () => stage.send(stage.plain, numbered('first-', 1)));
  const properties = {
    tenant: 'acme',
    TAGS: 'a system name',
    empty: '',
    'odd name': 'line\nbreak \u0001 €',
    pollux: 'mine',
    'pollux-id': 'mine',
  };
  const letters = [
    { id: 'intact-bytes', key: 'customer 7 €', body: Buffer.from([0, 255, 128]), properties },
    { id: 'intact-empty', body: Buffer.alloc(0) },
    { id: 'intact-large', body: Buffer.alloc(1_000_000, 'y') },
  ];
  await stage.send(stage.plain, letters);
  for (const letter of letters)
    for (const got of await stage.await(letter.id, 1))
      assert.deepEqual(
        { id: got.id, key: got.key, properties: got.properties, isSame: got.body.equals(letter.body) },
        { id: letter.id, key: letter.key ?? null, properties: letter.properties ?? {}, isSame: true },
      );
}

async function keepsOrder({ access, ordered, got }: Stage): Promise<void> {
  await Promise.all(['a', 'b', 'c'].map((key) => checkOrderOfKey(access, ordered, key, got)));
}

async function makesDeadLetters(stage: Stage): Promise<void> {
  await stage.send(stage.plain, [{ id: 'dead-fails-9', body: Buffer.from('x') }]);
  await stage.await('dead-', 3);
  await eventually(
    'the flow has one dead letter',
    async () => (await stage.flow())?.deadLetters === 1,
    PATIENCE_MS,
  );
  assert.deepEqual(
    stage.of('dead-').map(({ attempt }) => attempt),
    [1, 2, 3],
  );
}

const delays =
  (isOrdered: boolean, given: readonly Kind[]) =>
  async (stage: Stage): Promise<void> => {
    const id = `delayed-${isOrdered}`;
    const sentMs = performance.now();
    const outcomes = await stage.access.send(isOrdered ? stage.ordered : stage.plain, [
      { id, key: 'k', body: Buffer.from('x'), delayMs: DELAY_MS },
    ]);
    assert.deepEqual(outcomes, [given.includes(stage.kind) ? 'acknowledged' : 'invalidMessage']);
    // RocketMQ's timer has steps of a second.
    if (given.includes(stage.kind))
      assert.ok(((await stage.await(id, 1))[0]?.atMs ?? 0) - sentMs > DELAY_MS - 1_100, 'it came too early');
  };

async function pauses(stage: Stage): Promise<void> {
  await stage.ground.pollux(`consumer-group pause ${stage.plain} --reason release --wait`);
  await stage.send(stage.plain, numbered('paused-', 3));
  await eventually('the flow is paused', async () => (await stage.flow())?.cause === 'paused', PATIENCE_MS);
  await sleep(3_000);
  assert.deepEqual([...new Set((await stage.flows()).map(({ cause }) => cause))], ['paused']);
  assert.equal(stage.of('paused-').length, 0);
  await stage.ground.pollux(`consumer-group resume ${stage.plain}`);
  await stage.await('paused-', 3);
}

async function keepsLimits(stage: Stage): Promise<void> {
  await stage.declare({ topic: { perSecond: 2 * RATE }, group: { perSecond: RATE } });
  // Clients learn of a share with their next report.
  await sleep(4_000);
  const fromMs = performance.now();
  for (const nth of [1, 2, 3, 4, 5]) await stage.send(stage.plain, numbered(`limited-${nth}-`, RATE));
  assert.ok(performance.now() - fromMs > 1_500, 'the producer was not held back');
  const got = await stage.await('limited-', 5 * RATE);
  assert.ok((got.at(-1)?.atMs ?? 0) - (got[0]?.atMs ?? 0) > 4_000, 'the consumer was not held back');
  await stage.declare();
}

async function namesBacklog(stage: Stage): Promise<void> {
  await stage.stop();
  // The gateway gives its queues up only after a while.
  await eventually('nobody reads', async () => (await stage.flow())?.cause === 'noReader', PATIENCE_MS).catch(
    () => undefined,
  );
  await stage.send(stage.plain, numbered('left-', 10));
  const isAlerted = async (): Promise<boolean> =>
    taken(await stage.ground.redis.admin.call('alertList', { query: {} }), 'the alerts').alerts.some(
      ({ name, message }) => name === 'backlogTooLarge' && message.includes(`${stage.plain} `),
    );
  await eventually('the backlog is an alert', isAlerted, PATIENCE_MS).catch(async () =>
    assert.fail(`no alert; the flow is ${JSON.stringify(await stage.flow())}`),
  );
  const { kind, cause, backlog = 0, oldestAgeMs } = (await stage.flow()) ?? {};
  assert.deepEqual(
    { kind, cause, backlog: backlog >= 10, hasAge: oldestAgeMs != null },
    { kind: stage.kind, cause: 'noReader', backlog: true, hasAge: true },
  );
}

/** The gateway has no such option. */
async function startsLate({ ground, kind, plain, access }: Stage): Promise<void> {
  if (access.name === 'gateway') return;
  const consumerGroup = `${plain}-late`;
  const events: string[] = [];
  await ground.pollux(`consumer-group add ${consumerGroup} --topic ${plain}`);
  const consumer = new Consumer({
    nodes: ground.redis.tier.urls,
    idc: 'idc-a',
    topic: plain,
    consumerGroup,
    startFrom: 'latest',
    handler: () => void events.push('handled'),
    onEvent: (event) => void events.push(event.type === 'problem' ? event.code : event.type),
  });
  consumer.start();
  await eventually('the option is honoured or refused', () =>
    events.includes(kind === 'streams' ? 'groupCreated' : 'invalidRequest'),
  ).finally(() => consumer.close());
  assert.ok(!events.includes('handled'));
}

export const ROWS: readonly (readonly [what: string, check: (stage: Stage) => Promise<void>])[] = [
  ['id, key, properties and body', isIntact],
  ['order of keys, also behind a failing message', keepsOrder],
  ['attempts and dead letters', makesDeadLetters],
  ['a delay', delays(false, ['streams', 'rocketmq'])],
  ['a delay with a key on an ordered topic', delays(true, ['streams'])],
  ['pause and resume', pauses],
  ['limits of a topic and of a group', keepsLimits],
  ['startFrom, in the SDK', startsLate],
  ['backlog with its cause, and its alert', namesBacklog],
];
