/** What a producer makes of its input, on real servers. `producer.test.ts` is about failures on the way. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { basename } from 'node:path';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { Redis } from 'ioredis';
import { version } from 'uuid';
import { z } from 'zod';
import type { RouteAnswer, RouteGroup } from '../../src/contract/routes.ts';
import {
  COUNT_DUE_SCRIPT,
  DELAYED_LIMITS,
  delayedKey,
  delayedKeys,
  MOVE_DUE_SCRIPT,
} from '../../src/core/streams/delayed.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import {
  Producer,
  type ProducerOptions,
  type SendOutcome,
  type TopicSchemas,
} from '../../src/sdk/producer.ts';
import type { SdkEvent } from '../../src/sdk/sdk-event.ts';
import { decodeMessage } from '../../src/sdk/stream-message.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import {
  type FakeNode,
  json,
  producerOrders,
  refusal,
  routeAnswer,
  routeGroup,
  startFakeNode,
  writeTerms,
} from './fake-node.ts';

const STREAM = streamKey('default', 'orders', 0);
const USERS = {
  config: [
    'user w-1 on nopass ~* &* +@all -@admin',
    'user w-2 on >secret ~* +@all',
    'user w-3 on nopass ~other +@all',
  ],
};
const TRACEPARENT = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

const producers: Pick<Producer, 'close'>[] = [];
let master: RedisServer;
let client: Redis;
let node: FakeNode;
let events: SdkEvent[];

before(async () => {
  master = await startRedis(USERS);
  client = master.client();
});
after(() => master.stop());
beforeEach(async () => {
  events = [];
  node = await startFakeNode(() => refusal('unknownTopic'));
  node.ordersWith(() => json(producerOrders()));
  serve();
});
afterEach(async () => {
  await Promise.all(producers.splice(0).map((one) => one.close(0)));
  await node.stop();
  await client
    .pipeline()
    .config('SET', 'maxmemory', 0, 'maxmemory-policy', 'noeviction')
    .flushall()
    .config('RESETSTAT')
    .exec();
});

function serve(group: Partial<RouteGroup> = {}, route: Partial<RouteAnswer> = {}): void {
  const groups = [routeGroup('a', master.address, { writeQueues: 1, ...group })];
  node.answerWith(({ url }) => json(routeAnswer(1, groups, { topic: basename(url.pathname), ...route })));
}

function producer<Schemas extends TopicSchemas = Record<never, never>>(
  options: Partial<ProducerOptions<Schemas>> = {},
): Producer<Schemas> {
  const made = new Producer<Schemas>({
    nodes: [node.url],
    idc: 'idc-a',
    sendTimeoutMs: WAIT_LIMIT_MS,
    onEvent: (event) => events.push(event),
    ...options,
  });
  producers.push(made);
  return made;
}

/** What a compiler would not have let through. */
const untyped = (value: unknown): never => value as never;
const shown = (outcome: SendOutcome): string =>
  outcome.kind === 'refused' ? `${outcome.code} ${outcome.field ?? ''}`.trim() : outcome.kind;
const distinct = (outcomes: readonly SendOutcome[]): string => [...new Set(outcomes.map(shown))].join();
const sent = async (sender: Producer, message: unknown = { body: 'x' }, options?: unknown): Promise<string> =>
  shown(await sender.send('orders', untyped(message), untyped(options)));
const stored = async () =>
  (await client.xrangeBuffer(STREAM, '-', '+')).map(([, fields]) => decodeMessage(fields));
const figure = async (name: string): Promise<number> =>
  Number(new RegExp(`^${name}(\\d+)`, 'm').exec(await client.info('all'))?.[1]);
const times = <Value>(length: number, make: (nth: number) => Value): Value[] =>
  Array.from({ length }, (_, nth) => make(nth));
const run = (script: string) => client.eval(script, 3, ...delayedKeys('default'), '');
const isDue = (count: number) =>
  eventually('messages are due', async () => `${await run(COUNT_DUE_SCRIPT)}`.startsWith(`${count},`));

