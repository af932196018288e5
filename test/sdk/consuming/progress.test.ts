/** Handlers that hang or compute, and lines that are slow or break, on a real server. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ownerKey } from '../../../src/core/streams/keys.ts';
import { ACKNOWLEDGE_LATE, OWNER_CONSUMER } from '../../../src/core/streams/ownership-scripts.ts';
import { CONSUMER_LIMITS } from '../../../src/sdk/consuming/limits.ts';
import { TakeSize } from '../../../src/sdk/consuming/take-size.ts';
import { systemStandbys } from '../../../src/sdk/lease-standby.ts';
import { eventually, PATIENCE_MS } from '../../support/eventually.ts';
import { routeGroup } from '../fake-node.ts';
import { GROUP, gate, RETRY, STREAM, startStage, type TestMember } from './member-stage.ts';

const OWNER = ownerKey(STREAM, GROUP);
const SHORT_LEASE = { leaseMs: 400, claimPauseMs: { first: 20, longest: 20 } };
const AN_HOUR = { ...RETRY, firstRetryMs: 3_600_000, longestRetryMs: 3_600_000 };
const hang = (): Promise<void> => gate().opened;
const attemptsOf = ({ seen }: TestMember): string[] => seen.map(({ body, attempt }) => `${body} ${attempt}`);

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
  const closed = member.member.close(PATIENCE_MS);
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
    const member = join({ handler: hang, times: { ...SHORT_LEASE, closeGraceMs: PATIENCE_MS } });
    await member.sees(1);
    await member.member.close(1);
    assert.deepEqual(attemptsOf(member), ['long 1']);
  }
});

test('a handler that the application aborts while it closes uses no attempt', async (t) => {
  const { join, write } = await startStage(t);
  const shutdown = new AbortController();
  await write('a');
  const first = join({ handler: () => sleep(PATIENCE_MS, undefined, { signal: shutdown.signal }) });
  await first.sees(1);
  const closed = first.member.close(PATIENCE_MS);
  shutdown.abort();
  await closed;
  const second = join();
  await second.sees(1);
  assert.deepEqual(attemptsOf(second), ['a 1']);
});

test('another thread renews the lease while a handler blocks the event loop', async (t) => {
  const { server, join, write, settled } = await startStage(t);
  const renewals = (): number =>
    Number(execFileSync('redis-cli', ['-p', String(server.port), 'HGET', OWNER, 'renewals']));
  const standby = systemStandbys({})();
  let hasRenewed = false;
  const handler = (): void => {
    const [before, untilMs] = [renewals(), performance.now() + PATIENCE_MS];
    while (!hasRenewed && performance.now() < untilMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
      hasRenewed = renewals() >= before + 4 && Number.isFinite(standby.renewedMsAgo());
    }
  };
  await write('report');
  const member = join({ handler, times: { ...SHORT_LEASE, handlerWaitMs: PATIENCE_MS } }, {}, () => standby);
  await member.sees(1);
  await settled();
  assert.deepEqual([hasRenewed, standby.failure(), member.bodies], [true, null, ['report']]);
});

test('signals are aborted only once the standby has stopped renewing too', async (t) => {
  const { join, write } = await startStage(t);
  let [looks, agoMs] = [0, 300];
  const renewedMsAgo = (): number => {
    looks += 1;
    return agoMs;
  };
  await write('a');
  const standby = { plan: () => undefined, failure: () => null, renewedMsAgo };
  const member = join({ handler: hang, times: SHORT_LEASE }, {}, () => standby);
  await member.sees(1);
  member.suspend();
  await eventually('its own lease has ended', () => looks >= 3);
  assert.equal(member.seen[0]?.signal.aborted, false);
  agoMs = Number.POSITIVE_INFINITY;
  await eventually('the handler is aborted', () => member.seen[0]?.signal.aborted === true);
});

/** A line to a server that carries 10 kB of answers every 50 ms on each connection. */
async function slowLine(t: TestContext, port: number): Promise<string> {
  const line = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    const timer = setInterval(() => {
      const chunk = upstream.read(Math.min(10_000, upstream.readableLength) || undefined);
      if (chunk !== null) client.write(chunk);
    }, 50);
    const end = (): void => {
      clearInterval(timer);
      client.destroy();
      upstream.destroy();
    };
    for (const socket of [client, upstream]) socket.on('error', end).on('close', end);
    client.pipe(upstream);
  }).listen(0, '127.0.0.1');
  t.after(() => void line.close());
  await once(line, 'listening');
  const address = line.address();
  return typeof address === 'object' ? `127.0.0.1:${address?.port}` : address;
}

test('messages arrive although each takes longer than a master may be silent', async (t) => {
  const { server, join, write, reroute, pending } = await startStage(t);
  await write(...['a', 'b', 'c', 'd'].map((body) => body.padEnd(250_000)));
  reroute({}, { groups: [routeGroup('a', await slowLine(t, server.port))] });
  const member = join({ times: { answerMs: 500, renewMs: 500 } });
  await eventually('all have arrived', () => new Set(member.seen.map(({ id }) => id)).size === 4);
  await eventually('all are acknowledged', async () => (await pending()) === 0);
});

test('the size of takes follows the line', () => {
  const { fewest, growth, most } = CONSUMER_LIMITS.bytesPerTake;
  const size = new TakeSize(1_000);
  const after = (bytes: number, durationMs: number): number => {
    size.note(bytes, durationMs);
    return size.bytes;
  };
  assert.deepEqual(
    [after(fewest, 1), after(most, 1), after(10, 900), after(most, 8_000), after(0, 2_000)],
    [growth * fewest, most, most, most / 8, fewest],
  );
});

test('connections that work and then fail again and again are a problem', async (t) => {
  const { client, join, write, renewed } = await startStage(t);
  await write('a');
  const member = join();
  await member.sees(1);
  for (let round = 0; round < CONSUMER_LIMITS.repeatedFailures.count; round += 1) {
    await renewed();
    assert.deepEqual(member.detailsOf('brokerUnreachable'), []);
    await client.client('KILL', 'USER', 'w-1');
  }
  assert.match(await member.hears('brokerUnreachable'), /interrupted 3 times/);
});
