import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import type { BrokerHost } from '../../../../src/governance/brokers/host.ts';
import { ownPendingCheck } from '../../../../src/governance/brokers/rocketmq/pending/orders.ts';
import {
  keepClosed,
  remainder,
  type SetKeeper,
  setWritable,
} from '../../../../src/governance/brokers/rocketmq/side.ts';
import type { Closing } from '../../../../src/governance/topics/closings.ts';
import type { Side } from '../../../../src/governance/topics/sides.ts';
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
    node: {
      setBrokers: async () => accepted({ cluster: 'lab', ...addresses }),
      setFacts: async () => accepted({ cluster: 'lab', ...addresses, settled: [] }),
    },
    brokers: {
      accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
      mayDial: () => true,
      clock: { now: () => ({ wallMs: 0 }) },
    },
  } as unknown as BrokerHost;
  return { master, slave, host };
}

test('a move to another kind of broker waits for delayed messages, open transactions and dead letters', async (t) => {
  const { master, host } = await brokerSet(t);
  const check = ownPendingCheck(host);
  const obstacles = async (upTo?: Map<number, number>): Promise<string> => {
    const side = { ...OLD_SIDE, cluster: 'lab', readers: ['billing'] };
    const found = await remainder(host, check, side, upTo);
    assert.ok(found.ok, JSON.stringify(found));
    return found.value.obstacles.join('\n');
  };
  master.store('SCHEDULE_TOPIC_XXXX', { properties: { REAL_TOPIC: 'orders' } }, 2);
  master.store('SCHEDULE_TOPIC_XXXX', { properties: { REAL_TOPIC: 'refunds' } }, 7);
  assert.match(await obstacles(), /has yet to deliver 2 delayed messages/);
  master.delayed.delivered = 2;
  assert.equal(await obstacles(), '');

  master.store('RMQ_SYS_TRANS_HALF_TOPIC', { properties: { REAL_TOPIC: 'orders' } });
  master.store('%DLQ%billing', { properties: { RETRY_TOPIC: 'orders' } });
  assert.match(await obstacles(), /1 open transaction.*\nbilling has 1 dead letter/);
  assert.equal(await obstacles(new Map()), '', 'an aborted move leaves the topic here');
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