test('plain JavaScript values arrive as what they mean', async () => {
  const cases: readonly (readonly [given: object, arrives: object])[] = [
    [
      { key: 4711, id: 7n },
      { key: '4711', id: '7' },
    ],
    [{ key: 0, delayMs: -5 }, { key: '0' }],
    [
      { key: null, id: null, properties: null, trace: null, delayMs: null },
      { key: null, properties: {} },
    ],
    [
      { properties: { n: 3, b: false, none: undefined, at: new Date(0) } },
      { properties: { n: '3', b: 'false', at: '1970-01-01T00:00:00.000Z' } },
    ],
    [{ body: new Uint16Array([0x101, 0x202]).subarray(1) }, { body: Buffer.of(2, 2) }],
    [{ body: Uint8Array.of(255).buffer }, { body: Buffer.of(255) }],
    [
      { trace: { traceparent: TRACEPARENT, tracestate: 'a=b', cookie: 'c' } },
      { properties: { traceparent: TRACEPARENT, tracestate: 'a=b' } },
    ],
    [{ trace: { traceparent: `${TRACEPARENT}-00`, tracestate: 'a=b' } }, { properties: {} }],
  ];
  const sender = producer(
    untyped({ waitRoundMs: '100', routePollMs: null, sendTimeoutMs: Number.POSITIVE_INFINITY }),
  );
  for (const [given, arrives] of cases) {
    assert.equal(await sent(sender, { body: 'x', ...given }), 'acknowledged', inspect(given));
    const last = (await stored()).at(-1);
    assert.deepEqual(last, { ...last, ...arrives });
  }
  assert.match(inspect(events.at(-1)), /not a valid W3C trace context/);
});

test('bad input is refused with its field, and nothing is written', async () => {
  const sender = producer();
  const wrong = {
    body: [[{ a: 1 }, { a: 2 }], { a: 1 }, 5, null, undefined],
    key: [{}, Number.NaN, Symbol('k')],
    id: ['', []],
    properties: ['a=b', ['a'], new Map([['a', 'b']])],
    delayMs: ['5s', new Date(), Date.now(), Number.NaN],
    trace: [TRACEPARENT],
  };
  for (const [field, values] of Object.entries(wrong))
    for (const value of values)
      assert.equal(
        await sent(sender, { body: 'x', [field]: value }),
        `invalidRequest ${field}`,
        inspect(value),
      );
  for (const message of [null, 'hello', []])
    assert.equal(await sent(sender, message), 'invalidRequest message');
  for (const topic of [undefined, '', '..', 'a b', '\ud800'])
    assert.equal(shown(await sender.send<string>(untyped(topic), { body: 'x' })), 'invalidRequest topic');
  assert.equal(await sent(sender, { body: 'x', properties: { a: {} } }), 'invalidRequest properties.a');
  assert.equal(await sent(sender, { body: 'x' }, { delayMs: 5 }), 'invalidRequest delayMs');
  assert.equal(await sent(sender, { body: 'x' }, { signal: new AbortController() }), 'invalidRequest signal');
  assert.equal(distinct(await sender.sendBatch('orders', untyped(null))), 'invalidRequest messages');
  assert.equal(await client.dbsize(), 0);
});

test('a wrong option is named by every send', async () => {
  const wrong = {
    nodes: ['127.0.0.1:7400'],
    requestTimeoutMs: -1,
    sendTimeoutMs: '5s',
    highWaterMark: 0,
    idc: 1,
    schemas: z.string(),
    schema: z.string(),
    signal: 1,
    retryUnknown: 'false',
  };
  for (const [name, value] of Object.entries(wrong))
    assert.equal(await sent(producer({ [name]: value })), `invalidRequest ${name}`);
  for (const options of [undefined, {}, { nodes: node.url }])
    assert.throws(() => new Producer(untyped(options)), /`nodes` has to be a list/);
});

test('a topic for reading, a wrong password and missing rights are notPermitted', async () => {
  serve({}, { permission: 'read' });
  assert.equal(await sent(producer()), 'notPermitted');
  for (const user of [2, 3]) {
    serve({ write: writeTerms(user, 0) });
    const sender = producer({ sendTimeoutMs: 300, password: 'wrong' });
    await eventually('the server denies in time', async () => (await sent(sender)) === 'notPermitted');
  }
});

test('a producer that was idle since a stop of the writes sends again once the stop has ended', async () => {
  serve({}, { permission: 'read' });
  const sender = producer({ routePollMs: 3_600_000 });
  assert.equal(await sent(sender), 'notPermitted');
  serve();
  await sleep(SDK_LIMITS.readOnlyRouteMs + 50);
  assert.equal(await sent(sender), 'acknowledged');
});

test('a schema judges the JSON that consumers will get', async () => {
  const schemas = {
    orders: z.object({ cents: z.int(), at: z.date().optional(), more: z.unknown().optional() }),
    later: z.string().refine(async (text) => text === 'good'),
    throws: z.string().refine(() => assert.fail()),
    hangs: z.string().refine(() => new Promise(() => undefined)),
  };
  const sender = producer({ schemas });
  assert.equal(shown(await sender.send('orders', { body: { cents: 5 } })), 'acknowledged');
  assert.equal(shown(await sender.send('orders', { body: { cents: 0.5 } })), 'invalidMessage body.cents');
  assert.equal(
    shown(await sender.send('orders', { body: { cents: 5, at: new Date() } })),
    'invalidMessage body.at',
  );
  for (const more of [1n, new Set([1]), Number.NaN])
    assert.equal(shown(await sender.send('orders', { body: { cents: 5, more } })), 'invalidMessage body');
  assert.equal(shown(await sender.send('later', { body: 'good' })), 'acknowledged');
  assert.equal(
    distinct(await sender.sendBatch('later', [{ body: 'good' }, { body: 'bad' }])),
    'invalidMessage 1.body',
  );
  assert.equal(shown(await sender.send('throws', { body: '' })), 'invalidMessage body');
  assert.equal(shown(await producer({ schemas, sendTimeoutMs: 5 }).send('hangs', { body: '' })), 'timedOut');
  assert.deepEqual(
    (await stored()).map((message) => `${message?.body}`),
    ['{"cents":5}'],
  );
});

