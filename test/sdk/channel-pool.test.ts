/** How a producer spreads its writes over connections. A proxy holds writes back, and a mocked clock makes the distance. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import { Producer, type SendOutcome } from '../../src/sdk/producer.ts';
import type { SdkEvent } from '../../src/sdk/sdk-event.ts';
import type { OutgoingMessage } from '../../src/sdk/stream-message.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { json, routeAnswer, routeGroup, startFakeNode, writeTerms } from './fake-node.ts';
import { type ProxyVerdict, startRedisProxy } from './redis-proxy.ts';
import { entriesOn } from './stream-entries.ts';

const { near, most, roundsToMeasure, gatheredMessages, idleMs } = SDK_LIMITS.writeConnections;
const FAR_MS = 100;
/** The proxy holds back a write with this body. Its size gives the write more time than a test takes. */
const HELD = 'x'.repeat(1_000_000);
/** `eventually` reads the mocked clock, so it would never give up. */
const BOUNDED = { timeout: WAIT_LIMIT_MS };

/** A producer that has measured a round trip of `roundTripMs` on its first connection. It waits for `slave`, if given. */
async function stageWith(t: TestContext, roundTripMs: number, writeQueues = 2, slave?: RedisServer) {
  const master = await startRedis({
    config: ['user w-1 on nopass ~* &* +@all -@admin', 'repl-diskless-sync-delay 0'],
  });
  if (slave !== undefined) {
    await slave.client().replicaof('127.0.0.1', master.port);
    const client = master.client();
    await client.set('attached', 'yes');
    await client.wait(1, 0);
  }
  const spare = await startRedis({ config: ['user w-1 on nopass ~* &* +@all -@admin'] });
  const proxy = await startRedisProxy(master.port);
  const groups = [
    routeGroup('a', proxy.address, { writeQueues, write: writeTerms(1, slave === undefined ? 0 : 1) }),
    routeGroup('b', spare.address, { near: false, idc: 'idc-b' }),
  ];
  const node = await startFakeNode(({ url }) =>
    json(routeAnswer(1, groups, { topic: url.pathname.split('/').at(-1) ?? '' })),
  );
  const state = { nowMs: Math.ceil(performance.now()), roundTripMs, held: 0, connectionsAllowed: most + 1 };
  t.mock.method(performance, 'now', () => state.nowMs);
  t.mock.timers.enable({ apis: ['setInterval'] });
  proxy.onCommand((command, connection): ProxyVerdict => {
    if (connection >= state.connectionsAllowed) return 'cut';
    if (command[0] === 'WAIT') state.nowMs += state.roundTripMs;
    if (!command.includes(HELD)) return 'pass';
    state.held += 1;
    return 'hold';
  });
  const events: SdkEvent['type'][] = [];
  const producer = new Producer({
    nodes: [node.url],
    idc: 'idc-a',
    sendTimeoutMs: WAIT_LIMIT_MS,
    onEvent: ({ type }) => events.push(type),
  });
  t.after(async () => {
    await producer.close(0);
    await Promise.all([node.stop(), proxy.stop(), master.stop(), spare.stop()]);
  });
  for (let round = 0; round < roundsToMeasure; round += 1) await producer.send('orders', { body: 'first' });
  const count = (type: SdkEvent['type']): number => events.filter((event) => event === type).length;
  const sends: Promise<SendOutcome>[] = [];
  const send = (message: OutgoingMessage, topic = 'orders') => void sends.push(producer.send(topic, message));
  return {
    producer,
    master,
    proxy,
    state,
    count,
    send,
    /** Keeps `connections` connections busy. A write that finds all of them busy opens the next. */
    occupy: async (connections: number): Promise<void> => {
      while (state.held < connections) {
        if (count('connected') === state.held) send({ body: 'opener' });
        await eventually('a connection is free', () => count('connected') > state.held);
        const { held } = state;
        send({ body: HELD });
        await eventually('the write is held', () => state.held > held);
      }
    },
    finish: (): Promise<SendOutcome[]> => {
      proxy.release();
      return Promise.all(sends);
    },
    bodies: async (): Promise<string[]> =>
      (await entriesOn(master)).map(({ body }) => (body === HELD ? 'held' : body)),
  };
}

