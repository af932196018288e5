/** Ownership, attempts and bounds of a member, with its scripts on a real server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { CUT_FIELDS, cutKey, streamKey } from '../../../src/core/streams/keys.ts';
import {
  ADOPT,
  LIST_PENDING,
  NOTE_ATTEMPTS,
  OWNER_CONSUMER,
  PUT_ASIDE,
  RELEASE,
  TAKE,
} from '../../../src/core/streams/ownership-scripts.ts';
import type { Handler } from '../../../src/sdk/consuming/delivery.ts';
import { CONSUMER_LIMITS } from '../../../src/sdk/consuming/limits.ts';
import { retryDelayMs } from '../../../src/sdk/consuming/postponed.ts';
import { eventually } from '../../support/eventually.ts';
import { writeTerms } from '../fake-node.ts';
import {
  AN_HOUR,
  attemptsOf,
  DEAD,
  fieldsOf,
  GROUP,
  gate,
  OWNER,
  QUEUE,
  RETRY,
  SHORT_LEASE,
  STREAM,
  startStage,
  type TestMember,
} from './member-stage.ts';

const numbers = (count: number): string[] => Array.from({ length: count }, (_, number) => `${number}`);
const failBad: Handler = ({ body }) => {
  if (String(body).startsWith('bad')) throw new Error('no such customer');
};
const holdAt =
  (held: string, until: Promise<void>): Handler =>
  ({ body }) =>
    String(body) === held ? until : undefined;

test('a hand-over waits for the running handler, and the next owner goes on in order', async (t) => {
  const { join, write, renewed } = await startStage(t, { order: true });
  const slow = gate();
  await write(...numbers(100));
  const first = join({ handler: holdAt('40', slow.opened), times: { drainMs: 0 } });
  await first.sees(41);
  first.order({ queues: [] });
  const second = join();
  await renewed();
  assert.deepEqual(second.bodies, []);
  assert.deepEqual(first.report?.consumer?.held, [QUEUE]);
  slow.open();
  await second.sees(59);
  assert.deepEqual(
    [...attemptsOf(first), ...attemptsOf(second)],
    numbers(100).map((body) => `${body} 1`),
  );
  assert.deepEqual([first.seen[0]?.generation, second.seen[0]?.generation], [1_000_001, 1_000_002]);
});

test('a member that comes back under an old generation begins nothing, and only its success counts', async (t) => {
  const { client, join, write, renewed, pending } = await startStage(t, { order: true });
  const slow = gate();
  await write(...numbers(100));
  const first = join({ ...SHORT_LEASE, handler: holdAt('40', slow.opened) });
  await first.sees(41);
  await renewed();
  first.suspend();
  const second = join({ ...SHORT_LEASE, handler: () => gate().opened });
  await second.sees(1);
  assert.equal(first.seen[40]?.signal.reason.code, 'staleGeneration');
  const before = await pending();
  first.resume();
  slow.open();
  assert.match(await first.hears('staleGeneration'), /last renewed the lease of 400 ms [\d.]+ m?s ago/);
  await eventually('the success counts', async () => (await client.hget(OWNER, 'lateSuccesses')) === '1');
  assert.equal(first.seen.length, 41);
  assert.equal(await pending(), before - 1);
});

test('every script refuses an old generation, and another session', async (t) => {
  const { client } = await startStage(t);
  await client.hset(OWNER, { session: 'one', generation: 8 });
  for (const script of [ADOPT, LIST_PENDING, NOTE_ATTEMPTS, PUT_ASIDE, RELEASE, TAKE])
    for (const caller of [
      ['one', 7],
      ['other', 8],
    ])
      await assert.rejects(client.eval(script, 3, STREAM, OWNER, DEAD, GROUP, ...caller), /STALEGENERATION/);
});

test('nothing is read at a master whose slaves do not confirm the claim', async (t) => {
  const { join, write, reroute, pending } = await startStage(t);
  await write('a');
  reroute({ write: writeTerms(1, 1) });
  const member = join({ times: { leaseMs: 400, waitMs: 10 } });
  assert.match(await member.hears('notActive'), /0 of 1 slaves/);
  assert.deepEqual([member.bodies, await pending()], [[], 0]);
  reroute({});
  await member.sees(1);
});

test('after a failover, an entry id that was given anew is handled, and a lost acknowledgement repeats nothing', async (t) => {
  const { client, join, reroute, settled } = await startStage(t);
  const slow = gate();
  const fill = async (second: string): Promise<unknown> =>
    client
      .multi()
      .del(STREAM)
      .xadd(STREAM, '1-0', ...fieldsOf('kept'))
      .xadd(STREAM, '2-0', ...fieldsOf(second))
      .exec();
  await fill('lost');
  const member = join({ handler: () => slow.opened });
  await member.sees(2);
  reroute({ master: null });
  await eventually('it has left the master', () => member.events.some(({ type }) => type === 'disconnected'));
  slow.open();
  await fill('new');
  await client.xgroup('CREATE', STREAM, GROUP, '0');
  await client.xreadgroup('GROUP', GROUP, OWNER_CONSUMER, 'STREAMS', STREAM, '>');
  reroute({ epoch: 2 });
  await settled();
  assert.deepEqual(member.bodies, ['kept', 'lost', 'new']);
  assert.equal(member.seen[2]?.generation, 2_000_001);
});

test('a long handler keeps its message from XAUTOCLAIM', async (t) => {
  const { client, join, write, renewed } = await startStage(t);
  const [entryId] = await write('a');
  const member = join({ handler: () => gate().opened, times: { claimIdleMs: 1 } });
  await member.sees(1);
  await client.xclaim(STREAM, GROUP, OWNER_CONSUMER, 0, entryId ?? '', 'IDLE', 7_200_000, 'JUSTID');
  await renewed();
  assert.deepEqual((await client.xautoclaim(STREAM, GROUP, 'released', 3_600_000, '0'))[1], []);
  assert.deepEqual(member.bodies, ['a']);
});

test('an ordered queue waits for what an earlier release still handles, whose name is then deleted', async (t) => {
  const { client, join, write, renewed } = await startStage(t, { order: true });
  const [entryId] = await write('a', 'b');
  await client.xgroup('CREATE', STREAM, GROUP, '0');
  await client.xreadgroup('GROUP', GROUP, 'released', 'COUNT', 1, 'STREAMS', STREAM, '>');
  const member = join();
  await renewed();
  assert.deepEqual(member.bodies, []);
  await client.xclaim(STREAM, GROUP, 'released', 0, entryId ?? '', 'IDLE', 7_200_000, 'RETRYCOUNT', 99);
  await member.sees(2);
  assert.deepEqual(attemptsOf(member), ['a 1', 'b 1']);
  assert.doesNotMatch(String(await client.xinfo('CONSUMERS', STREAM, GROUP)), /released/);
});

for (const username of [undefined, 'plain']) {
  test(`an ordered queue stops at its cut until the group has passed (user: ${username})`, async (t) => {
    const { client, join, write, pending, calls } = await startStage(t, { order: true });
    await client.acl('SETUSER', 'plain', 'on', 'nopass', '~*', '+@stream', '+@hash');
    const ids = await write(...numbers(100));
    const cutAt = (id: string) => client.hset(cutKey(STREAM), CUT_FIELDS.id, id);
    const polled = async (): Promise<void> => {
      const before = await calls('xrange');
      await eventually('it has looked again', async () => (await calls('xrange')) >= before + 3);
    };
    await cutAt('0-0');
    await client.hset(cutKey(STREAM), `${CUT_FIELDS.passedPrefix}shipping`, 1);
    const member = join({ username, times: { pollMs: 10 } });
    await polled();
    assert.deepEqual([member.bodies, await pending()], [[], 0]);
    await cutAt(ids[69] ?? '');
    await member.sees(70);
    await polled();
    assert.deepEqual(member.bodies, numbers(70));
    await client.hset(cutKey(STREAM), CUT_FIELDS.passedPrefix + GROUP, 1);
    await member.sees(100);
    await write('100');
    await member.sees(101);
    assert.deepEqual([member.bodies, member.detailsOf('messagesTrimmed')], [numbers(101), []]);
  });
}

test('new entries behind a cut cause no takes, and a queue without order has no cut', async (t) => {
  const { client, join, write, renewed, reroute, calls } = await startStage(t, { order: true });
  await client.hset(cutKey(STREAM), CUT_FIELDS.id, '0-0');
  await write('first');
  const member = join({ times: { pollMs: 3_600_000 } });
  await eventually('it has looked', async () => (await calls('xrange')) > 0);
  for (const body of numbers(20)) await write(body);
  await renewed();
  assert.equal(await calls('xrange'), 1);
  await member.member.close(60_000);
  reroute({}, { order: false });
  await join().sees(21);
});

test('delays double up to the longest', () => {
  assert.deepEqual(
    [1, 2, 3, 5_000].map((attempts) => retryDelayMs(RETRY, attempts)),
    [20, 40, 80, 1_000],
  );
});

test('waiting retries block nothing, and the next owner keeps their delay and counts on to a dead letter', async (t) => {
  const { join, write, deadLetters, settled, renewed } = await startStage(t);
  const [deadEntry] = await write('bad', 'good');
  const first = join({ handler: failBad, maxInFlight: 1, maxPrefetch: 0 }, { retry: AN_HOUR });
  await first.sees(2);
  await first.member.close(60_000);
  const second = join({}, { retry: AN_HOUR });
  await renewed();
  await second.member.close(60_000);
  const third = join({ handler: failBad });
  await settled();
  assert.deepEqual([first, second, third].map(attemptsOf), [['bad 1', 'good 1'], [], ['bad 2', 'bad 3']]);
  assert.deepEqual(await deadLetters(), [
    {
      id: 'id-bad',
      born: '1',
      body: 'bad',
      deadEntry,
      deadQueue: '0',
      deadAttempts: '3',
      deadReason: 'Error: no such customer',
      deadMember: 'same-name',
    },
  ]);
});

for (const order of [false, true]) {
  test(`a message that kills its process is put aside, and others lose no attempt (order: ${order})`, async (t) => {
    const { join, write, deadLetters, pending } = await startStage(t, { order });
    await write('before', 'poison', ...numbers(5));
    const seen: string[] = [];
    for (let isDone = false; !isDone; ) {
      const handler: Handler = ({ body }) => (String(body) === 'poison' ? member.suspend() : undefined);
      const member: TestMember = join(
        { ...SHORT_LEASE, handler },
        { retry: { ...RETRY, maxAttempts: 2, whenOrdered: 'putAside' } },
      );
      await eventually(
        'it ends or finishes',
        async () => member.isSuspended || (member.bodies.includes('4') && (await pending()) === 0),
      );
      seen.push(...attemptsOf(member));
      isDone = !member.isSuspended;
      assert.ok(seen.length < 20, String(seen));
    }
    assert.deepEqual(
      seen.filter((one) => one !== 'before 1'),
      ['poison 1', 'poison 1', 'poison 2', ...numbers(5).map((body) => `${body} 1`)],
    );
    assert.deepEqual(
      (await deadLetters()).map(({ body, deadAttempts }) => [body, deadAttempts]),
      [['poison', '2']],
    );
  });
}

test('an ordered queue waits beyond the last attempt, until its group chooses to put aside', async (t) => {
  const { join, write, deadLetters } = await startStage(t, { order: true });
  await write('bad', 'next');
  const member = join({ handler: failBad });
  await member.sees(4);
  assert.deepEqual([...new Set(member.bodies)], ['bad']);
  member.order({ retry: { ...RETRY, whenOrdered: 'putAside' } });
  await eventually('the queue goes on', () => member.bodies.includes('next'));
  assert.equal((await deadLetters()).length, 1);
});

test('full dead letters drop nothing', async (t) => {
  const { client, join, write, pending, settled } = await startStage(t);
  await client.eval(
    "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'id', i) end",
    1,
    DEAD,
    CONSUMER_LIMITS.deadLetters,
  );
  await write('bad');
  await join({ handler: failBad }).hears('limitReached');
  assert.deepEqual([await pending(), await client.xlen(DEAD)], [1, CONSUMER_LIMITS.deadLetters]);
  await client.del(DEAD);
  await settled();
  assert.equal(await client.xlen(DEAD), 1);
});

test('dead letters are full by their real size, although the oldest and the newest are small', async (t) => {
  const { client, join, write, pending } = await startStage(t);
  const add = (count: number, bytes: number): Promise<unknown> =>
    client.eval(
      "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'body', ARGV[2]) end",
      1,
      DEAD,
      count,
      'x'.repeat(bytes),
    );
  await add(600, 10);
  await add(64, CONSUMER_LIMITS.deadLetterBytes / 64);
  await add(1, 10);
  await write('bad');
  await join({ handler: failBad }).hears('limitReached');
  assert.deepEqual([await pending(), await client.xlen(DEAD)], [1, 665]);
});

test('a body that the schema refuses is put aside at once', async (t) => {
  const { join, write, deadLetters, settled } = await startStage(t);
  await write('no JSON', '{"cents":"1"}', '{"cents":2}');
  const member = join({ schema: z.object({ cents: z.number() }).transform(async ({ cents }) => cents) });
  await member.hears('invalidMessage');
  await settled();
  assert.deepEqual(
    member.seen.map(({ value }) => value),
    [2],
  );
  const letters = (await deadLetters()).map(
    ({ deadAttempts, deadReason }) => `${deadAttempts} ${deadReason}`,
  );
  assert.match(letters.join('\n'), /^1 invalidMessage: .*not JSON.*\n1 invalidMessage: .*body\.cents/);
});

test('all fields arrive as they were sent, and a letter resent to another group does not', async (t) => {
  const { client, join, settled } = await startStage(t);
  const trace = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, tracestate: 'shop=7' };
  const sent = {
    id: '- 3:é\0',
    key: '',
    body: Buffer.from([0, 255, 58]),
    properties: { ...trace, 名: '😀' },
    bornWallMs: 7,
  };
  await client.xadd(STREAM, '*', ...fieldsOf('not ours'), 'onlyFor', 'shipping');
  await client.xadd(
    STREAM,
    '*',
    'body',
    sent.body,
    'id',
    sent.id,
    'born',
    7,
    'key',
    '',
    'properties',
    JSON.stringify(sent.properties),
  );
  await client.xadd(STREAM, '*', ...fieldsOf(''), 'onlyFor', GROUP);
  const member = join();
  await member.sees(2);
  await settled();
  const [first, second] = member.seen;
  assert.deepEqual(member.seen, [
    { ...first, ...sent, trace },
    { ...second, id: 'id-', key: null, trace: null },
  ]);
});

test('a pause reports the last handler until it ends, and then frees the queue', async (t) => {
  const { client, join, write, renewed } = await startStage(t);
  const slow = gate();
  await write('a', 'b');
  const member = join({ handler: () => slow.opened }, { maxInFlight: 1 });
  await member.sees(1);
  member.order({ queues: [], isPaused: true });
  await renewed();
  assert.equal(member.report?.consumer?.runningHandlers, 1);
  slow.open();
  await eventually('it holds nothing', () => member.report?.consumer?.held.length === 0);
  assert.deepEqual([member.bodies, await client.hget(OWNER, 'session')], [['a'], null]);
  member.order({ queues: [QUEUE], isPaused: false });
  await member.sees(2);
});

test('a close that gives up aborts the handler, and leaves its message pending', async (t) => {
  const { join, write, pending } = await startStage(t);
  await write('a');
  const member = join({ handler: () => gate().opened });
  await member.sees(1);
  await member.member.close(1);
  assert.deepEqual(
    [member.seen[0]?.signal.reason.code, await pending(), member.report?.isLeaving],
    ['timedOut', 1, true],
  );
});

test('consuming goes on at maxmemory, and after the scripts were flushed', async (t) => {
  const { client, join, write, settled, deadLetters } = await startStage(t);
  await write('bad', ...numbers(50));
  await client.config('SET', 'maxmemory', 1);
  await assert.rejects(write('more'), /OOM/);
  const member = join({ handler: (message) => client.script('FLUSH').then(() => failBad(message)) });
  await member.sees(53);
  await settled();
  assert.equal((await deadLetters()).length, 1);
  assert.ok(!member.events.some(({ type }) => type === 'disconnected'));
});

test('trimming is reported for unread and for pending messages, and not for acknowledged ones', async (t) => {
  const { client, join, write, settled } = await startStage(t);
  await write('a', 'b');
  const member = join({ handler: failBad }, { retry: { ...RETRY, maxAttempts: 1_000 } });
  await member.sees(2);
  await settled();
  await client.xadd(STREAM, 'MAXLEN', 1, '*', ...fieldsOf('c'));
  await member.sees(3);
  const overrun = client.multi();
  for (const body of ['d', 'e', 'bad']) overrun.xadd(STREAM, 'MAXLEN', 1, '*', ...fieldsOf(body));
  await overrun.exec();
  await member.sees(4);
  await client.xtrim(STREAM, 'MAXLEN', 0);
  await eventually('both are told', () => member.detailsOf('messagesTrimmed').length >= 2);
  assert.deepEqual(
    member.detailsOf('messagesTrimmed').map((detail) => detail.split(' ')[0]),
    ['2', '1'],
  );
  await settled();
});

test('a slow consumer leaves its backlog at the broker, by count and by bytes', async (t) => {
  const { join, write, renewed, pending } = await startStage(t);
  const slow = gate();
  await write(...numbers(40).map((number) => number.padEnd(10_000)));
  const byCount = join({ handler: () => slow.opened, maxInFlight: 5 });
  const byBytes = join({ handler: () => slow.opened, maxBufferedBytes: 25_000, consumerGroup: 'shipping' });
  await Promise.all([byCount.sees(5), byBytes.sees(3)]);
  await renewed();
  assert.deepEqual([await pending(), byBytes.seen.length], [5, 3]);
  slow.open();
  await byBytes.sees(40);
  assert.deepEqual(
    byBytes.bodies.map((body) => body.trim()),
    numbers(40),
  );
});

test('takes do not copy the oldest entry of the Stream', async (t) => {
  const { join, write, settled, calls } = await startStage(t);
  await write('x'.repeat(1_000_000), 'a');
  const member = join();
  await member.sees(2);
  await write('b');
  await member.sees(3);
  await settled();
  const before = await calls('xinfo|stream');
  for (const body of numbers(10)) {
    await write(body);
    await eventually(`${body} is handled`, () => member.bodies.includes(body));
  }
  assert.equal(await calls('xinfo|stream'), before);
});

test('a take reads few entries beyond its bytes, also where large messages follow small ones', async (t) => {
  const { client, write, pending } = await startStage(t);
  await write(...numbers(4), ...numbers(64).map((number) => number.padEnd(10_000)));
  await client.xgroup('CREATE', STREAM, GROUP, '0');
  await client.hset(OWNER, { session: 'one', generation: 1 });
  const take = () => client.eval(TAKE, 3, STREAM, OWNER, 'cut', GROUP, 'one', 1, '', 256, 55_000, '', '');
  await take();
  assert.equal(await pending(), 4 + 16);
  await take();
  assert.equal(await pending(), 4 + 16 + 6);
});

test('an entry with thousands of fields is put aside with its message', async (t) => {
  const { client, join, settled, deadLetters } = await startStage(t);
  await client.xadd(STREAM, '*', ...numbers(10_000), ...fieldsOf('bad'));
  await join({ handler: failBad }).sees(3);
  await settled();
  assert.deepEqual(
    (await deadLetters()).map(({ id, body, 0: foreign }) => [id, body, foreign]),
    [['id-bad', 'bad', '1']],
  );
});

test('handlers that only compute let timers run between them', async (t) => {
  const { join, write } = await startStage(t);
  await write(...numbers(4));
  let seenAtTimer = 0;
  const member: TestMember = join({
    handler: async () => {
      setTimeout(() => {
        seenAtTimer ||= member.seen.length;
      });
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, CONSUMER_LIMITS.timeSliceMs + 1);
    },
  });
  await eventually('a timer has run', () => seenAtTimer > 0);
  assert.ok(seenAtTimer < 4);
});

test('a new group begins at a time, and one that exists stays where it is', async (t) => {
  const { client, join } = await startStage(t);
  for (const id of ['999-5', '1000-0']) await client.xadd(STREAM, id, ...fieldsOf(id));
  const first = join({ startFrom: new Date(1_000) });
  await first.sees(1);
  await first.member.close(60_000);
  await client.xadd(STREAM, '1001-0', ...fieldsOf('later'));
  const second = join({ startFrom: 'latest' });
  await second.sees(1);
  assert.deepEqual([first.bodies, second.bodies], [['1000-0'], ['later']]);
});

test('many topics share three connections, and a stuck queue holds up no other', async (t) => {
  const { client, join, write, renewed } = await startStage(t, { order: true });
  const topics = ['orders', ...numbers(30)];
  await write(...numbers(100));
  const member = join({ topics, maxInFlight: 2, handler: holdAt('49', gate().opened) });
  await member.sees(50);
  member.order({ queues: topics.map((topic) => ({ ...QUEUE, topic })) });
  await renewed();
  for (const topic of topics) await client.xadd(streamKey('default', topic, 0), '*', ...fieldsOf('a'));
  await member.sees(80);
  await eventually(
    'there are three',
    async () => String(await client.client('LIST')).match(/pollux-consumer/g)?.length === 3,
  );
});

test('a user without scripts is served as before, and the rights that it is told are enough', async (t) => {
  const { client, join, write, settled, deadLetters } = await startStage(t);
  await client.acl(
    'SETUSER',
    'own',
    'on',
    'nopass',
    '~pollux:*',
    '+xgroup',
    '+xreadgroup',
    '+xautoclaim',
    '+xack',
  );
  await write('bad', 'a');
  await client.config('SET', 'maxmemory', 1);
  const plain = join({ ...SHORT_LEASE, username: 'own', handler: failBad });
  await plain.hears('brokerFull');
  await client.config('SET', 'maxmemory', 0);
  const [, rights = ''] = (await plain.hears('notPermitted')).split('`');
  await plain.sees(5);
  await write('b');
  await eventually('it reads on', () => plain.bodies.includes('b'));
  await plain.member.close(60_000);
  await client.acl('SETUSER', 'own', ...rights.split(' '));
  await client.acl('LOG', 'RESET');
  const scripted = join({ username: 'own', handler: failBad, times: { claimIdleMs: 0 } });
  await settled();
  assert.deepEqual(scripted.bodies, ['bad', 'bad', 'bad']);
  assert.equal((await deadLetters()).length, 1);
  assert.deepEqual(scripted.detailsOf('notPermitted'), []);
  assert.deepEqual(await client.acl('LOG'), [], 'the server has denied nothing');
});

test('a refused login and a topic that may not be read are notPermitted', async (t) => {
  const { join, write, reroute } = await startStage(t);
  await write('a');
  assert.match(await join({ ...SHORT_LEASE, username: 'nobody' }).hears('notPermitted'), /`password`/);
  reroute({}, { permission: 'write' });
  assert.match(await join().hears('notPermitted'), /permission/);
});

test('reading goes on under problems and without a leader, but not in an undeclared group', async (t) => {
  const { client, join, write } = await startStage(t);
  const member = join();
  member.skewMs = 3_600_000;
  member.problems = [{ code: 'subscriptionMismatch', message: 'Members differ.' }];
  await Promise.all([member.hears('clockSkew'), member.hears('subscriptionMismatch')]);
  member.refusal = { code: 'noLeader', message: 'No leader.' };
  await member.hears('noLeader');
  await write('a');
  await member.sees(1);
  member.refusal = { code: 'unknownConsumerGroup', message: 'Not declared.' };
  await member.hears('unknownConsumerGroup');
  await eventually('the queue is free', async () => (await client.hget(OWNER, 'session')) === null);
  await write('b');
  member.refusal = null;
  await member.sees(2);
});
