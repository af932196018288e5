/** The archive on every kind of broker, beside stock producers. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { ArchiveUser } from '../../support/archive/archive-user.ts';
import { replaysInOrder, replaysToOneGroup } from '../../support/archive/cases.ts';
import { ArchiveTraffic } from '../../support/archive/traffic.ts';
import { environmentOf } from '../../support/tier.ts';
import { type Ground, KINDS, PLACES } from './ground.ts';
import { stockClientsOf } from './stock.ts';

/** Declares the topics `NAME-KIND`, and `NAME-again-KIND` for replays. Each of `groups` reads the former. */
export async function archivedTopics(
  t: TestContext,
  ground: Ground,
  name: string,
  isOrdered: boolean,
  groups = [name],
) {
  const topics = KINDS.map((kind) => `${name}-${kind}`);
  const declared = (prefix: string, order: boolean) =>
    Object.fromEntries(KINDS.map((kind) => [`${prefix}-${kind}`, { queues: { [PLACES[kind]]: 2 }, order }]));
  const again = declared(`${name}-again`, true);
  // A single failed attempt would make a dead letter.
  const archiving = { topics, bounds: { age: '1h' }, retry: { maxAttempts: 1, whenOrdered: 'putAside' } };
  await ground.apply(name, {
    topics: { ...declared(name, isOrdered), ...again },
    consumerGroups: Object.fromEntries([
      ...groups.map((group) => [group, archiving]),
      ...Object.keys(again).map((topic) => [topic, { topics: [topic] }]),
    ]),
  });
  const { tier } = ground.redis;
  const client = { nodes: tier.urls, idc: 'idc-a', kafka: ground.kafka.login };
  const traffic = new ArchiveTraffic(client, topics);
  const user = new ArchiveUser({
    location: join(ground.directory, `archive-${name}`),
    consumerGroup: name,
    environment: { ...environmentOf(tier), TMPDIR: ground.directory },
    brokersFile: ground.kafka.brokersFile,
  });
  mkdirSync(user.setUp.location);
  t.after(() => Promise.all([user.killAll(), traffic.stop()]));
  await traffic.flows();
  for (const stock of stockClientsOf(ground)) {
    const topic = `${name}-${stock.kind}`;
    // RocketMQ's Java client compresses a body of this size.
    const body = randomBytes(5_000);
    await stock.writeBytes(topic, body);
    traffic.acknowledged.push({ topic, key: '0', bodyBase64: body.toString('base64') });
  }
  const replaysEachKind = async (): Promise<void> => {
    for (const kind of KINDS)
      await replaysInOrder(user, traffic, client, { from: `${name}-${kind}`, to: `${name}-again-${kind}` });
  };
  return { user, traffic, client, replaysEachKind };
}

/** Java's own consumer judges the replay of a tombstone with a binary key and a binary header. */
async function replaysExactRecord({ kafka: { java } }: Ground, user: ArchiveUser): Promise<void> {
  const { code, stdout, stderr } = await user.replay('kept-kafka --to kept-again-kafka --key \\xff\\x00');
  assert.equal(code, 0, stdout + stderr);
  const [, content = 'no record'] =
    /^\d+:\d+:\d+(:.*:binary=\w+):pollux-replayed=\w+:pollux-id=\w+$/.exec(
      await java('dump', 'kept-again-kafka'),
    ) ?? [];
  assert.ok((await java('dump', 'kept-kafka')).includes(content), content);
}

export async function archivesAndReplays(t: TestContext, ground: Ground): Promise<void> {
  const [repaired, other] = ['kept-ledger', 'kept-mailer'];
  const groups = ['kept', repaired, other];
  const { user, traffic, client, replaysEachKind } = await archivedTopics(t, ground, 'kept', false, groups);
  await ground.kafka.java('send-hex', 'kept-kafka', 'ff00', 'fe', '-');
  traffic.acknowledged.push({ topic: 'kept-kafka', key: '\\xff\\x00', bodyBase64: '' });
  const body = randomBytes(16);
  await ground.rocketmq.agents['idc-b'].ask(
    'workload',
    'send-hex',
    'kept-rocketmq',
    'order-1 customer-7',
    body.toString('hex'),
  );
  traffic.acknowledged.push({ topic: 'kept-rocketmq', key: 'order-1', bodyBase64: body.toString('base64') });
  user.start();
  await user.hasEachOnce(traffic.acknowledged);
  await traffic.flows();
  await traffic.stop();
  await user.isCompleteWith(traffic.acknowledged);
  assert.match((await user.find('customer-7')).stdout, /key: +order-1/);
  await replaysExactRecord(ground, user);
  await replaysEachKind();
  for (const kind of KINDS)
    await replaysToOneGroup(user, traffic, client, { topic: `kept-${kind}`, repaired, other });
}
