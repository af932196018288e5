/** A topic with unread messages is deleted at its master, as `mqadmin deleteTopic` does, at any moment of a sample. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A } from '../../../core/state/broker-set-fixture.ts';
import { workerParts } from '../../worker/sampling/worker-parts.ts';
import { PLAIN } from './admin-broker.ts';
import { twoSets } from './two-sets.ts';

const OFFSET = 'orders@billing';
const LOSS = [{ topic: 'orders', consumerGroup: 'billing', messages: 3 }];

/** The first sample has seen that the group has three messages left to read. */
async function groupWithBacklog(t: TestContext) {
  const { master, node, time, clock, register } = await twoSets(t);
  master.showsAllQueues = true;
  master.groups.set('billing', {});
  master.consumers.set('billing', [{ clientId: 'invoices', holds: null }]);
  master.extents.set('orders', { minOffset: 0, maxOffset: 5 });
  master.offsets.set(OFFSET, 2);
  const openConnection = () => assert.fail('no Redis is asked');
  const { results, brokers } = workerParts(node, { redis: null, clock, openConnection });
  const job = { kind: 'rocketmq', set: BROKER_A } as const;
  /** Takes a sample, and returns its losses. */
  const sample = async () => {
    time.nowMs += GOVERNANCE_LIMITS.samplePeriodMs;
    await results.refresh({ job, nodes: [brokers.self] }, true);
    const read = results.read(job);
    const { vanished = [] } = read.ok ? read.value.value : assert.fail(read.refusal.message);
    return vanished.map(({ topic, consumerGroup, messages }) => ({ topic, consumerGroup, messages }));
  };
  const deleteTopic = (): void => {
    master.topics.delete('orders');
    master.extents.delete('orders');
    master.offsets.delete(OFFSET);
  };
  await sample();
  return { master, register, sample, deleteTopic };
}

for (const isCreatedAgain of [false, true])
  test(`a topic that is ${isCreatedAgain ? 'replaced' : 'deleted'} before any request of a sample is reported once`, async (t) => {
    const { master: counted } = await groupWithBacklog(t);
    for (let position = 0; position < counted.server.requests.length; position += 1) {
      const { master, sample, deleteTopic } = await groupWithBacklog(t);
      const usual = master.server.script;
      let answered = 0;
      master.server.script = (request, socket) => {
        if (answered === position) {
          deleteTopic();
          if (isCreatedAgain) master.topics.set('orders', PLAIN);
        }
        answered += 1;
        return usual?.(request, socket);
      };
      await sample();
      await sample();
      assert.deepEqual(await sample(), LOSS, `before request ${position}`);
    }
  });

test('a topic that the master has again, but has not registered yet, is reported', async (t) => {
  const { master, register, sample, deleteTopic } = await groupWithBacklog(t);
  deleteTopic();
  register(master);
  master.topics.set('orders', PLAIN);
  assert.deepEqual(await sample(), LOSS);
});

test('a topic that only the routes lack is no loss', async (t) => {
  const { master, register, sample } = await groupWithBacklog(t);
  master.topics.delete('orders');
  register(master);
  master.topics.set('orders', PLAIN);
  assert.deepEqual(await sample(), []);
});

test('a topic that the master refuses to show is no loss, and does not fail the sample', async (t) => {
  const { master, sample } = await groupWithBacklog(t);
  master.refusedCodes.add(ADMIN_REQUEST.getTopicStats);
  assert.deepEqual(await sample(), []);
});
