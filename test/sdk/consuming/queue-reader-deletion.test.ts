/**
 * Tests what a consumer reports to its application and to the leader when the keys of its queue are deleted on a real
 * Redis server.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { missedByConsumersNote } from '../../../src/core/streams/keys.ts';
import { eventually } from '../../support/eventually.ts';
import { GROUP, gate, OWNER, QUEUE, STREAM, startStage } from './member-stage.ts';

const { key, field } = missedByConsumersNote('default', QUEUE.topic);

/** Starts a member whose handler is blocked on the first of three ordered messages. */
async function withBacklog(t: TestContext) {
  const stage = await startStage(t, { order: true });
  const slow = gate();
  await stage.write('a', 'b', 'c');
  const member = stage.join({ handler: () => slow.opened, times: { leaseMs: 3_600_000 } });
  await member.sees(1);
  const readsOn = async (): Promise<void> => {
    slow.open();
    await stage.write('later');
    await eventually('reading goes on', () => member.bodies.includes('later'));
  };
  return { client: stage.client, member, readsOn };
}

test('after FLUSHALL a member reports the deletion to its application and the leader, and does not blame itself', async (t) => {
  const { client, member, readsOn } = await withBacklog(t);
  await client.flushall();
  assert.match(await member.hears('messagesTrimmed'), /was deleted, with at least [12] message.*FLUSHALL/);
  assert.doesNotMatch(member.detailsOf('staleGeneration').join(), /event loop|Another member/);
  assert.match((await client.hget(key, field)) ?? '', /^[12]$/);
  await readsOn();
});

test('a consumer group that is removed from an intact Stream is no loss', async (t) => {
  const { client, member, readsOn } = await withBacklog(t);
  await client.multi().del(OWNER).xgroup('DESTROY', STREAM, GROUP).exec();
  await readsOn();
  assert.deepEqual(member.detailsOf('messagesTrimmed'), []);
  assert.equal(await client.exists(key), 0);
});