test('a batch has one WAIT over all queues, and ids that sort by time', async () => {
  serve({ writeQueues: 4 });
  const sender = producer();
  await sent(sender);
  const outcomes = await sender.sendBatch(
    'orders',
    times(600, (nth) => ({ body: 'x', key: `${nth}` })),
  );
  assert.equal(distinct(outcomes), 'acknowledged');
  assert.equal(await figure('cmdstat_wait:calls='), 2);
  assert.equal(await client.dbsize(), 4);
  const ids = outcomes.map(({ id }) => id);
  assert.deepEqual([...new Set(ids)].sort(), ids);
  assert.ok(ids.every((id) => version(id) === 7));
});

test('one bad message refuses its whole batch', async () => {
  const batch = async (...bodies: readonly string[]) =>
    distinct(
      await producer().sendBatch(
        'orders',
        bodies.map((body) => ({ body })),
      ),
    );
  assert.equal(await batch('x', 'x'.repeat(2e6), 'x'), 'bodyTooLarge 1.body');
  assert.equal(await batch(...times(5, () => 'x'.repeat(1e6))), 'bodyTooLarge messages');
  assert.equal(await batch(), '');
  assert.equal(await client.dbsize(), 0);
});

test('many topics share one connection', async () => {
  serve({ writeQueues: 4 });
  const sender = producer();
  for (let topic = 0; topic < 20; topic += 1) await sender.send(`topic-${topic}`, { body: 'x' });
  assert.equal(await client.dbsize(), 20);
  assert.equal(await figure('total_connections_received:'), 1);
});

test('callers that await ready stay within the high-water mark, however many they are', async () => {
  const sender = producer({ highWaterMark: 5 });
  const outcomes = times(100, async () => {
    await sender.ready();
    return sender.send('orders', { body: 'x' });
  });
  assert.equal(distinct(await Promise.all(outcomes)), 'acknowledged');
  assert.ok((await figure('cmdstat_wait:calls=')) >= 100 / 5);
});

test('an aborted send is refused if it has not left, and unknown if it has', async () => {
  serve({ write: writeTerms(1, 1) });
  const sender = producer();
  const stop = new AbortController();
  const { signal } = stop;
  const left = sent(sender, { body: 'left' }, { signal });
  await eventually('it is on the master', async () => (await client.xlen(STREAM)) === 1);
  node.answerWith(() => ({ kind: 'silence' }));
  const waiting = times(20, (nth) =>
    sender.send(nth === 0 ? 'without-route' : 'orders', { body: 'x' }, { signal }),
  );
  assert.equal(getEventListeners(signal, 'abort').length, 1);
  stop.abort();
  assert.equal(await left, 'unknown');
  assert.equal(distinct(await Promise.all(waiting)), 'aborted');
  assert.equal(await sent(sender, { body: 'x' }, { signal }), 'aborted');
  void sent(sender, { body: 'later' });
  await eventually('a later one is on the master', async () => (await client.xlen(STREAM)) > 1);
  assert.deepEqual(
    (await stored()).map((message) => `${message?.body}`),
    ['left', 'later'],
  );
});

test('a producer reports who it is, hears of clock skew, and leaves when it is disposed of', async () => {
  node.ordersWith(() => json(producerOrders({ wallMs: 1 })));
  const sender = producer({ application: 'shop' });
  await Promise.all([sent(sender), sent(sender, null)]);
  await eventually('the skew is told', () =>
    events.some((event) => event.type === 'problem' && event.code === 'clockSkew'),
  );
  await sender[Symbol.asyncDispose]();
  const { application, idc, topics, measures } = await eventually(
    'it leaves',
    () => node.reports.find(({ isLeaving }) => isLeaving) ?? null,
  );
  assert.deepEqual(
    [application, idc, topics, measures.succeeded, measures.failed],
    ['shop', 'idc-a', ['orders'], 1, 1],
  );
  assert.equal(await sent(sender), 'closed');
  assert.equal(await sent(producer({ signal: AbortSignal.abort() })), 'closed');
});

