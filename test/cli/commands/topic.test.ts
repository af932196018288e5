/** `pollux topic add`: the declaration that is sent, and its warning. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { json } from '../../sdk/fake-node.ts';
import { runAgainst } from '../run-against.ts';

test('pollux topic add sends the declaration as it was typed', async () => {
  const line = ['topic', 'add', 'orders', '--queues', 'orders-a=8', '--queues', 'orders-b=8/4'];
  const said = await runAgainst(
    () => json({ kind: 'committed', index: 1 }, 201),
    [...line, '--order', '--near', 'strict', '--owner', 'shop', '--attribute', 'message.type=FIFO'],
  );
  assert.equal(said.exit, 0, said.stderr);
  assert.equal(
    said.stdout,
    "topic default/orders is declared; 'pollux topic route orders --idc IDC' shows its route\n",
  );
  assert.deepEqual(JSON.parse(said.requests[0]?.body ?? ''), {
    name: 'orders',
    queues: [
      { group: 'orders-a', readQueues: 8, writeQueues: 8 },
      { group: 'orders-b', readQueues: 8, writeQueues: 4 },
    ],
    permission: 'readWrite',
    order: true,
    near: 'strict',
    owner: 'shop',
    labels: {},
    attributes: { 'message.type': 'FIFO' },
  });
});

test('pollux topic add warns of queues that are written and not read', async () => {
  const line = ['topic', 'add', 'orders', '--queues', 'orders-a=2/4', '--queues', 'orders-b=4/2'];
  const said = await runAgainst(() => json({ kind: 'committed', index: 1 }, 201), line);
  assert.match(said.stdout, /\nwarning: on orders-a, .*: pollux topic set orders --queues orders-a=4\n$/);
});
