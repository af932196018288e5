/** Consumers of batches through a failover and a handover, on a real tier. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gate } from '../sdk/consuming/member-stage.ts';
import { BatchBooks } from '../support/batch-books.ts';
import { eventually } from '../support/eventually.ts';
import { declareConsumerGroup, prepareGround, takenByLeader } from '../support/ground.ts';
import { long } from '../support/long.ts';

const GROUP = 'orders-a';
const BATCH_SIZE = 1_500;

test(
  'the master is killed while batches run: nothing is lost, and each key stays in order',
  long('operations'),
  async (t) => {
    const ground = await prepareGround({ layout: [{ group: GROUP, sites: ['idc-a', 'idc-b', 'idc-a'] }] });
    t.after(() => ground.close());
    const body = { name: 'ledger', order: true, queues: [{ group: GROUP, readQueues: 2, writeQueues: 2 }] };
    await takenByLeader(() => ground.admin.call('topicAdd', { body }), 'topic add');
    await declareConsumerGroup(ground.admin, body.name);
    await using books = new BatchBooks({ nodes: ground.tier.urls, idc: 'idc-a' }, body.name);
    await books.send(10_000);

    const { opened, open } = gate();
    const first = books.join(BATCH_SIZE, async () => (books.sizes.length > 2 ? opened : undefined));
    await eventually('a batch hangs', () => books.sizes.length > 2);
    await ground.groups[0]?.servers[0]?.redis.kill();
    await books.send(1_000);
    books.join(BATCH_SIZE);
    open();
    await books.send(1_000);
    await first.close();
    await books.send(1_000);
    await books.settled();

    assert.notEqual((await ground.group(GROUP)).master?.replica, `${GROUP}-1`);
    assert.deepEqual([books.early, [...books.deadLetters]], [[], []]);
    t.diagnostic(books.describe());
  },
);