test('a delayed message reaches its queue unchanged once it is due, also on a full server', async () => {
  const message = { id: 'm', key: '3:ü', body: Buffer.of(0, 255, 49, 58), properties: { a: '' } };
  const outcomes = await producer().sendBatch('orders', [
    { ...message, delayMs: 1 },
    { ...message, delayMs: 3_600_000 },
  ]);
  assert.equal(distinct(outcomes), 'acknowledged');
  await isDue(1);
  assert.deepEqual(await stored(), []);
  await client.config('SET', 'maxmemory', 1);
  assert.deepEqual(await run(MOVE_DUE_SCRIPT), [1, 0, '']);
  await isDue(0);
  assert.equal(await client.zcard(delayedKey('default')), 1);
  assert.deepEqual(
    (await stored()).map((one) => ({ ...one, bornWallMs: 0 })),
    [{ ...message, bornWallMs: 0 }],
  );
});

test('moves are bounded and in order, and a queue that refuses loses nothing', async () => {
  const { messagesPerMove } = DELAYED_LIMITS;
  const sender = producer();
  await client.set(streamKey('default', 'broken', 0), 'no Stream');
  await sender.send('broken', { body: 'x', delayMs: 1 });
  const outcomes = await sender.sendBatch(
    'orders',
    times(messagesPerMove, () => ({ body: '', delayMs: 1 })),
  );
  await isDue(messagesPerMove + 1);
  assert.match(`${await run(MOVE_DUE_SCRIPT)}`, /^255,1,.*broken.*WRONGTYPE/);
  await run(MOVE_DUE_SCRIPT);
  assert.equal(await client.zcard(delayedKey('default')), 1);
  assert.deepEqual(
    (await stored()).map((one) => one?.id),
    outcomes.map(({ id }) => id),
  );
});

test('a delayed message needs its replicas, and a tier that delivers it', async () => {
  const delayed = { body: 'x', delayMs: 1 };
  node.ordersWith(() => refusal('unknownPath'));
  const outcomes = await producer().sendBatch('orders', [{ body: 'x' }, delayed]);
  assert.equal(distinct(outcomes), 'unknownPath');
  assert.match(JSON.stringify(outcomes), /Upgrade the nodes/);
  assert.equal(await client.dbsize(), 0);
  node.ordersWith(() => ({ kind: 'silence' }));
  assert.equal(await sent(producer()), 'acknowledged', 'other messages need no session');
  node.ordersWith(() => json(producerOrders()));
  serve({ write: writeTerms(1, 1) });
  const sender = producer({ sendTimeoutMs: 200 });
  await eventually(
    'it is written, and not acknowledged',
    async () => (await sent(sender, delayed)) === 'unknown',
  );
});

for (const [policy, bytes] of [
  ['noeviction', 2_000],
  ['allkeys-lru', 2_000],
  ['allkeys-random', 50_000],
] as const) {
  test(`eight producers stop short of maxmemory under ${policy}, and go on once there is room`, async () => {
    await client.config('SET', 'maxmemory', '16mb', 'maxmemory-policy', policy);
    const message = { body: 'x'.repeat(bytes) };
    const senders = times(8, () => producer());
    const outcomes = await Promise.all(
      senders.flatMap((sender) => times(2e6 / bytes, () => sender.send('orders', message))),
    );
    assert.deepEqual(new Set(outcomes.map(shown)), new Set(['acknowledged', 'brokerFull']));
    assert.equal(await figure('evicted_keys:'), 0);
    assert.ok((await client.xlen(STREAM)) >= outcomes.filter(({ kind }) => kind === 'acknowledged').length);
    assert.doesNotMatch(await client.info('errorstats'), /OOM/);
    assert.equal(await client.xgroup('CREATE', STREAM, 'billing', 0), 'OK', 'consumers have room');
    await client.xtrim(STREAM, 'MAXLEN', 0);
    for (const sender of senders) assert.equal(await sent(sender, message), 'acknowledged');
  });
}

test('a full group is passed over, but not by a key of an ordered topic', async (t) => {
  const other = await startRedis(USERS);
  t.after(() => other.stop());
  await client.config('SET', 'maxmemory', 1);
  serve(
    {},
    {
      order: true,
      groups: [routeGroup('a', master.address), routeGroup('b', other.address, { near: false })],
    },
  );
  const sender = producer();
  assert.equal(await sent(sender), 'acknowledged');
  const keyed = await sender.sendBatch(
    'orders',
    times(8, (nth) => ({ body: 'x', key: `${nth}` })),
  );
  assert.deepEqual(new Set(keyed.map(shown)), new Set(['acknowledged', 'brokerFull']));
  await other.client().config('SET', 'maxmemory', 1);
  assert.equal(await sent(sender, { body: 'x', delayMs: 1 }), 'brokerFull');
});
