/** What clients and operators get for a group of the example broker. Its faults are rows of the fault table. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { allocationAnswerSchema } from '../../src/contract/allocation.ts';
import type { GroupDetail } from '../../src/contract/groups.ts';
import type { RouteAnswer } from '../../src/contract/routes.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { eventually } from '../support/eventually.ts';
import { type ExampleBroker, LOG_GROUP, startExampleBrokers } from '../support/example-brokers.ts';
import { isWhole, operate, TOPIC } from '../support/ground.ts';
import { startTier, type Tier } from '../support/tier.ts';

let tier: Tier;
let brokers: readonly ExampleBroker[] = [];

before(async () => {
  tier = await startTier();
  brokers = await startExampleBrokers(tier);
  await eventually('the group is whole', async () =>
    isWhole((await tier.call('GET', `/v1/groups/${LOG_GROUP}`)).body as GroupDetail),
  );
});

after(async () => {
  await Promise.all(brokers.map((broker) => broker.kill()));
  await tier.close();
});

test('the SDK says that it cannot write to such a broker', async (t) => {
  const producer = new Producer({ nodes: tier.urls, idc: 'idc-a' });
  t.after(() => producer.close());
  assert.match(JSON.stringify(await producer.send(TOPIC, { body: 'x' })), /refused.*register by heartbeat/);
});

test('the SDK says that it cannot read from such a broker, and does not connect to it', async (t) => {
  await operate({ tier }, `consumer-group add readers --topic ${TOPIC}`);
  const events: string[] = [];
  const consumer = new Consumer({
    nodes: tier.urls,
    idc: 'idc-a',
    topic: TOPIC,
    consumerGroup: 'readers',
    handler: () => undefined,
    onEvent: (event) => events.push(JSON.stringify(event)),
  });
  t.after(() => consumer.close());
  consumer.start();
  const afterAllocation = (): string[] =>
    events.slice(events.findIndex((event) => event.includes('"queue":0')));
  await eventually(
    'two refusals',
    () => afterAllocation().filter((event) => /cannot read.*by heartbeat/.test(event)).length >= 2,
  );
  assert.doesNotMatch(events.join('\n'), /disconnected/);
});

test('queues go to the member in the IDC of the master', async () => {
  const { body } = await tier.call('GET', `/v1/allocation/${TOPIC}?members=near@idc-a,far@idc-b`);
  const { assignments } = allocationAnswerSchema.parse(body);
  assert.deepEqual(Object.fromEntries(assignments.map(({ member, queues }) => [member, queues.length])), {
    near: 4,
    far: 0,
  });
});

test('what-if predicts the failover to the other IDC', async () => {
  assert.match(
    await operate({ tier }, 'what-if idc-a'),
    /logs +fails over.*logs-1 \(idc-a\) +logs-3 \(idc-b\) +nothing/,
  );
});

test("an evacuation moves the master to the other IDC, and the topic's route follows", async () => {
  await operate({ tier }, 'idc evacuate idc-a');
  await eventually('the route names the new master', async () => {
    const { body } = await tier.call('GET', `/v1/routes/${TOPIC}`);
    return (body as RouteAnswer).groups[0]?.master?.replica === `${LOG_GROUP}-3`;
  });
});
