/** Handlers that hang, end late or are cut off by `close`, on a real server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ACKNOWLEDGE_LATE, OWNER_CONSUMER } from '../../../src/core/streams/ownership-scripts.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import {
  AN_HOUR,
  attemptsOf,
  GROUP,
  gate,
  hang,
  OWNER,
  RETRY,
  SHORT_LEASE,
  STREAM,
  startStage,
} from './member-stage.ts';

test('a hand-over gives up on a hung handler, which loses no attempt and whose late success counts', async (t) => {
  const { join, write, settled } = await startStage(t);
  const slow = gate();
  await write('hung');
  const first = join({ handler: () => slow.opened, times: { handlerWaitMs: 50 } });
  await first.sees(1);
  first.order({ queues: [] });
  const second = join({ handler: ({ body }) => (String(body) === 'hung' ? hang() : undefined) });
  assert.match(await first.hears('timedOut'), /hand-over .* message id-hung/);
  await write('next');
  await second.sees(2);
  assert.deepEqual(
    [attemptsOf(second), first.seen[0]?.signal.reason.code],
    [['hung 1', 'next 1'], 'timedOut'],
  );
  await eventually('it holds nothing', () => first.report?.consumer?.held.length === 0);
  assert.equal(first.report?.consumer?.runningHandlers, 1);
  slow.open();
  await settled();
  await eventually('the handler has ended', () => first.report?.consumer?.runningHandlers === 0);
});

test('`close` waits for its own time, also beyond that of a hand-over', async (t) => {
  const { join, write, renewed, pending } = await startStage(t);
  const slow = gate();
  await write('a');
  const member = join({ handler: () => slow.opened, times: { handlerWaitMs: 1 } });
  await member.sees(1);
  const closed = member.member.close(WAIT_LIMIT_MS);
  await renewed();
  slow.open();
  await closed;
  assert.deepEqual([member.seen[0]?.signal.aborted, await pending()], [false, 0]);
});

test('a time limit aborts one handler, frees its place and ends in a dead letter', async (t) => {
  const { join, write, settled, deadLetters } = await startStage(t);
  await write('a', 'hung', 'b');
  const handler = ({ body }: { body: Buffer }) => (String(body) === 'hung' ? hang() : undefined);
  const member = join({ handler, handlerTimeoutMs: 30, maxInFlight: 1 });
  await member.sees(5);
  await settled();
  assert.deepEqual(member.seen.map(({ body, signal }) => `${body} ${signal.reason?.code}`).sort(), [
    'a undefined',
    'b undefined',
    ...Array.from({ length: RETRY.maxAttempts }, () => 'hung timedOut'),
  ]);
  assert.match((await deadLetters())[0]?.['deadReason'] ?? '', /did not end within 30 ms/);
});

test('a loop gets no message before it has finished one that was given up, and that success counts', async (t) => {
  const { join, write, settled, renewed } = await startStage(t);
  const slow = gate();
  await write('slow', 'next');
  const settings = { handler: () => slow.opened, handlerTimeoutMs: 30, maxInFlight: 1, isLoop: true };
  const member = join(settings, { retry: AN_HOUR });
  await eventually('it is given up', () => member.seen[0]?.signal.aborted === true);
  await renewed();
  assert.deepEqual(member.bodies, ['slow']);
  slow.open();
  await member.sees(2);
  await settled();
});

test('a late success acknowledges no other message, and of an ordered queue only the oldest', async (t) => {
  const { client, write, pending } = await startStage(t);
  const [a = '', b = ''] = (await write('a', 'b')).map(String);
  await client.xgroup('CREATE', STREAM, GROUP, '0');
  await client.xreadgroup('GROUP', GROUP, OWNER_CONSUMER, 'STREAMS', STREAM, '>');
  const late = (...words: readonly string[]) =>
    client.eval(ACKNOWLEDGE_LATE, 2, STREAM, OWNER, GROUP, '', ...words);
  assert.equal(await late('', a, 'id-other', '1', a, 'id-a', '2'), 0);
  assert.equal(await late('ordered', a, 'id-a', '1', b, 'id-b', '1'), 1);
  assert.equal(await pending(), 1);
});

test('closing again and again under a running handler uses no attempt', async (t) => {
  const { join, write } = await startStage(t);
  await write('long');
  for (let round = 0; round < 3; round += 1) {
    const member = join({ handler: hang, times: { ...SHORT_LEASE.times, closeGraceMs: WAIT_LIMIT_MS } });
    await member.sees(1);
    await member.member.close(1);
    assert.deepEqual(attemptsOf(member), ['long 1']);
  }
});

test('a handler that the application aborts while it closes uses no attempt', async (t) => {
  const { join, write } = await startStage(t);
  const shutdown = new AbortController();
  await write('a');
  const first = join({ handler: () => sleep(WAIT_LIMIT_MS, undefined, { signal: shutdown.signal }) });
  await first.sees(1);
  const closed = first.member.close(WAIT_LIMIT_MS);
  shutdown.abort();
  await closed;
  const second = join();
  await second.sees(1);
  assert.deepEqual(attemptsOf(second), ['a 1']);
});
