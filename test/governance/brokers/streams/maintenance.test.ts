/** Trimming, retention limits, delayed messages and their alerts, on real servers. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Redis } from 'ioredis';
import { incarnation, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { delayedKey, SCHEDULE_SCRIPT } from '../../../../src/core/streams/delayed.ts';
import { deadLettersKey } from '../../../../src/core/streams/keys.ts';
import { TRIM_SCRIPT } from '../../../../src/core/streams/trimming.ts';
import { MAINTENANCE_TIMING, STREAM_LIMITS } from '../../../../src/governance/brokers/streams/limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { changeGroup, fill, queue, readUpTo, streamsFixture } from './fixture.ts';

const holds = (client: Redis, key: string, length: number): Promise<unknown> =>
  eventually(`${key} holds ${length}`, async () => assert.equal(await client.xlen(key), length));

const figure = async (client: Redis, name: string): Promise<number> =>
  Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await client.info())?.[1] ?? assert.fail(name));

const hasUser = async (client: Redis): Promise<boolean> =>
  String(await client.acl('USERS')).includes('pollux-streams');

describe('trimming', () => {
  it('stops at what is pending, at what is unread, and at what is young', async (t) => {
    const { a, start, rounds, retain } = await streamsFixture(t);
    await fill(a, queue(0), 1_000);
    await a.xadd(queue(0), '*', 'body', 'young');
    await readUpTo(a, queue(0), 'audit', 950);
    await readUpTo(a, queue(0), 'billing', 98);
    await a.xreadgroup('GROUP', 'billing', 'one', 'COUNT', 1, 'STREAMS', queue(0), '>');
    await a.xgroup('SETID', queue(0), 'billing', '$');
    start();
    await holds(a, queue(0), 903);
    await a.xack(queue(0), 'billing', '99-0');
    await holds(a, queue(0), 51);
    await a.xgroup('SETID', queue(0), 'audit', '$');
    await rounds();
    await holds(a, queue(0), 1);
    retain({ keepAcknowledgedMs: 0 });
    await holds(a, queue(0), 0);
  });

  it("keeps acknowledged messages for a time that is newer than the worker's copy of the state", async (t) => {
    const { a, node, topic, start, rounds, retain, laggingMirror } = await streamsFixture(t);
    // With queues on one master only, the first round trims without waiting for another master.
    node.store.topics.set('default/orders', { ...topic(), queues: topic().queues.slice(0, 1) });
    await fill(a, queue(0), 10);
    retain({ keepAcknowledgedMs: 0 });
    const mirror = await laggingMirror();
    retain({ keepAcknowledgedMs: 3_600_000 });
    await a.xadd(queue(0), `${Date.now() - 60_000}-0`, 'body', 'one minute old');
    await readUpTo(a, queue(0), 'billing', '$');
    start(assert.ifError, mirror);
    await holds(a, queue(0), 1);
    await rounds();
    assert.equal(await a.xlen(queue(0)), 1);
  });

  it('is held by a group on another master, until that one is forgotten', async (t) => {
    const { a, b, start, alert, alerts, port, topic } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await readUpTo(a, queue(0), 'billing', '$');
    await readUpTo(b, queue(3), 'old', 0);
    await b.hset(`${queue(3)}:owner:old`, 'generation', 1);
    start();
    await alert('retentionHeld', /old \(not declared\).*: pollux topic retention forget orders old$/);
    assert.equal(await a.xlen(queue(0)), 10);
    assert.deepEqual(await port.forget({ topic: topic(), consumerGroup: 'old' }), {
      ok: true,
      value: { queues: 1 },
    });
    await holds(a, queue(0), 0);
    assert.deepEqual(await b.keys('*'), [queue(3)]);
    await eventually('no alert', () => assert.deepEqual(alerts(), {}));
  });

  it('is held by a declared group that has never read', async (t) => {
    const { a, start, alert, declare } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await readUpTo(a, queue(0), 'billing', '$');
    declare('reports', 'finance');
    start();
    await alert('retentionHeld', /reports \(owner: finance\)/);
    assert.equal(await a.xlen(queue(0)), 10);
  });

  it("reports an exception as that topic's failure, and goes on", async (t) => {
    const { a, start, alert, time, retain } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await readUpTo(a, queue(0), 'billing', '$');
    retain({
      get keepAcknowledgedMs(): number {
        throw new TypeError('a planted bug');
      },
    });
    time.perReadingMs = 5_000;
    const bugs: unknown[] = [];
    start((error) => bugs.push(error));
    await alert('upkeepFails', /Topic orders is not trimmed.*a planted bug/);
    assert.ok(bugs[0] instanceof TypeError);
    retain({ keepAcknowledgedMs: 0 });
    await holds(a, queue(0), 0);
  });

  it('waits for a master whose groups are not known, and says so', async (t) => {
    const { a, serverB, start, alert, time } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await readUpTo(a, queue(0), 'billing', '$');
    await serverB.kill();
    time.perReadingMs = 5_000;
    start();
    await alert('upkeepFails', /orders is not trimmed.*on default\/orders-b are not known/);
    assert.equal(await a.xlen(queue(0)), 10);
  });

  it('keeps a Stream without groups, and takes a bounded part in one script', async (t) => {
    const { a } = await streamsFixture(t);
    await fill(a, queue(0), 25_000);
    const trim = () => a.eval(TRIM_SCRIPT, 1, queue(0), `${Date.now()}-0`);
    assert.deepEqual(await trim(), [0, 0, '1-0', null, '25000-0']);
    await readUpTo(a, queue(0), 'billing', '$');
    const ahead = await a.eval(TRIM_SCRIPT, 1, queue(0), Date.now() + 3_600_000);
    assert.deepEqual(ahead, [0, 0, null, null, '25000-0'], 'a time that the clock has jumped back from');
    assert.deepEqual(await trim(), [10_000, 1, null, null, '25000-0']);
  });
});

describe('a retention limit', () => {
  it('by age drops only after its notice, and counts what was not acknowledged', async (t) => {
    const { a, start, alert, rounds, retain, time } = await streamsFixture(t);
    await fill(a, queue(0), 12_000);
    await a.xadd(queue(0), '*', 'body', 'young');
    await readUpTo(a, queue(0), 'billing', 500);
    retain({ maxAgeMs: 3_600_000 });
    start();
    await alert('retentionNearLimit', /age limit.*billing.*--max-age/);
    time.nowMs += MAINTENANCE_TIMING.noticeMs - 1;
    await rounds();
    assert.equal(await a.xlen(queue(0)), 11_501);
    await a.config('SET', 'maxmemory', '1');
    time.nowMs += 1;
    await alert('messagesDropped', /dropped 11500 /);
    assert.equal(await a.xlen(queue(0)), 1);
    assert.equal(await a.hget(`${queue(0)}:dropped`, 'messages'), '11500');
  });

  it('by size cuts the large queue, and no more than it must', async (t) => {
    const { a, start, alert, rounds, retain, time } = await streamsFixture(t);
    await fill(a, queue(0), 30, 100_000);
    await Promise.all(Array.from({ length: 500 }, () => a.xadd(queue(0), '*', 'body', 'small')));
    await fill(a, queue(1), 100, 100);
    retain({ maxBytes: 1_500_000 });
    start();
    await alert('retentionNearLimit', /size limit.*No consumer group reads the topic/);
    time.nowMs += MAINTENANCE_TIMING.noticeMs;
    await alert('messagesDropped', /has dropped/);
    await rounds();
    const large = (await a.xlen(queue(0))) - 500;
    assert.ok(large >= 10 && large < 15, `${large} large messages are left`);
    assert.equal(await a.xlen(queue(1)), 100);
  });

  it('drops nothing once it is raised, and takes acknowledged messages without an alert', async (t) => {
    const { a, start, alert, alerts, rounds, retain, time } = await streamsFixture(t);
    await Promise.all(Array.from({ length: 200 }, () => a.xadd(queue(0), '*', 'body', 'x'.repeat(1_000))));
    retain({ maxBytes: 100_000 });
    start();
    await alert('retentionNearLimit', /--max-bytes/);
    retain({ maxBytes: 1_000_000 });
    time.nowMs += MAINTENANCE_TIMING.noticeMs;
    await rounds();
    assert.equal(await a.xlen(queue(0)), 200);
    await readUpTo(a, queue(0), 'billing', '$');
    retain({ maxBytes: 100_000 });
    await holds(a, queue(0), 0);
    await rounds();
    assert.deepEqual(alerts(), {});
  });
});

describe('sizes', () => {
  /** With a block for each message, a few MB have as many blocks as a large queue. */
  const SMALL_BLOCKS = ['stream-node-max-entries 1'];
  const append = (client: Redis, key: string, count: number, bytes: number): Promise<unknown> =>
    client.eval(
      "for n = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'body', ARGV[2]) end",
      1,
      key,
      count,
      'x'.repeat(bytes),
    );

  it('counts large messages behind many small ones against the limit', async (t) => {
    const { a, start, alert, retain } = await streamsFixture(t, SMALL_BLOCKS);
    await append(a, queue(0), 26_000, 1);
    await append(a, queue(0), 40, 1_000_000);
    retain({ maxBytes: 40_000_000 });
    start();
    await alert('retentionNearLimit', /size limit/);
  });

  it('drops nothing below the limit because the oldest messages are large', async (t) => {
    const { a, start, alerts, rounds, retain, time } = await streamsFixture(t, SMALL_BLOCKS);
    await append(a, queue(0), 20, 1_000_000);
    await append(a, queue(0), 100_000, 1);
    const bytes = Number(await a.memory('USAGE', queue(0), 'SAMPLES', 0));
    retain({ maxBytes: bytes + 30_000_000 });
    start();
    await rounds();
    time.nowMs += MAINTENANCE_TIMING.noticeMs;
    await rounds();
    assert.deepEqual([await a.xlen(queue(0)), alerts()['messagesDropped']], [100_020, undefined]);
  });

  it('measures a large queue less often, and drops only after a new measurement', async (t) => {
    const { a, start, alert, rounds, retain, sent, time } = await streamsFixture(t);
    const measurements = (): number => sent.filter(([name]) => name === 'MEMORY').length;
    await append(a, queue(0), 110, STREAM_LIMITS.measuredBytesPerSecond / 100);
    retain({ maxBytes: STREAM_LIMITS.measuredBytesPerSecond * 1.1 });
    start();
    await alert('retentionNearLimit', /size limit/);
    await rounds();
    assert.equal(measurements(), 1);
    time.nowMs += MAINTENANCE_TIMING.noticeMs;
    await alert('messagesDropped', /has dropped/);
    await rounds();
    const left = await a.xlen(queue(0));
    assert.ok(left >= 100 && left < 110, `${left} messages are left`);
    assert.equal(measurements(), 2);
  });

  it('alerts on the real size of fewer dead letters than it alerts on by count', async (t) => {
    const { a, start, alert } = await streamsFixture(t, SMALL_BLOCKS);
    const dead = deadLettersKey('default', 'orders', 'billing');
    await readUpTo(a, queue(0), 'billing', 0);
    await append(a, dead, STREAM_LIMITS.deadLettersForAlert.count - 22, 1);
    await append(a, dead, 20, 1_000_000);
    await append(a, dead, 1, 1);
    start();
    await alert('deadLettersPileUp', /billing/);
  });
});

