/** Consumers of batches on a real Redis server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import type { BatchHandler } from '../../../src/sdk/consuming/delivery.ts';
import { eventually } from '../../support/eventually.ts';
import {
  fieldsOf,
  gate,
  hang,
  RETRY,
  SHORT_LEASE,
  STREAM,
  startStage,
  type TestMember,
  untilAborted,
} from './member-stage.ts';

const ONE_ATTEMPT = { retry: { ...RETRY, maxAttempts: 1, whenOrdered: 'putAside' } } as const;

const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at));
const callsOf = ({ batches }: TestMember): string[] =>
  batches.map((batch) => batch.map(({ body }) => body).join(''));
const sizesOf = ({ batches }: TestMember): number[] => batches.map(({ length }) => length);

const failsOnX: BatchHandler = (messages) => {
  if (messages.some(({ body }) => String(body) === 'x')) throw new Error('poison');
};

for (const order of [false, true]) {
  const kind = order ? 'ordered' : 'unordered';

  test(`${kind}: a backlog fills batches that are larger than a take, and a lone message does not wait`, async (t) => {
    const stage = await startStage(t, { order });
    const bodies = numbers(8_000);
    await stage.write(...bodies);
    const member = stage.join({ maxBatchSize: 2_500, times: { takeMs: 3_600_000 } });
    await member.sees(bodies.length);
    await stage.settled();
    assert.deepEqual(member.bodies, bodies);
    assert.equal(Math.max(...sizesOf(member)), 2_500);
    assert.ok(member.batches.length <= 5, String(sizesOf(member)));
    await stage.write('lone');
    await member.sees(bodies.length + 1);
  });

  test(`${kind}: the next batch is fetched while the handler runs, and nothing is acknowledged before it ends`, async (t) => {
    const stage = await startStage(t, { order });
    await stage.write(...numbers(1_500));
    const { opened, open } = gate();
    const member = stage.join({ maxBatchSize: 500, maxInFlight: 1, batchHandler: () => opened });
    await member.sees(500);
    await eventually('two batches are fetched', async () => (await stage.pending()) === 1_000);
    open();
    await eventually('the figures count messages', () => member.report?.measures.succeeded === 1_500);
    assert.deepEqual(sizesOf(member), [500, 500, 500]);
  });

  test(`${kind}: only the poison message of a batch becomes a dead letter, even with one attempt`, async (t) => {
    const stage = await startStage(t, { order });
    await stage.write('a', 'x', 'b');
    const member = stage.join({ maxBatchSize: 10, batchHandler: failsOnX }, ONE_ATTEMPT);
    await member.sees(6);
    await stage.settled();
    assert.deepEqual(callsOf(member), ['axb', 'a', 'x', 'b']);
    assert.deepEqual(
      (await stage.deadLetters()).map(({ body }) => body),
      ['x'],
    );
    const failures = member.events.filter((event) => event.type === 'handlerFailed');
    assert.deepEqual(
      failures.map(({ batchSize }) => batchSize),
      [3, undefined],
    );
  });

  test(`${kind}: a body that the schema rejects costs its neighbours no attempt`, async (t) => {
    const stage = await startStage(t, { order });
    await stage.write('1', '2', 'x', '3');
    const member = stage.join({ maxBatchSize: 10, schema: z.number().refine(async () => true) }, ONE_ATTEMPT);
    await member.sees(3);
    await stage.settled();
    assert.deepEqual(callsOf(member), order ? ['12', '3'] : ['123']);
    assert.deepEqual(
      member.seen.map(({ value, attempt }) => `${value} ${attempt}`),
      ['1 1', '2 1', '3 1'],
    );
    assert.deepEqual(
      (await stage.deadLetters()).map(({ body }) => body),
      ['x'],
    );
  });

  test(`${kind}: without dead letters, a stuck handler loses no attempt in crashes, a handover and a close`, async (t) => {
    const stage = await startStage(t, { order });
    await stage.write('a', 'b', 'c');
    const times = { ...SHORT_LEASE.times, handlerWaitMs: 20, drainMs: 1 };
    const settings = { maxBatchSize: 10, retriesForEver: true, batchHandler: untilAborted, times };
    const crash = (member: TestMember) => member.suspend();
    const handOver = (member: TestMember) => member.order({ queues: [] });
    const close = ({ member }: TestMember) => member.close(0);
    for (const end of [crash, crash, handOver, close, crash]) {
      const member = stage.join(settings, ONE_ATTEMPT);
      await member.sees(3);
      assert.deepEqual(
        member.batches[0]?.map(({ attempt }) => attempt),
        [1, 1, 1],
      );
      await end(member);
    }
    assert.deepEqual(await stage.deadLetters(), []);
  });
}

test('a stuck handler stops the fetching at `maxBufferedBytes`', async (t) => {
  const stage = await startStage(t);
  await stage.write(...numbers(1_000).map((body) => body.padEnd(1_000)));
  const member = stage.join({ maxBatchSize: 10_000, maxBufferedBytes: 200_000, batchHandler: hang });
  await member.sees(180);
  await stage.renewed();
  assert.ok((await stage.pending()) <= 200);
});

test('a batch whose handler obeys the end of the lease comes again whole', async (t) => {
  const stage = await startStage(t, { order: true });
  await stage.write('a', 'b');
  const member = stage.join({ ...SHORT_LEASE, maxBatchSize: 10, batchHandler: untilAborted });
  await member.sees(2);
  member.suspend();
  await eventually('the lease ends', () => member.seen[0]?.signal.aborted === true);
  member.resume();
  await member.sees(3);
  assert.deepEqual(
    member.batches[1]?.map(({ attempt }) => attempt),
    [1, 1],
  );
});

test('without dead letters, a failed batch is retried whole beyond the last attempt', async (t) => {
  const stage = await startStage(t);
  await stage.write('a', 'x');
  const member = stage.join({ maxBatchSize: 10, retriesForEver: true, batchHandler: failsOnX }, ONE_ATTEMPT);
  await member.sees(6);
  assert.deepEqual(callsOf(member).slice(0, 3), ['ax', 'ax', 'ax']);
});

test('a batch that times out is aborted, and its messages are retried alone', async (t) => {
  const stage = await startStage(t, { order: true });
  await stage.write('a', 'b');
  const member = stage.join({
    maxBatchSize: 10,
    handlerTimeoutMs: 20,
    batchHandler: ({ length }) => (length > 1 ? hang() : undefined),
  });
  await member.sees(4);
  assert.deepEqual(callsOf(member), ['ab', 'a', 'b']);
  assert.deepEqual(
    member.seen.map(({ signal }) => signal.aborted),
    [true, true, false, false],
  );
});

test('after a crash, each message of the batch has a trial of its own', async (t) => {
  const stage = await startStage(t);
  await stage.write(...numbers(100));
  const crashed = stage.join({ ...SHORT_LEASE, maxBatchSize: 100, batchHandler: hang });
  await crashed.sees(100);
  crashed.suspend();
  const next = stage.join({ ...SHORT_LEASE, maxBatchSize: 100 });
  await next.sees(100);
  assert.equal(Math.max(...sizesOf(next)), 1);
});

test('a batch has only the subscribed tags, and a pause waits for it', async (t) => {
  const stage = await startStage(t);
  for (const tag of ['a', 'b', 'c'])
    await stage.client.xadd(STREAM, '*', ...fieldsOf(tag), 'properties', JSON.stringify({ TAGS: tag }));
  const { opened, open } = gate();
  const member = stage.join({ maxBatchSize: 10, tags: ['a', 'c'], batchHandler: () => opened });
  await member.sees(2);
  member.order({ isPaused: true, queues: [] });
  await eventually('the member knows of the pause', () => member.report?.consumer?.assigned.length === 0);
  assert.equal(member.report?.consumer?.runningHandlers, 1);
  open();
  await stage.settled();
  assert.deepEqual(callsOf(member), ['ac']);
});

test('a rate limit counts messages, and still leaves batches', async (t) => {
  const stage = await startStage(t);
  await stage.write(...numbers(300));
  const beganMs = performance.now();
  const member = stage.join({ maxBatchSize: 1_000 });
  member.limitRate(1_000);
  await member.sees(300);
  assert.ok(performance.now() - beganMs >= 290);
  assert.ok(member.batches.length <= 4, String(sizesOf(member)));
});
