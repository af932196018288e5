/** A move closes a topic to the producers that know nothing of pollux. Its plan says so, and an abort lets them in again. */
import assert from 'node:assert/strict';
import { Admin, Producer } from '@platformatic/kafka';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import type { Check } from '../governance/results.ts';
import { checked, type Ground, PLACES } from './ground.ts';

type Case = { readonly kind: 'kafka' | 'rocketmq'; readonly order: boolean };
/**
 * `write` sends with a stock producer. On Kafka, `readAllButLast` commits the consumer group's offset just before the
 * last message. The group reads nothing otherwise.
 */
type Plain = { write(): Promise<boolean>; readAllButLast?(): Promise<unknown> };

const CASES: readonly Case[] = [
  { kind: 'kafka', order: false },
  { kind: 'kafka', order: true },
  { kind: 'rocketmq', order: false },
  { kind: 'rocketmq', order: true },
];

async function tryAbort(ground: Ground, topic: string, { kind, order }: Case, plain: Plain): Promise<void> {
  const sections = (place: string) => ({
    topics: { [topic]: { queues: { [place]: 1 }, order } },
    consumerGroups: { [topic]: { topics: [topic] } },
  });
  const change = async () =>
    taken(await ground.redis.admin.call('queueChangeGet', { parameters: { topic } }), 'the change').change;
  await ground.apply(topic, sections(PLACES[kind]));
  await eventually('the plain producer writes', plain.write);
  const plan = await ground.apply(topic, sections(PLACES.streams), '--plan');

  await ground.apply(topic, sections(PLACES.streams));
  await eventually('the move waits for the group', async () => (await change())?.phase === 'draining');
  // RocketMQ's brokers do not check a topic's permission, so its producer fails only with its next route.
  if (kind === 'rocketmq') await eventually('the topic is closed', async () => !(await plain.write()));
  assert.equal(await plain.write(), false, 'the topic is closed');
  await ground.pollux(`topic abort ${topic} --no-wait`);
  await eventually('the plain producer writes again', plain.write);
  assert.match(plan, new RegExp(`closed on \\w+ cluster ${PLACES[kind]}.*will be refused`));

  if (order) {
    await eventually('the abort waits for the earlier messages', async () =>
      /accepts other producers again/.test(String((await change())?.waitsFor)),
    );
    if (plain.readAllButLast === undefined) return;
    // Leave the stock producer's newest message unread. It was written after the abort, so the abort must not wait for
    // it.
    assert.ok(await plain.write());
    await plain.readAllButLast();
  }
  await eventually('the abort ends', async () => (await change()) === null);
  assert.ok(await plain.write(), 'the topic stays open');
}

/**
 * Checks that a move waits for producers with an outdated route. The topic is empty and ordered, so the move has no
 * other reason to wait.
 */
async function waitsForLateWrites(ground: Ground): Promise<void> {
  const topic = 'rocketmq-empty';
  const sections = (place: string) => ({
    topics: { [topic]: { queues: { [place]: 1 }, order: true } },
    consumerGroups: { [topic]: { topics: [topic] } },
  });
  await ground.apply(topic, sections(PLACES.rocketmq));
  await ground.apply(topic, sections(PLACES.streams));
  await eventually('the move waits for producers with an outdated route', async () => {
    const answer = await ground.redis.admin.call('queueChangeGet', { parameters: { topic } });
    return /may still arrive/.test(String(taken(answer, 'the change').change?.waitsFor));
  });
}

export async function abortsReopen(ground: Ground): Promise<Check[]> {
  const options = ground.kafka.stock;
  const admin = new Admin(options);
  const producer = new Producer(options);
  const onKafka = (topic: string): Plain => {
    let last = 0n;
    return {
      write: () =>
        producer.send({ messages: [{ topic, value: Buffer.from('click') }] }).then(
          ({ offsets }) => {
            last = offsets?.[0]?.offset ?? last;
            return true;
          },
          () => false,
        ),
      readAllButLast: () =>
        admin.alterConsumerGroupOffsets({
          groupId: topic,
          topics: [{ name: topic, partitionOffsets: [{ partition: 0, offset: last }] }],
        }),
    };
  };
  const onRocketmq = (topic: string): Plain => ({
    write: () =>
      ground.rocketmq.agents['idc-a'].ask('workload', 'send', topic, 1, '', 0).then(
        (status) => status === 'SEND_OK',
        () => false,
      ),
  });
  const checks = CASES.map((one) => {
    const topic = `${one.kind}-${one.order ? 'ordered' : 'unordered'}`;
    return checked(
      `${topic}: a plan warns of the closing, and an abort reopens the topic at once`,
      async () => {
        // Create the Kafka topic beforehand, so that the application adopts an existing topic.
        if (one.kind === 'kafka') await admin.createTopics({ topics: [topic], partitions: 1, replicas: 3 });
        await tryAbort(ground, topic, one, (one.kind === 'kafka' ? onKafka : onRocketmq)(topic));
      },
    );
  });
  checks.push(
    checked('an ordered move away from RocketMQ waits for late writes', () => waitsForLateWrites(ground)),
  );
  return Promise.all(checks).finally(() => Promise.all([admin.close(), producer.close()]));
}