const kindsOf = (outcomes: readonly SendOutcome[]): string =>
  [...new Set(outcomes.map(({ kind }) => kind))].join();

for (const [distance, roundTripMs, connections] of [
  ['nearby', 2, near],
  ['far', FAR_MS, most],
] as const)
  test(
    `a ${distance} producer has up to ${connections} batches in flight, and keeps ${near} connections`,
    BOUNDED,
    async (t) => {
      const { proxy, state, count, send, occupy, finish } = await stageWith(t, roundTripMs);
      assert.equal(proxy.connections.length, 1, 'one caller needs one connection');
      await occupy(connections);
      send({ body: 'beyond the limit' });
      assert.equal(kindsOf(await finish()), 'acknowledged');
      assert.equal(proxy.connections.length, connections);
      t.mock.timers.tick(idleMs);
      assert.equal(count('disconnected'), 0, 'the connections were used a moment ago');
      state.nowMs += idleMs;
      t.mock.timers.tick(idleMs);
      assert.equal(count('disconnected'), connections - near);
    },
  );

for (const [distance, roundTripMs, batches] of [
  ['nearby', 1, 2],
  ['far', FAR_MS, 1],
] as const)
  test(
    `a ${distance} producer sends the writes of one turn on ${batches} of two connections`,
    BOUNDED,
    async (t) => {
      const { proxy, send, occupy, finish } = await stageWith(t, roundTripMs);
      await occupy(2);
      await finish();
      // A single send ends the merge that the held writes may have begun.
      send({ body: 'alone' });
      await finish();
      for (const commands of proxy.connections) commands.length = 0;
      for (let nth = 0; nth < 2 * gatheredMessages; nth += 1) send({ body: 'one of many' });
      await finish();
      assert.equal(proxy.connections.filter((commands) => commands.includes('XADD')).length, batches);
    },
  );

test(
  'after a slow round, writes join the batch in flight although a connection is free',
  BOUNDED,
  async (t) => {
    const { producer, proxy, state, count, send, occupy, finish } = await stageWith(t, FAR_MS);
    await occupy(1);
    send({ body: 'opener' });
    await eventually('a connection is free', () => count('connected') === 2);
    await producer.send('orders', { body: 'quick' });
    state.roundTripMs = 2 * FAR_MS;
    await producer.send('orders', { body: 'slow' });
    send({ body: 'merged' });
    assert.equal(kindsOf(await finish()), 'acknowledged');
    assert.equal(proxy.connections[1]?.filter((command) => command === 'XADD').length, 2);
  },
);

test(
  'the next sends of the callers that a round has answered join the writes that waited for it',
  BOUNDED,
  async (t) => {
    const { producer, proxy, state } = await stageWith(t, FAR_MS);
    const send = (body: string) => producer.send('orders', { body, key: 'k' });
    const caller = send(HELD).then(() => send('next'));
    await eventually('the write is held', () => state.held === 1);
    const waiting = send('waiting');
    proxy.release();
    await Promise.all([caller, waiting]);
    const commands = proxy.connections[0]?.filter((command) => command !== 'INFO');
    assert.deepEqual(commands?.slice(-3), ['XADD', 'XADD', 'WAIT']);
  },
);

