/** Listing and cancelling delayed messages, from the command line to real servers. */
import assert from 'node:assert/strict';
import { after, it, type TestContext } from 'node:test';
import type { Redis } from 'ioredis';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { delayedKeys, SCHEDULE_SCRIPT } from '../../../../src/core/streams/delayed.ts';
import { streamKey } from '../../../../src/core/streams/keys.ts';
import type { GovernancePort } from '../../../../src/governance/worker/governance-port.ts';
import { runLine } from '../../../cli/run-against.ts';
import { IDLE_GOVERNANCE } from '../../../http/fake-governance.ts';
import { TOKEN } from '../../../http/fake-node.ts';
import { closeListeners, openListener } from '../../../http/listener-fixture.ts';
import { messageViewsOf, searchAll } from '../../worker/messages/fixture.ts';
import { changeGroup, queue, streamsFixture } from './fixture.ts';

after(closeListeners);

const HOUR_MS = 3_600_000;
const [WAITING, SET_ASIDE] = delayedKeys('default');
const OTHER_TOPIC = streamKey('default', 'orders-2', 1);

const schedule = (master: Redis, id: string, hours: number, key = queue(1)) =>
  master.eval(SCHEDULE_SCRIPT, 1, WAITING, hours * HOUR_MS, key, 'id', id, 'key', 'k', 'body', `for ${id}`);

async function orders(t: TestContext) {
  const fixture = await streamsFixture(t);
  const views = messageViewsOf(fixture.node, fixture.brokerPorts);
  const governance: GovernancePort = {
    ...IDLE_GOVERNANCE,
    view: async (name, query) => accepted(await Reflect.get(views, String(name))(query)),
  };
  const listener = await openListener(fixture.node, undefined, undefined, undefined, { governance });
  const env = { POLLUX_NODES: listener.url, POLLUX_TOKEN: TOKEN };
  const message = (line: string) => runLine(['message', ...line.split(' '), '--topic', 'orders'], { env });
  return { ...fixture, views, listener, message };
}

it("lists one topic's messages by their due times, each once, among many of another topic", async (t) => {
  const { a, views, message } = await orders(t);
  await Promise.all(Array.from({ length: 1_500 }, (_, nth) => schedule(a, `other-${nth}`, 2, OTHER_TOPIC)));
  await schedule(a, 'first', 1);
  for (const id of 'abc') await schedule(a, id, 3);
  const dueWallMs = Date.now() + 24 * HOUR_MS;
  for (const member of await a.zrevrange(WAITING, 0, 2)) await a.zadd(WAITING, dueWallMs * 1_000, member);
  const list = (query: object) => searchAll(views, { delayed: true, ...query });
  for (const limit of [1, 2, 50]) assert.deepEqual((await list({ limit })).ids, ['first', 'a', 'b', 'c']);
  assert.deepEqual((await list({ untilWallMs: dueWallMs - HOUR_MS })).ids, ['first']);
  assert.deepEqual((await list({ fromWallMs: dueWallMs - HOUR_MS })).ids, ['a', 'b', 'c']);
  const byBody = { text: 'for b', inBodies: true };
  assert.equal((await list(byBody)).messages[0]?.delay?.position, `${dueWallMs}000`);
  assert.equal((await searchAll(views, byBody)).messages[0]?.delay?.position, `${dueWallMs}000`);
  assert.deepEqual((await list({ ...byBody, reader: ['default/spy'] })).ids, []);
  assert.match((await message('find --delayed')).stdout, /^DUE .*\n.* orders +first +k +delayed/);
  await a.rename(WAITING, SET_ASIDE);
  assert.match((await message('find --delayed')).stderr, /being rescheduled/);
});

it('cancels every copy of an id and nothing else, also on a full server', async (t) => {
  const { a, b, views, message } = await orders(t);
  await Promise.all([
    schedule(a, 'später', 1),
    schedule(b, 'später', 1),
    schedule(a, 'stays', 1),
    schedule(a, 'später', 1, OTHER_TOPIC),
  ]);
  for (const member of await a.zrevrange(WAITING, 0, -1)) await a.zadd(WAITING, 4e15, member);
  assert.match((await message('cancel k')).stderr, /nothing was cancelled/);
  await a.config('SET', 'maxmemory', '1');
  assert.match((await message('cancel später')).stdout, /^cancelled 2 delayed messages/);
  assert.deepEqual((await searchAll(views, { delayed: true })).ids, ['stays']);
  assert.equal(await a.zcard(WAITING), 2);
  assert.equal((await message('cancel später')).exit, 1);
});

it('reports no cancellation that it has not made, or that the slaves have not confirmed', async (t) => {
  const { a, node, listener, message } = await orders(t);
  await schedule(a, 'one', 1);
  const body = { id: 'one', group: 'orders-a', queue: 1, position: '1' };
  await listener.refusal('unknownRecord', '/v1/topics/orders/delayed-messages/cancel', { body });
  changeGroup(node, 'orders-a', ({ syncSets }) => ({
    syncSets: syncSets.map((set) => ({ ...set, rule: { kind: 'anyOf', k: 1 } })),
  }));
  assert.match((await message('cancel one')).stderr, /too few slaves have confirmed/);
});
