/** The requests that RocketMQ's source makes about the many messages of a batch. The client's network calls are mocks. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { EXTERNAL_LIMITS, type Fetched } from '../../../src/sdk/external/port.ts';
import { loadRocketmq } from '../../../src/sdk/external/rocketmq-client.ts';
import { openRocketmqSource } from '../../../src/sdk/external/rocketmq-source.ts';

const { invisibleMs, popBatch, receiptRequests, requestTimeoutMs } = EXTERNAL_LIMITS;
const HELD = 4 * receiptRequests;

/** A source that holds `HELD` messages. Its proxy answers the open requests only when the test says so. */
async function startSource(t: TestContext) {
  const library = await loadRocketmq();
  assert.ok(library.ok);
  let nowMs = 0;
  t.mock.method(performance, 'now', () => nowMs);
  t.mock.timers.enable({ apis: ['setInterval'] });
  const open: { resolve(value: unknown): void; reject(error: Error): void }[] = [];
  const request = () => new Promise((resolve, reject) => open.push({ resolve, reject }));
  const view = { messageId: 'm', keys: [], body: Buffer.from('x'), properties: new Map() };
  const methods = {
    startup: async () => undefined,
    shutdown: async () => undefined,
    getRouteData: async () => ({ messageQueues: [{ queueId: 0, permission: 4, broker: { name: 'set-a' } }] }),
    wrapReceiveMessageRequest: () => null,
    receiveMessage: async () => Array.from({ length: popBatch }, () => view),
    ack: request,
    changeInvisibleDuration: request,
  };
  const prototype: Record<string, () => unknown> = Object(library.value.SimpleConsumer.prototype);
  for (const [name, method] of Object.entries(methods)) t.mock.method(prototype, name, method);
  const opened = await openRocketmqSource(
    {
      cluster: { name: 'rocket', kind: 'rocketmq', addresses: ['127.0.0.1:1'], writable: true },
      topic: 'orders',
      isOrdered: false,
      consumerGroup: 'billing',
    },
    {},
  );
  assert.ok(opened.ok);
  const source = opened.value;
  const held: Fetched[] = [];
  while (held.length < HELD) held.push(...(await source.fetch(HELD)));
  const pass = async (durationMs: number): Promise<void> => {
    nowMs += durationMs;
    t.mock.timers.tick(durationMs);
    await nextTurn();
  };
  /** Answers until no request is left, and returns how many were open in each round. */
  const answerAll = async (): Promise<number[]> => {
    const rounds: number[] = [];
    for (await nextTurn(); open.length > 0; await nextTurn()) {
      rounds.push(open.length);
      for (const { resolve } of open.splice(0)) resolve(null);
    }
    return rounds;
  };
  return { source, held, open, pass, answerAll };
}

const IN_FOUR_ROUNDS = new Array(4).fill(receiptRequests);

test('held messages stay invisible for as long as the handler takes, with a limited number of requests at once', async (t) => {
  const { source, held, pass, answerAll } = await startSource(t);
  assert.ok(source.hasBacklog());
  for (let round = 0; round < 3; round += 1) {
    await pass(invisibleMs / 2);
    // The proxy is slow, which must not double the extensions.
    await pass(invisibleMs * 0.4);
    assert.deepEqual(await answerAll(), IN_FOUR_ROUNDS);
  }
  for (const fetched of held) fetched.acknowledge();
  assert.deepEqual(await answerAll(), IN_FOUR_ROUNDS);
  await source.close();
});

test('at a silent proxy, `close` waits for one timeout only', async (t) => {
  const { source, open, pass, answerAll } = await startSource(t);
  const closed = source.close();
  await nextTurn();
  await pass(requestTimeoutMs);
  for (const { reject } of open.splice(0)) reject(new Error('deadline exceeded'));
  assert.deepEqual(await answerAll(), []);
  await closed;
});
