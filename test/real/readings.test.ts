/** Backlogs as the API of every node shows them, with real consumers and across a failover. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import type { FlowDetailAnswer } from '../../src/contract/flows.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../support/eventually.ts';
import {
  declareConsumerGroup,
  type Ground,
  prepareGround,
  TOPIC,
  taken,
  takenByLeader,
} from '../support/ground.ts';
import { longFile } from '../support/long.ts';

longFile('operations');

const STREAM = streamKey('default', TOPIC, 0);

let ground: Ground;

before(async () => {
  ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b', 'idc-b'] }],
    queuesPerGroup: 2,
  });
  for (const name of ['billing', 'audit']) await declareConsumerGroup(ground.admin, name);
});
after(() => ground.close());

async function atEveryNode(consumerGroup: string, check: (flow: FlowDetailAnswer) => void): Promise<void> {
  for (const url of ground.tier.urls) {
    const admin = new AdminClient({ nodes: [url], token: ground.tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
    await eventually(`${url} shows the flow of ${consumerGroup}`, async () => {
      const answer = await admin.call('flowGet', { query: { topic: TOPIC, consumerGroup } });
      if (answer.ok) check(answer.value);
      return answer.ok;
    });
  }
}

it('shows the right backlog just after a failover', async () => {
  const [first] = ground.groups[0]?.servers.map(({ redis }) => redis) ?? [];
  assert.ok(first);
  const master = first.client();
  await eventually('writes are taken', () => master.xgroup('CREATE', STREAM, 'billing', 0, 'MKSTREAM'));
  await master.eval(
    "for n = 1, 5000 do redis.call('XADD', KEYS[1], '*', 'id', n, 'born', 1, 'body', n) end",
    1,
    STREAM,
  );
  await master.xreadgroup('GROUP', 'billing', 'plain', 'COUNT', 3_000, 'STREAMS', STREAM, '>');
  const read = await master.xrange(STREAM, '-', '+', 'COUNT', 2_990);
  await master.xack(STREAM, 'billing', ...read.map(([id]) => id));
  await master.wait(2, 0);
  await atEveryNode('billing', ({ backlog }) => assert.equal(backlog, 2_010));

  await first.kill();
  await atEveryNode('billing', ({ queues, backlog }) => {
    assert.equal(queues[0]?.idc, 'idc-b');
    assert.equal(backlog, 2_010);
  });
});

it('names a consumer with its IDC as the reader, until it stops', async () => {
  const consumer = new Consumer({
    nodes: ground.tier.urls,
    idc: 'idc-b',
    consumerGroup: 'audit',
    member: 'audit-1',
    topics: [TOPIC],
    handler: () => undefined,
  });
  assert.ok(consumer.start().ok);
  const reader = [{ member: 'audit-1', idc: 'idc-b' }];
  try {
    await atEveryNode('audit', ({ members, queues }) =>
      assert.deepEqual([members, ...queues.map(({ readers }) => readers)], [reader, reader, reader]),
    );
  } finally {
    await consumer.close();
  }
  await atEveryNode('audit', ({ members, queues }) =>
    assert.deepEqual([members, ...queues.map(({ readers }) => readers)], [[], [], []]),
  );
});

it("shows the hot key and the dead letters of the SDK's traffic", async () => {
  const body = { name: 'mail', retry: { maxAttempts: 1, whenOrdered: 'putAside' } } as const;
  await takenByLeader(() => ground.admin.call('consumerGroupAdd', { body }), 'mail');
  const tier = { nodes: ground.tier.urls, idc: 'idc-b' };
  const producer = new Producer(tier);
  const consumer = new Consumer({
    ...tier,
    consumerGroup: 'mail',
    topics: [TOPIC],
    handler: ({ key }) => assert.notEqual(key, 'poison'),
    onEvent: () => undefined,
  });
  assert.ok(consumer.start().ok);
  try {
    assert.equal((await producer.send(TOPIC, { key: 'poison', body: 'x' })).kind, 'acknowledged');
    await eventually('the constant key is named', async () => {
      await producer.send(TOPIC, { key: 'constant', body: 'x' });
      const { topics } = taken(
        await ground.admin.call('topicRateList', { query: { topic: TOPIC } }),
        'rates',
      );
      return topics[0]?.hotKey?.key === 'constant' && (topics[0].writtenPerSecond ?? 0) > 0;
    });
    await atEveryNode('mail', ({ backlog, deadLetters }) => assert.deepEqual([backlog, deadLetters], [0, 1]));
  } finally {
    await Promise.all([producer.close(), consumer.close()]);
  }
});
