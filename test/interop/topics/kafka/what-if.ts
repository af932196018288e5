/** Kills the Kafka brokers of each IDC, and checks that Java's clients find what `pollux what-if` has predicted. */
import assert from 'node:assert/strict';
import { Producer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import type { Check } from '../../governance/results.ts';
import type { Progress } from '../../progress.ts';
import { checked, type KafkaGround, PLACES } from '../ground.ts';
import { clientOf, withReader } from './reader.ts';
import { keys } from './stage.ts';

/** The brokers of each partition, and `min.insync.replicas`. Brokers 0 and 1 are in idc-a, and 2 is in idc-b. */
const ADOPTED = { split: ['0,2', 1], pairs: ['01,12', 1], strict: ['01,20', 2], lone: ['1,2', 2] } as const;
const TOPICS = ['created', ...Object.keys(ADOPTED)];

/** Checks that the SDK still writes and reads partition 0 of the topic `split` while partition 1 has no leader. */
async function sdkUsesTheRest(ground: KafkaGround): Promise<void> {
  const producer = new Producer({ ...clientOf(ground), sendTimeoutMs: 10_000 });
  const messages = [...keys(8).map((key) => ({ key, body: key })), ...keys(4).map((body) => ({ body }))];
  const outcomes = await producer.sendBatch('split', messages).finally(() => producer.close());
  const ids = outcomes.flatMap((one) => (one.kind === 'acknowledged' ? one.id : []));
  assert.ok(
    outcomes.slice(8).every(({ kind }) => kind === 'acknowledged') && ids.length > 4,
    JSON.stringify(outcomes),
  );
  assert.match(JSON.stringify(outcomes), /Partition 1 of topic split has no leader/);
  await withReader(ground, { topic: 'split' }, async ({ got, hears }) => {
    await eventually('the other partition is read', async () =>
      ids.every((id) => got.some((one) => one.id === id)),
    );
    await hears(/Partition 1 of topic split has no leader/);
    await ground.kafka.start();
    await eventually('the partition is read when it is back', async () =>
      got.some(({ queue }) => queue === 1),
    );
  });
}

async function loseIdc(ground: KafkaGround, idc: string, progress: Progress): Promise<void> {
  const { kafka, redis } = ground;
  for (const topic of TOPICS)
    await eventually(`${topic} is in sync`, async () => (await kafka.java('in-sync', topic)) === 'true');
  const forecast = async () =>
    taken(await redis.admin.call('whatIf', { query: { target: idc } }), 'the forecast');
  await eventually('the tier has seen that', async () => {
    const { externalClusters } = taken(await redis.admin.call('externalClusterList', {}), 'the clusters');
    return (
      !/lack replicas|no connection/.test(JSON.stringify(externalClusters)) &&
      (await forecast()).kafka?.[0]?.unknown === 0
    );
  });
  const answer = await forecast();
  progress(await ground.pollux(`what-if ${idc}`).catch(String));
  assert.equal(answer.level, 'critical');
  assert.match(answer.kafka?.[0]?.quorum.detail ?? '', /1 of 1 voter/);
  assert.match(
    await ground.pollux('doctor').catch(String),
    new RegExp(`${idc} is lost[^]*On\\s+Kafka\\s+cluster`),
  );
  const foreseen = TOPICS.map((topic) => {
    const { unwritable = [], unreadable = [] } =
      answer.kafka?.[0]?.topics.find((one) => one.topic === topic) ?? {};
    return `${topic} ${unwritable}/${unreadable}`;
  });
  const lost = kafka.brokers.filter((broker) => broker.idc === idc);
  await Promise.all(lost.map(({ process }) => process.kill()));
  await kafka.brokersAreUp(kafka.brokers.length - lost.length);
  const found = await Promise.all(
    TOPICS.map(async (topic) => `${topic} ${await kafka.java('try-partitions', topic)}`),
  );
  assert.deepEqual(foreseen, found);
  progress(`without ${idc}, Java cannot write/read these partitions: ${found.join('; ')}`);
  if (idc === 'idc-b') return sdkUsesTheRest(ground);
  await eventually('a plan says that a new topic gets no replica in that IDC', async () =>
    /up\s+are\s+in\s+idc-b/.test(
      await ground.apply('late', { topics: { late: { queues: { [PLACES.kafka]: 1 } } } }, '--plan'),
    ),
  );
  await kafka.start();
}

export async function lossOfEachIdc(ground: KafkaGround, progress: Progress): Promise<Check[]> {
  for (const [topic, [brokers, minimum]] of Object.entries(ADOPTED))
    await ground.kafka.java('create-on', topic, brokers, `min.insync.replicas=${minimum}`);
  const applied = await ground.apply('spread', {
    topics: Object.fromEntries(TOPICS.map((name) => [name, { queues: { [PLACES.kafka]: 2 } }])),
    consumerGroups: { split: { topics: ['split'] } },
  });
  assert.doesNotMatch(applied, /both IDCs/);
  return [
    await checked('Kafka: the loss of idc-a is as foreseen, and a plan warns meanwhile', () =>
      loseIdc(ground, 'idc-a', progress),
    ),
    await checked('Kafka: so is that of idc-b, and a partition without a leader stops only itself', () =>
      loseIdc(ground, 'idc-b', progress),
    ),
  ];
}