describe('the maintenance', () => {
  it('names why memory is short, and frees it on a full server', async (t) => {
    const { a, start, alert, alerts, retain } = await streamsFixture(t);
    await fill(a, queue(0), 2_000, 4_000);
    const usedBytes = await figure(a, 'used_memory');
    await a.config('SET', 'maxmemory', Math.round(usedBytes * 1.2), 'maxmemory-policy', 'allkeys-lru');
    retain({ keepAcknowledgedMs: Date.now() * 2 });
    start();
    await alert('memoryNearLimit', /Topic orders takes [\d.]+ MiB. No consumer group reads it/);
    await alert('evictsQueues', /maxmemory-policy=noeviction/);
    await readUpTo(a, queue(0), 'billing', 0);
    await a.config('SET', 'maxmemory-policy', 'noeviction', 'maxmemory', Math.round(usedBytes * 0.7));
    await alert('memoryNearLimit', /billing \(not declared\) has not acknowledged/);
    await a.xgroup('SETID', queue(0), 'billing', '$');
    await alert('memoryNearLimit', /--keep-acknowledged/);
    assert.deepEqual(Object.keys(alerts()), ['memoryNearLimit']);
    retain({});
    await holds(a, queue(0), 0);
    await eventually('no alert', () => assert.deepEqual(alerts(), {}));
    assert.doesNotMatch(await a.info('errorstats'), /OOM/);
  });

  it('says that scripts are forbidden', async (t) => {
    const { a, start, alert, time } = await streamsFixture(t, ['rename-command EVAL ""']);
    await a.xadd(queue(0), '1', 'body', 'x');
    await readUpTo(a, queue(0), 'billing', '$');
    time.perReadingMs = 5_000;
    start();
    await alert('upkeepFails', /not trimmed.*EVAL.*Remove rename-command/);
  });

  it('moves delayed messages when they are due, then writes nothing and provokes no error', async (t) => {
    const { a, start, rounds } = await streamsFixture(t);
    await readUpTo(a, queue(0), 'billing', 0);
    for (const delayMs of [0, 50, 3_600_000])
      await a.eval(SCHEDULE_SCRIPT, 1, delayedKey('default'), delayMs, queue(0), 'id', delayMs);
    const errors = await figure(a, 'total_error_replies');
    start();
    await holds(a, queue(0), 2);
    const changes = await figure(a, 'rdb_changes_since_last_save');
    await rounds();
    assert.equal(await figure(a, 'rdb_changes_since_last_save'), changes);
    assert.equal(await figure(a, 'total_error_replies'), errors);
  });

  it('makes no user on a server without keys, on another process, or in a watched group', async (t) => {
    const { a, b, node, start, rounds } = await streamsFixture(t);
    await fill(b, queue(0), 1);
    changeGroup(node, 'orders-b', () => ({ watchOnly: true }));
    const connections = await figure(b, 'total_connections_received');
    start();
    await rounds();
    assert.equal(await hasUser(a), false);
    assert.equal(await figure(b, 'total_connections_received'), connections);
    changeGroup(node, 'orders-b', ({ replicas }) => ({
      watchOnly: false,
      replicas: replicas.map((one) => ({ ...one, incarnation: incarnation('another') })),
    }));
    await eventually(
      'two looks',
      async () => (await figure(b, 'total_connections_received')) > connections + 1,
    );
    assert.equal(await hasUser(b), false);
  });

  it('reaches the last of many topics within its budget', async (t) => {
    const { a, node, start, sent, topic } = await streamsFixture(t);
    for (let number = 1; number <= 2_000; number += 1)
      node.store.topics.set(`default/t${number}`, { ...topic(), name: topicName(`t${number}`) });
    const last = 'pollux:default:{t2000}:0';
    await fill(a, last, 10);
    await readUpTo(a, last, 'billing', '$');
    start();
    await holds(a, last, 0);
    const rounds = sent
      .map(([name]) => (name === 'INFO' ? ' ' : 'x'))
      .join('')
      .split(' ');
    assert.ok(rounds.every(({ length }) => length < STREAM_LIMITS.queuesPerRound / 4));
  });
});
