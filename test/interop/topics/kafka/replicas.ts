/** The replicas of Kafka topics that are declared while brokers are down, and on a cluster that has only one. */
import assert from 'node:assert/strict';
import { Admin } from '@platformatic/kafka';
import { AdminClient } from '../../../../src/sdk/admin-client.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import type { Check } from '../../governance/results.ts';
import type { Progress } from '../../progress.ts';
import { checked, type KafkaGround } from '../ground.ts';
import { prepareKafka } from './cluster.ts';

const TOPIC_RESOURCE = 2;

async function withAdmin<Value>(address: string, work: (admin: Admin) => Promise<Value>): Promise<Value> {
  const admin = new Admin({ clientId: 'test', bootstrapBrokers: [address] });
  return work(admin).finally(() => admin.close());
}

/** Waits for the topic, and returns its replication factor and its `min.insync.replicas`. */
async function replicasOf(address: string, topic: string): Promise<readonly number[]> {
  await eventually(`${topic} is created`, () =>
    withAdmin(address, async (admin) => (await admin.metadata({ topics: [topic] })).topics.has(topic)),
  );
  return withAdmin(address, async (admin) => {
    const { topics } = await admin.metadata({ topics: [topic] });
    const [described] = await admin.describeConfigs({
      resources: [
        { resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: ['min.insync.replicas'] },
      ],
    });
    return [topics.get(topic)?.partitions[0]?.replicas.length ?? 0, Number(described?.configs[0]?.value)];
  });
}

/**
 * Waits until every node reports this problem of the cluster. Followers have to report it too, although only the leader
 * creates topics.
 */
async function everyNodeSays(
  { redis: { tier } }: KafkaGround,
  cluster: string,
  wanted: RegExp,
): Promise<void> {
  const says = async (url: string): Promise<boolean> => {
    const admin = new AdminClient({ nodes: [url], token: tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
    const { externalClusters } = taken(await admin.call('externalClusterList', {}), 'the clusters');
    assert.match(
      externalClusters.find(({ name }) => name === cluster)?.problems.join(' ') ?? 'unknown',
      wanted,
    );
    return true;
  };
  await Promise.all(tier.urls.map((url) => eventually(`${url} reports on ${cluster}`, () => says(url))));
}

async function duringOutage(ground: KafkaGround, progress: Progress): Promise<void> {
  const [stopped, killed, left] = ground.kafka.brokers;
  assert.ok(stopped && killed && left);
  const { openAddress: address, idc } = left;
  await ground.pollux(`external-cluster set outage kafka --address ${address}@${idc}`);
  // Create a topic with one replica, as pollux 0.2 did while brokers were down. Its only broker is about to stop, which
  // must not hold up the other topics.
  await withAdmin(address, (admin) =>
    admin.createTopics({ topics: ['thin'], assignments: [{ partition: 0, brokers: [0] }] }),
  );
  await ground.pollux('topic add thin --queues outage=1');
  await stopped.process.stop();
  await ground.pollux('topic add one-down --queues outage=1');
  assert.deepEqual(await replicasOf(address, 'one-down'), [3, 2]);

  await killed.process.kill();
  await eventually('Kafka has fenced two brokers', () =>
    withAdmin(address, async (admin) => (await admin.metadata({ topics: [] })).brokers.size === 1),
  );
  await ground.pollux('topic add two-down --queues outage=1');
  await everyNodeSays(
    ground,
    'outage',
    /thin\/0 \(0 of 1\).*Not created yet: two-down\. .*3 replicas.*only 1/,
  );
  progress(await ground.pollux('external-cluster list'));
  await ground.kafka.start();
  assert.deepEqual(await replicasOf(address, 'two-down'), [3, 2]);
  await everyNodeSays(ground, 'outage', /fewer than 3 replicas: thin \(1\)\./);
  progress(await ground.pollux('external-cluster list'));
}

async function onOneBroker(ground: KafkaGround): Promise<void> {
  const kafka = await prepareKafka(ground.sites, ground.directory, 'single', ['idc-a']);
  try {
    await kafka.start();
    const { openAddress: address } = kafka.brokers[0] ?? assert.fail('no broker');
    const declaration = `external-cluster set single kafka --address ${address}@idc-a`;
    // The second address stands for a broker that has never started.
    await ground.pollux(`${declaration} --address ${address.replace(/\d+$/, '9094')}@idc-b`);
    await ground.pollux('topic add alone --queues single=1');
    await everyNodeSays(ground, 'single', /Not created yet: alone\. .*only 1 broker for the 2 declared/);
    await ground.pollux(declaration);
    assert.deepEqual(await replicasOf(address, 'alone'), [1, 1]);
    await everyNodeSays(ground, 'single', /^$/);
    await ground.pollux('topic remove alone');
    await ground.pollux('external-cluster remove single');
  } finally {
    await kafka.close();
  }
}

export const replicasOfNewTopics = (ground: KafkaGround, progress: Progress): Promise<Check[]> =>
  Promise.all([
    checked('a topic gets three replicas although brokers are down, and one with fewer is reported', () =>
      duringOutage(ground, progress),
    ),
    checked('a cluster of one broker gets its topics, once it is declared with one address', () =>
      onOneBroker(ground),
    ),
  ]);
