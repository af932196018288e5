import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import type { BrokerHost } from '../../../../src/governance/brokers/host.ts';
import {
  keepClosed,
  remainder,
  type SetKeeper,
  setWritable,
} from '../../../../src/governance/brokers/rocketmq/side.ts';
import type { Closing } from '../../../../src/governance/topics/closings.ts';
import type { DelayLevelEnds, Side } from '../../../../src/governance/topics/sides.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../support/eventually.ts';
import { AdminBroker, PLAIN } from './admin-broker.ts';

const SET = 'broker-a';
const OLD_SIDE = {
  topic: 'orders',
  places: [{ group: SET }],
  queues: [],
  readers: [],
  isOrdered: true,
  change: { phase: 'draining' },
} as unknown as Side;

async function brokerSet(t: TestContext) {
  const master = await AdminBroker.start(t, SET);
  const slave = await AdminBroker.start(t, SET);
  const addresses = { masterAddress: master.server.address, slaveAddresses: [slave.server.address] };
  const host = {
    node: { setBrokers: async () => accepted({ cluster: 'lab', ...addresses }) },
    brokers: {
      accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
      mayDial: () => true,
    },
  } as unknown as BrokerHost;
  return { master, slave, host };
}

test('a message with a delay level holds a move up until the master has delivered it', async (t) => {
  const { master, host } = await brokerSet(t);
  const read = async (delayedUpTo?: DelayLevelEnds) => {
    const found = await remainder(host, OLD_SIDE, undefined, delayedUpTo);
    assert.ok(found.ok, JSON.stringify(found));
    return found.value;
  };
  master.delayed.written = 2;
  const { obstacles, delayEnds } = await read();
  assert.match(obstacles.join(), /has yet to deliver 2 delayed messages/);

  Object.assign(master.delayed, { written: 9, delivered: 2 });
  assert.deepEqual((await read(delayEnds)).obstacles, []);
  // A new master may lack the last messages of the former one.
  Object.assign(master.delayed, { written: 1, delivered: 1 });
  assert.deepEqual((await read(delayEnds)).obstacles, []);
});

test('a topic is not closed until a slave that refuses the request has copied the permission', async (t) => {
  const { master, slave, host } = await brokerSet(t);
  slave.refusedCodes.add(ADMIN_REQUEST.updateTopic);
  let hasEnded = false;
  const closing = setWritable(host, {} as SetKeeper, OLD_SIDE, false).finally(() => {
    hasEnded = true;
  });
  await eventually(
    'the slave is compared with its master a second time',
    async () => hasEnded || slave.count(ADMIN_REQUEST.getAllGroups) >= 2,
  );
  assert.equal(hasEnded, false);
  slave.topics.set('orders', master.topics.get('orders') ?? PLAIN);
  assert.ok((await closing).ok);
});

test('the old topic of a finished move is closed again, but not created again', async (t) => {
  const { master, host } = await brokerSet(t);
  const keeper: SetKeeper = { reconcile: assert.fail, lastResult: () => refused('stale', 'No result yet.') };
  const closing = { reason: 'left', side: { ...OLD_SIDE, change: undefined } } as Closing;
  assert.deepEqual(await keepClosed(host, keeper, closing), accepted({ found: 'open' }));
  assert.deepEqual(await keepClosed(host, keeper, closing), accepted({ found: 'closed' }));
  master.topics.delete('orders');
  assert.deepEqual(await keepClosed(host, keeper, closing), accepted({ found: 'deleted' }));
});
