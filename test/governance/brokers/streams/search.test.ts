/** The search for keys and for text in bodies, on real servers. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { v7 } from 'uuid';
import { z } from 'zod';
import { SEARCH_LIMITS } from '../../../../src/core/primitives/message-life.ts';
import { delayedKey, SCHEDULE_SCRIPT } from '../../../../src/core/streams/delayed.ts';
import { DEAD_LETTER_FIELDS, deadLettersKey } from '../../../../src/core/streams/keys.ts';
import { askMetered } from '../../../../src/governance/brokers/streams/messages/metering.ts';
import { openMaster } from '../../../../src/governance/brokers/streams/sample.ts';
import type { SearchQuery } from '../../../../src/governance/topics/messages/views.ts';
import { keyOf } from '../../../http/fake-node.ts';
import { messageViewsOf, searchAll } from '../../worker/messages/fixture.ts';
import { fill, queue, readUpTo, streamsFixture } from './fixture.ts';

async function orders(t: TestContext) {
  const fixture = await streamsFixture(t);
  const views = messageViewsOf(fixture.node, fixture.brokerPorts);
  return {
    ...fixture,
    add: (id: string, body: string | Buffer) => fixture.a.xadd(queue(0), '*', 'id', id, 'body', body),
    find: (text: string, more: Partial<SearchQuery> = {}) =>
      searchAll(views, { text, inBodies: true, ...more }),
  };
}

it('finds any text anywhere in a body, and says when it has not looked there', async (t) => {
  const { add, find } = await orders(t);
  const quoted = v7();
  await add('json', '{"order":4711}');
  await add('far', Buffer.concat([Buffer.alloc(500_000, Buffer.from([0, 0xff])), Buffer.from('4711')]));
  await add('signs', '订单 [a]*%d');
  await add(quoted, 'a question');
  await add('reply', `the answer to ${quoted}`);
  const found = await find('4711');
  assert.deepEqual(found.ids, ['json', 'far']);
  assert.match(found.notes, /for the last hour only/);
  assert.doesNotMatch(found.notes, /Bodies were not/);
  assert.deepEqual((await find('单 [a]*%d')).ids, ['signs']);
  assert.deepEqual((await find('47.1')).ids, []);
  assert.deepEqual((await find(quoted, { limit: 1 })).ids, [quoted, 'reply']);
  const byKey = await find('4711', { inBodies: false });
  assert.deepEqual(byKey.ids, []);
  assert.match(byKey.notes, /Bodies were not searched/);
});

it('looks into delayed messages and dead letters, but into no body for a caller who may not read it', async (t) => {
  const { a, add, find } = await orders(t);
  await add('queued', 'order 4711');
  await a.eval(
    SCHEDULE_SCRIPT,
    1,
    delayedKey('default'),
    60_000,
    queue(0),
    'id',
    'später',
    'body',
    'order 4711',
  );
  await readUpTo(a, queue(0), 'billing', 0);
  const letters = deadLettersKey('default', 'orders', 'billing');
  await a.xadd(letters, '*', 'id', 'dead', 'body', 'order 4711', DEAD_LETTER_FIELDS.entryId, '1-0');
  assert.deepEqual((await find('4711')).ids, ['später', 'dead', 'queued']);
  const reader = ['default/spy'];
  const rightGuess = await find('4711', { reader });
  assert.deepEqual(rightGuess, await find('4712', { reader }));
  assert.match(rightGuess.notes, /only ids were compared/);
  assert.deepEqual((await find('später', { reader })).ids, ['später']);
});

it('finds a key on both sides of the end of a script, and takes no other field for a key', async (t) => {
  const { a, add, find } = await orders(t);
  const { entries } = SEARCH_LIMITS.perScript;
  const wanted = [1, entries, entries + 1, 2 * entries + 1];
  const filling = a.pipeline();
  for (let nth = 1; nth <= 2 * entries + 1; nth += 1)
    filling.xadd(queue(0), '*', 'id', nth, 'body', 'an order', 'key', wanted.includes(nth) ? 'k7' : 'k77');
  await filling.exec();
  await add('quoting', 'k7');
  assert.deepEqual((await find('k7', { inBodies: false })).ids, wanted.map(String));
  assert.deepEqual((await find('k7', { inBodies: false, reader: ['default/spy'] })).ids, []);
});

it("is charged with the master's processor time, and not with the time that it waits", async (t) => {
  const { node, a, brokerPorts } = await orders(t);
  await fill(a, queue(0), 1);
  const ports = { ...brokerPorts, self: node.status().node };
  const opened = await openMaster(ports, keyOf('orders-a'), { state: node.state() });
  assert.ok(opened.ok);
  const { session } = opened.value;
  t.after(() => session.close());
  const hourMs = 3_600_000;
  let nowMs = 0;
  const slowClock = { nowMs: () => (nowMs += hourMs) };
  const costOf = async (...command: string[]): Promise<number> =>
    (await askMetered(session, slowClock, command, z.unknown())).costMs;
  const workMs = await costOf('EVAL', 'for n = 1, 10000000 do end', '0');
  assert.ok(workMs > 1 && workMs < hourMs, `${workMs} ms for a loop`);
  const waitMs = await costOf('XREAD', 'BLOCK', '200', 'STREAMS', queue(0), '$');
  assert.ok(waitMs < 100, `${waitMs} ms for a wait`);
  session.close();
  assert.equal(await costOf('TIME'), hourMs);
});

it('reads large bodies in scripts of at most 2 MiB', async (t) => {
  const { a, sent, find } = await orders(t);
  await fill(a, queue(0), 40, 512 * 1024);
  await find('4711', { fromWallMs: 0 });
  assert.ok(sent.filter((command) => command.includes('4711')).length >= 10);
});

it('names the setting by which a message may have been removed', async (t) => {
  const { a, find } = await orders(t);
  await fill(a, queue(0), 2);
  assert.doesNotMatch((await find('4711')).notes, /keepAcknowledged/);
  await a.xtrim(queue(0), 'MAXLEN', 1);
  assert.match((await find('4711')).notes, /reaches back to 1970.*retention\.keepAcknowledged/);
  assert.match((await find('4711', { topic: undefined })).notes, /keepAcknowledged.*10 minutes/);
});

it('says since when a topic is complete, after a change has removed queues', async (t) => {
  const { node, a, add, find } = await orders(t);
  await add('left', 'order 1');
  assert.match((await find('4711')).notes, /Retention has removed nothing/);
  const topic = node.store.topics.get('default/orders') ?? assert.fail();
  node.store.topics.set('default/orders', { ...topic, completeSinceWallMs: 86_400_000 });
  const { notes } = await find('4711');
  assert.match(notes, /orders is complete only since 1970-01-02T00:00:00.000Z, when a change of its queues/);
  assert.doesNotMatch(notes, /Retention has removed/);
  await add('newer', 'order 2');
  await a.xtrim(queue(0), 'MAXLEN', 1);
  assert.match((await find('4711')).notes, /complete only since .* reaches back to 2/);
});
