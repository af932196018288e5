/** The SDK and the tier beside other people's clients, topics and ACLs. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import zlib from 'node:zlib';
import { Producer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { post, receive, startGateway } from '../../../support/gateway.ts';
import { taken } from '../../../support/ground.ts';
import { PLACES } from '../ground.ts';
import { withReader } from './reader.ts';
import { type Cases, keys, type Stage } from './stage.ts';

async function twoTopics({ ground, topic, java }: Stage): Promise<void> {
  const second = `${topic}-too`;
  await ground.pollux(`topic add ${second} --queues ${PLACES.kafka}=4`);
  await ground.pollux(`consumer-group set ${topic} --topic ${topic} --topic ${second}`);
  await Promise.all([java('spread', 'first', 10), ground.kafka.java('spread', second, 'second', 10)]);
  await withReader(ground, { topic, others: [second] }, ({ got }) =>
    eventually('both topics are read', async () => new Set(got.map(({ id }) => id)).size === 80),
  );
}

/** The member that joins first leads the group, and computes the assignment for both. */
const sharedGroup =
  (protocol: string, first: 'java' | 'sdk') =>
  async ({ ground, topic, java }: Stage): Promise<void> => {
    const assigned = (sizes: string) =>
      eventually(`the members hold ${sizes} partitions`, async () => (await java('assigned')) === sizes);
    const join = () => java('join', protocol, 'commits').catch(String);
    let running = first === 'java' ? join() : null;
    if (running !== null) await assigned('4');
    await withReader(ground, { topic }, async ({ got }) => {
      if (running === null) await assigned('4');
      running ??= join();
      await assigned('2,2');
      await java('spread', 'shared', 5);
      await eventually('both have committed', async () => (await java('lag')) === '0');
      await java('leave');
      const ofJava = (await running).split(',');
      await java('spread', 'alone', 5);
      await eventually('the SDK has taken over', async () => (await java('lag')) === '0');
      assert.deepEqual(
        [ofJava.length, got.length, new Set([...ofJava, ...got.map(({ body }) => String(body))]).size],
        [10, 30, 40],
      );
    });
  };

const outOfRange =
  (offset: number, report: RegExp) =>
  async ({ ground, topic, java }: Stage): Promise<void> => {
    await java('send', ...keys(6));
    await java('commit', offset);
    await java('remove-before', 4);
    await withReader(ground, { topic }, async ({ got, hears }) => {
      await hears(report);
      await eventually('the rest is committed', async () => (await java('committed')) === '6');
      assert.deepEqual(
        got.map(({ key }) => key),
        ['key-4', 'key-5'],
      );
    });
  };

async function markers({ java, flowIs }: Stage): Promise<void> {
  await java('transact', 'committed', 'aborted-1', 'aborted-2');
  await flowIs('the backlog is seen', /^9 /);
  await java('commit', 2);
  await flowIs('markers and aborted records are no backlog', /^0 /);
}

async function zstd({ ground, topic, java }: Stage): Promise<void> {
  await java('configure', 'compression.type=zstd');
  await java('send', 'packed');
  await withReader(ground, { topic }, ({ got, hears }) =>
    'zstdDecompressSync' in zlib
      ? eventually('the message arrives', async () => got[0]?.key === 'packed')
      : hears(new RegExp(`zstd, which Node ${process.versions.node} cannot read`)),
  );
}

async function tombstone({ ground: { redis, kafka }, topic, java }: Stage): Promise<void> {
  await java('send-hex', 'ff00', 'fe41', '-');
  const gateway = await startGateway(redis.tier, '--brokers-file', kafka.brokersFile);
  const got: Awaited<ReturnType<typeof receive>> = [];
  const url = `${gateway.url}/v1/topics/${topic}/consumer-groups/${topic}`;
  await eventually(
    'the gateway delivers',
    async () => got.push(...(await receive(url, redis.tier.token, {}))) > 0,
  ).finally(() => gateway.process.kill());
  assert.deepEqual(
    got.map(({ key, keyBase64, isTombstone, properties }) => [key, keyBase64, isTombstone, properties]),
    [['\\xff\\x00', '/wA=', true, { binary: '\\xfeA' }]],
  );
}

async function keptLetters({ ground, topic }: Stage): Promise<void> {
  const { java } = ground.kafka;
  const retentionOf = (group: string) => java('configure', `${group}.dead-letters`, 'retention.ms');
  assert.equal(await retentionOf(topic), '-1');
  await java('create', 'chosen.dead-letters', 1, 3, 'retention.ms=86400000');
  await java('create', 'foreign.dead-letters', 1, 3);
  const inherited = await retentionOf('foreign');
  // pollux 0.2 created its dead-letter topics with this size limit, and without a retention.
  await java('create', 'released.dead-letters', 1, 3, 'max.message.bytes=2097152');
  for (const group of ['chosen', 'foreign', 'released'])
    await ground.pollux(`consumer-group add ${group} --topic ${topic}`);
  await eventually('the default retention is lifted', async () => (await retentionOf('released')) === '-1');
  assert.equal(await retentionOf('chosen'), '86400000');
  assert.equal(await retentionOf('foreign'), inherited);
}

