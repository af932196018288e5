/** `startFrom` applies only to a consumer group that is new to its topic. The topic has queues on two real masters. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Redis } from 'ioredis';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { eventually } from '../../support/eventually.ts';
import { routeGroup } from '../fake-node.ts';
import { fieldsOf, GROUP, QUEUE, STREAM, startMaster, startStage, type TestMember } from './member-stage.ts';

const LATEST = { startFrom: 'latest' } as const;
const IMPATIENT = { ...LATEST, times: { leaseMs: 400, startWaitMs: 0 } };
const ON_A = { ...QUEUE, queues: [0, 1] };
const ON_B = { ...ON_A, group: 'b' };
const A_DAY_MS = 86_400_000;

/** An entry of long ago, or a new one. */
const add = (client: Redis, queue: number, body: string, id: '1-0' | '*') =>
  client.xadd(streamKey('default', 'orders', queue), id, ...fieldsOf(body));

async function reads(member: TestMember, bodies: readonly string[]): Promise<void> {
  await eventually(`it has read ${bodies}`, () => bodies.every((body) => member.bodies.includes(body)));
  assert.deepEqual(member.bodies.toSorted(), bodies);
}

async function twoMasters(t: TestContext) {
  const stage = await startStage(t);
  const other = await startMaster();
  t.after(() => other.stop());
  const routeTo = (address: string | null): void =>
    stage.reroute({}, { groups: [routeGroup('a', stage.server.address), routeGroup('b', address)] });
  routeTo(other.address);
  return { ...stage, a: stage.client, b: other.client(), other, routeTo };
}

test('a new group replays nothing, whichever member comes first to a queue', async (t) => {
  const { a, b, join } = await twoMasters(t);
  for (const client of [a, b]) for (const queue of [0, 1]) await add(client, queue, 'history', '1-0');
  const first = join(LATEST);
  await eventually('it has claimed', () => first.report?.consumer?.held.length === 1);
  await Promise.all([add(a, 0, 'a0', '*'), add(a, 1, 'a1', '*'), add(b, 0, 'b0', '*'), add(b, 1, 'b1', '*')]);
  await reads(first, ['a0']);
  await reads(join(LATEST, { queues: [{ ...QUEUE, queues: [1] }, ON_B] }), ['a1', 'b0', 'b1']);
});

test('queues that appear later are read from their beginning', async (t) => {
  const { a, b, join, reroute, routeTo, other } = await twoMasters(t);
  reroute({ readQueues: 1, writeQueues: 1 });
  const first = join(LATEST);
  await eventually('it has claimed', () => first.report?.consumer?.held.length === 1);
  await first.member.close(60_000);
  routeTo(other.address);
  await Promise.all([add(a, 1, 'a1', '1-0'), add(b, 0, 'b0', '1-0')]);
  await reads(join(LATEST, { queues: [ON_A, ON_B] }), ['a1', 'b0']);
});

test('a group that an earlier release made on another master is not new, also while that one is away', async (t) => {
  const { a, b, join, routeTo, other } = await twoMasters(t);
  await b.xgroup('CREATE', STREAM, GROUP, '$', 'MKSTREAM');
  await add(a, 0, 'a0', '1-0');
  routeTo(null);
  const member = join({ ...IMPATIENT, startFrom: new Date() });
  assert.match(await member.hears('brokerUnreachable'), /orders is not read until.*master of b/);
  routeTo(other.address);
  await reads(member, ['a0']);
});

test('a master that stays out of reach does not hold a new group back for ever', async (t) => {
  const { a, join, other } = await twoMasters(t);
  await add(a, 0, 'history', '1-0');
  await other.client().acl('SETUSER', 'w-1', 'off');
  const member = join({ ...LATEST, times: { startWaitMs: 0 } });
  assert.match(await member.hears('notPermitted'), /counts as new/);
  await add(a, 0, 'a0', '*');
  await reads(member, ['a0']);
});

test('an id from the future makes `latest` neither replay nor skip', async (t) => {
  const { client, join, write } = await startStage(t);
  await client.xadd(STREAM, `${Date.now() + A_DAY_MS}-0`, ...fieldsOf('history'));
  await write('more history');
  // This message stands for one that arrives between the member's start and its first look at the queue.
  await client.xadd(STREAM, '*', 'id', 'new', 'born', Date.now() + A_DAY_MS, 'body', 'new');
  await reads(join(LATEST), ['new']);
});
