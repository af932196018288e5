import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { keyOf } from '../../http/fake-node.ts';
import { eventually } from '../../support/eventually.ts';
import { NAME, third } from '../events/group-life.ts';
import { openListener } from '../open-listener.ts';

test('ioredis resubscribes at a node that is not current without an unhandled rejection', async (t) => {
  const { port, node, ended } = await openListener(t);
  // The options of ioredis' failover detector, but for its pause of a minute. The runner fails a test that leaves a
  // rejection unhandled.
  const detector = new Redis({ port, protocol: 2, enableReadyCheck: false, retryStrategy: () => 10 });
  t.after(() => detector.disconnect());
  detector.on('error', () => undefined);
  await detector.subscribe('+switch-master');
  node.current = false;
  await eventually('the subscriber is accepted and disconnected again', () => ended.length >= 3);
  node.current = true;
  await eventually('the subscriber is back', async () => (await detector.ping()) !== 'PONG');
});

test('a node that is cut off keeps only the subscribers who see a master that it proves', async (t) => {
  const { client, node, ended } = await openListener(t, [
    { name: 'shop', password: 'x', groups: ['orders-b'], idc: null },
  ]);
  node.current = false;
  node.standings.set(keyOf(NAME), { kind: 'proven', master: third });
  await (await client()).ask('SUBSCRIBE', '+switch-master');
  await eventually('the earlier subscriber is disconnected', () => ended.length === 1);

  const served = await client();
  const unserved = await client();
  await served.ask('SUBSCRIBE', '+switch-master');
  await unserved.ask('AUTH', 'shop', 'x');
  assert.match(await unserved.ask('PSUBSCRIBE', '*'), /^\*3\r\n\$10\r\npsubscribe/);
  await unserved.until(() => unserved.socket.closed);
  assert.match(await served.ask('PING'), /pong/);
  assert.deepEqual(ended, [1, 1]);
});