for (const [subject, writeQueues, key] of [
  ['a key', 2, { key: 'k' }],
  ['a single queue', 1, {}],
] as const)
  test(
    `a write of ${subject} does not overtake an earlier one, even if that was aborted`,
    BOUNDED,
    async (t) => {
      const { producer, state, count, send, finish, bodies } = await stageWith(t, FAR_MS, writeQueues);
      const stop = new AbortController();
      const aborted = producer.send('orders', { body: HELD, ...key }, { signal: stop.signal });
      await eventually('the write is held', () => state.held === 1);
      send({ body: 'opener' }, 'parcels');
      await eventually('a connection is free', () => count('connected') === 2);
      stop.abort();
      assert.equal((await aborted).kind, 'unknown');
      send({ body: 'second', ...key });
      assert.equal((await producer.send('bills', { body: 'free' })).kind, 'acknowledged');
      const batch = producer.sendBatch('orders', [
        { body: 'beside', key: 'third' },
        { body: 'third', ...key },
      ]);
      assert.equal(kindsOf([...(await finish()), ...(await batch)]), 'acknowledged');
      const ordered = ['held', 'second', 'third'];
      assert.deepEqual(
        (await bodies()).filter((body) => ordered.includes(body)),
        ordered,
      );
    },
  );

test(
  'a master that refuses another connection fails no send, and is neither avoided nor asked again at once',
  BOUNDED,
  async (t) => {
    const { proxy, state, count, send, occupy, finish } = await stageWith(t, FAR_MS);
    state.connectionsAllowed = 1;
    await occupy(1);
    send({ body: 'opener' });
    await eventually('the connection is refused', () => count('disconnected') === 1);
    send({ body: 'later' });
    for (const outcome of await finish()) assert.equal(outcome.kind === 'acknowledged' && outcome.group, 'a');
    assert.equal(count('sendRetried'), 0);
    assert.equal(proxy.connections.length, 2);
  },
);

test(
  'a batch in flight counts against `maxmemory`, also after a reading on another connection',
  BOUNDED,
  async (t) => {
    const { producer, master, state, count, send, occupy, finish } = await stageWith(t, FAR_MS);
    // The master has room for one large write at a time, with its copies.
    await master.client().config('SET', 'maxmemory', '8mb');
    state.nowMs += SDK_LIMITS.memory.readingMs;
    await producer.send('orders', { body: 'finds the limit' });
    await occupy(1);
    send({ body: 'opener' });
    await eventually('a connection is free', () => count('connected') === 2);
    const groupOfLargeWrite = async (): Promise<string> => {
      const outcome = await producer.send('orders', { body: 'y'.repeat(HELD.length) });
      return outcome.kind === 'acknowledged' ? outcome.group : outcome.kind;
    };
    assert.equal(await groupOfLargeWrite(), 'b');
    assert.equal(kindsOf(await finish()), 'acknowledged');
  },
);

test('no connection acknowledges its batch before the slave holds it', BOUNDED, async (t) => {
  const slave = await startRedis();
  t.after(() => slave.stop());
  const { producer, proxy, count } = await stageWith(t, FAR_MS, 2, slave);
  // A paused slave does not apply its master's stream, and so confirms none of it.
  const slaveClient = slave.client();
  await slaveClient.call('CLIENT', 'PAUSE', WAIT_LIMIT_MS, 'WRITE');
  for (const commands of proxy.connections) commands.length = 0;
  const outcomes: SendOutcome[] = [];
  const send = (body: string) => producer.send('orders', { body }).then((outcome) => outcomes.push(outcome));
  const waitsOn = (connection: number): number =>
    proxy.connections[connection]?.filter((command) => command === 'WAIT').length ?? 0;
  const sends = [send('on the first connection')];
  await eventually('the first batch waits', () => waitsOn(0) > 0);
  sends.push(send('opener'));
  await eventually('a connection is free', () => count('connected') === 2);
  sends.push(send('on the second connection'));
  await eventually('a WAIT has ended on each connection', () => waitsOn(0) > 1 && waitsOn(1) > 1);
  assert.deepEqual(outcomes, []);
  await slaveClient.call('CLIENT', 'UNPAUSE');
  await Promise.all(sends);
  assert.equal(kindsOf(outcomes), 'acknowledged');
  assert.equal((await entriesOn(slave)).length, roundsToMeasure + sends.length);
});
