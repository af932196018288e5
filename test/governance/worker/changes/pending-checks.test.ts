import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type NodeName, nodeName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import type { PendingOrder } from '../../../../src/governance/brokers/rocketmq/pending/orders.ts';
import { pendingCheckOf } from '../../../../src/governance/worker/changes/pending-checks.ts';
import { PeerWorkers } from '../../../../src/governance/worker/peer-workers.ts';

const WITNESS = nodeName('witness');
const FIRST = nodeName('first');
const SECOND = nodeName('second');
const ORDER: PendingOrder = {
  cluster: 'lab',
  topic: 'orders',
  set: 'set-a',
  masterAddress: '127.0.0.1:10911',
  oldQueues: null,
  readers: ['billing'],
  isSdkTopic: false,
  stage: '1',
};
const FOUND = accepted({ obstacles: ['a dead letter'], isUndecided: false, cost: 1 });

test('a leading witness lets a node in an IDC read the messages, and waits if none does', async () => {
  const mayReadMessages = (node: NodeName): boolean => node !== WITNESS;
  const able = new Set([SECOND]);
  const asked: NodeName[] = [];
  const workers = new Map<NodeName, PeerWorkers>();
  for (const self of [WITNESS, FIRST, SECOND]) {
    const worker = new PeerWorkers({
      others: [WITNESS, FIRST, SECOND].filter((node) => node !== self),
      send: (to, bytes) => workers.get(to)?.receive(self, bytes),
      results: () => assert.fail('no job runs'),
      findInOwnTail: async () => null,
      async checkPendingHere(order) {
        asked.push(self);
        assert.deepEqual(order, ORDER);
        if (!able.has(self)) throw new Error('this release has no such call');
        return FOUND;
      },
      mayReadMessages,
      onProblem: () => undefined,
    });
    workers.set(self, worker);
  }
  const check = pendingCheckOf(
    { self: WITNESS, mayReadMessages },
    workers.get(WITNESS) ?? assert.fail(),
    () => assert.fail('the witness reads messages'),
  );
  assert.deepEqual([await check(ORDER), await check(ORDER)], [FOUND, FOUND]);
  assert.deepEqual(asked, [FIRST, SECOND, SECOND]);
  able.clear();
  assert.match(
    JSON.stringify(await check(ORDER)),
    /cannot tell whether set-a has pending.*no node in an IDC/,
  );
});