async function undeclared({ ground, admin, topic, java }: Stage): Promise<void> {
  const group = 'büro/v2:<b>';
  await ground.kafka.java('create', 'Foreign_1', 2, 3);
  await java('send', ...keys(5));
  await java('commit', 2, encodeURIComponent(group));
  await eventually('the undeclared group has a flow', async () =>
    taken(await admin.call('flowList', { query: { topic } }), 'the flows').flows.some(
      ({ consumerGroup, backlog }) => consumerGroup === group && backlog === 3,
    ),
  );
  const { topics, consumerGroups } = taken(await admin.call('unownedList', { query: {} }), 'the list');
  const found = [...topics, ...consumerGroups].map(({ declaration }) => declaration);
  assert.deepEqual(
    found.filter(({ name }) => name === group || /^(Foreign|__|pollux|found)/.test(name)),
    [
      { name: 'Foreign_1', queues: { [PLACES.kafka]: 2 } },
      { name: group, topics: [topic] },
    ],
  );
  // The command is repeated, because it fails while the concurrent case `logins` has declared a cluster that refuses
  // the nodes.
  await eventually('the command lists them', async () =>
    /Foreign_1[\s\S]*büro/.test(await ground.pollux('application unowned')),
  );
}

async function missingAcls({ ground, topic, java, where }: Stage): Promise<void> {
  for (const acl of ['pollux topic AlterConfigs', 'app topic Write', 'app group Read'])
    await java('deny', acl);
  await withReader(ground, { topic }, ({ hears }) => hears(/User app lacks the ACL Read on group denied/));
  const producer = new Producer({ ...where, sendTimeoutMs: 10_000 });
  await eventually('the send names the ACL', async () =>
    /lacks the ACL Write on topic denied/.test(JSON.stringify(await producer.send(topic, { body: '' }))),
  ).finally(() => producer.close());
  await ground.pollux(`topic move ${topic} --to ${PLACES.streams} --no-wait`);
  await eventually('the move names the ACL', async () =>
    /User pollux lacks the ACL AlterConfigs on topic denied/.test(await ground.pollux(`topic show ${topic}`)),
  );
  await ground.pollux(`topic abort ${topic} --no-wait`);
}

async function gatewayErrors({ ground, topic, java, admin }: Stage): Promise<void> {
  const { tier } = ground.redis;
  const { tls, sasl } = ground.kafka.login;
  const file = join(ground.directory, 'changing-brokers.json');
  writeFileSync(file, JSON.stringify({ kafka: { tls, sasl: { ...sasl, password: 'outdated' } } }));
  await java('deny', 'app topic Read');
  const gateway = await startGateway(tier, '--brokers-file', file);
  const callerHears = (cause: RegExp) =>
    eventually(`the caller hears ${cause}`, async () => {
      const { status, json } = await post(
        `${gateway.url}/v1/topics/${topic}/consumer-groups/${topic}/receive`,
        tier.token,
        {},
      );
      return status === 502 && cause.test(JSON.stringify(json));
    });
  const isHealthy = async () => (await fetch(`${gateway.url}/healthz`)).ok;
  try {
    await callerHears(/brokerRefused.*Authentication failed/);
    await eventually('the tier has an alert', async () =>
      JSON.stringify(await admin.call('alertList', { query: {} })).includes('gatewayLockedOut'),
    );
    assert.equal(await isHealthy(), false);
    writeFileSync(file, JSON.stringify({ kafka: { tls, sasl } }));
    await callerHears(/brokerRefused.*User app lacks the ACL Read on topic/);
    await eventually('the gateway is healthy', isHealthy);
  } finally {
    await gateway.process.kill();
  }
}

/**
 * Declares Kafka clusters with right and wrong logins. `nodeLoginsOf` in `../ground.ts` configures the login for each
 * of these names.
 */
async function logins({ ground, admin }: Stage): Promise<void> {
  const expected = {
    'by-plain': /^$/,
    'wrong-user': /Authentication failed/,
    'wrong-name': /altnames|cert's CN/,
    'no-login': /kafka\.clusters/,
  };
  const addresses = ground.kafka.brokers.slice(0, 1).map(({ address, idc }) => ({ address, idc }));
  const query = { cluster: 'logins' };
  for (const [name, problem] of Object.entries(expected)) {
    taken(await admin.call('externalClusterSet', { query, body: { name, kind: 'kafka', addresses } }), name);
    await eventually(`the tier reports on ${name}`, async () => {
      const [listed] = taken(await admin.call('externalClusterList', { query }), name).externalClusters;
      assert.match(listed?.name === name ? listed.problems.join() : 'not listed', problem);
      return true;
    });
    taken(await admin.call('externalClusterRemove', { query, parameters: { name } }), name);
  }
}

export const NEIGHBOUR_CASES: Cases = {
  two: ['a consumer reads two topics', 4, twoTopics],
  'java-leads': ["the SDK joins a group of Java's default consumers", 4, sharedGroup('classic', 'java')],
  'sdk-leads': ["Java's default consumer joins a group of the SDK", 4, sharedGroup('classic', 'sdk')],
  'broker-leads': ["the SDK joins a group of Kafka 4's protocol", 4, sharedGroup('consumer', 'java')],
  expired: [
    'the SDK goes on after an expired offset, and reports the gap',
    1,
    outOfRange(1, /^messagesTrimmed.*offsets 1 to 3/),
  ],
  ahead: ['so it does after an offset beyond the end', 1, outOfRange(100, /offset 100 is beyond the end/)],
  markers: ['markers and aborted records at the end are no backlog', 1, markers],
  zstd: ["zstd is read, or refused with Node's version", 1, zstd],
  tombstone: ['the gateway delivers a binary key, and a record without a value', 1, tombstone],
  kept: ['dead letters do not expire, unless somebody has chosen that', 1, keptLetters],
  found: ['undeclared topics and groups are found', 1, undeclared],
  denied: ['a missing ACL is named', 1, missingAcls],
  gated: ["a gateway's caller hears of a refused login and of a missing ACL", 1, gatewayErrors],
  logins: ['nodes log in with PLAIN too, and a failed login names its cause', 1, logins],
};
