/** What the HTTP interface and the command line say of stock clients, and of what the brokers' own tools have changed. */
import assert from 'node:assert/strict';
import { must } from '../../../../src/core/primitives/assert.ts';
import { WITHHELD } from '../../../../src/governance/topics/details.ts';
import { Consumer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import type { RocketmqGround } from '../../rocketmq/ground.ts';
import { VERSIONS } from '../../rocketmq/jars.ts';
import type { Kafka } from '../kafka/cluster.ts';
import type { Stage, Viewer } from './stage.ts';

const JAVA = `Java ${VERSIONS.newest}`;
const SECRET = 'the-password-of-the-collector';

/** Waits until the assertions of `check` hold. That takes time, because a node caches details for some seconds. */
const comesTrue = (what: string, check: () => Promise<void>) =>
  eventually(what, () => check().then(() => true));

async function topicDetails(stage: Stage, viewer: Viewer = 'owner') {
  const { topic, stock } = stage;
  const call = { parameters: { topic }, query: { cluster: stock.cluster } };
  return taken(await stage.clientOf(viewer).call('topicDetails', call), 'the details');
}

async function groupDetails(stage: Stage, consumerGroup: string, viewer: Viewer = 'owner') {
  const { topic, stock } = stage;
  const query = { cluster: stock.cluster, topic, consumerGroup, details: 'true' } as const;
  const { queues, details } = taken(await stage.clientOf(viewer).call('flowGet', { query }), 'the flow');
  return { queues, ...must(details, 'they were asked for') };
}

async function prints(printing: Promise<string>, ...patterns: readonly RegExp[]): Promise<void> {
  const text = await printing;
  for (const pattern of patterns) assert.match(text, pattern);
}

export async function offsetsAreTrue(stage: Stage): Promise<void> {
  const { topic } = stage;
  const { offsets } = await eventually('all parts can be read', async () => {
    const details = await groupDetails(stage, topic);
    assert.deepEqual(details.problems, []);
    return details;
  });
  if (stage.stock.kind === 'streams') {
    const ids = stage.receipts;
    assert.deepEqual(
      offsets.map(({ start, position, end }) => [start, position, end]),
      [[ids[0], ids[2], ids[3]]],
    );
    return;
  }
  const total = (field: 'start' | 'position' | 'end') =>
    offsets.reduce((sum, one) => sum + Number(one[field]), 0);
  assert.deepEqual([total('start'), total('position'), total('end')], [0, 3, 4]);
}

const STOCK_MEMBERS = {
  streams: { version: null, topics: null, filter: null, note: /Redis knows neither/ },
  rocketmq: {
    version: JAVA,
    topics: ['paid-rocketmq'],
    filter: '*',
    note: /^RocketMQ's brokers do not know/,
  },
  kafka: { version: null, topics: ['paid-kafka'], filter: null, note: /Kafka does not tell the version/ },
} as const;

/** Checks the details of a stock consumer, which the caller has to start first. */
export async function stockMemberIsDescribed(stage: Stage): Promise<void> {
  const { topic, run } = stage;
  const { note, ...expected } = STOCK_MEMBERS[stage.stock.kind];
  await comesTrue('the stock member is described, and holds the queues', async () => {
    const { members, queues, notes } = await groupDetails(stage, topic);
    assert.deepEqual(
      members.map(({ version, topics, filter }) => ({ version, topics, filter })),
      [expected],
    );
    for (const { readers } of queues) assert.equal(readers?.[0]?.member, members[0]?.member);
    assert.match(notes.join(' '), note);
  });
  const { members } = await groupDetails(stage, topic, 'spy');
  assert.deepEqual(
    members.map(({ filter }) => filter),
    [expected.filter && WITHHELD],
  );
  await prints(
    run(`flows ${topic} --consumer-group ${topic} --details`),
    /START +POSITION +END +HELD BY/,
    /MEMBERS\nMEMBER /,
  );
}

export async function sdkMemberIsDescribed(stage: Stage, login?: Kafka['login']): Promise<void> {
  const { tier, topic, sdkGroup } = stage;
  const consumer = new Consumer({
    nodes: tier.urls,
    token: stage.tokenFor('owner'),
    ...(login && { kafka: login }),
    idc: 'idc-a',
    topic,
    consumerGroup: sdkGroup,
    handler: () => undefined,
    onEvent: () => undefined,
  });
  consumer.start();
  await comesTrue("the SDK's member has read, and is listed once", async () => {
    const { members, offsets } = await groupDetails(stage, sdkGroup);
    assert.match(offsets[0]?.position ?? '', /^[1-9]/);
    assert.deepEqual(
      members.map(({ topics, idc }) => [topics, idc]),
      [[[topic], 'idc-a']],
    );
    assert.match(members[0]?.version ?? '', /^pollux \d/);
  }).finally(() => consumer.close());
}

export async function writesHaveHistory(stage: Stage): Promise<void> {
  const { topic, stock, run } = stage;
  await stock.write(topic, 10);
  await eventually('the history has the writes', async () => {
    const { topics } = taken(
      await stage.clientOf('owner').call('topicRateList', { query: { topic } }),
      'the rates',
    );
    return topics[0]?.history?.some(({ writtenPerSecond }) => (writtenPerSecond ?? 0) > 0) === true;
  });
  await prints(run(`flows ${topic} --rates`), /WRITES\n.*█.* last .*, at most/);
}

export const streamsKnowNoProducers = (stage: Stage): Promise<void> =>
  prints(stage.run('topic show paid-streams --details'), /Redis does not record who writes/);

export async function rocketmqNamesProducers(stage: Stage, { agents }: RocketmqGround): Promise<void> {
  const { topic, run } = stage;
  const { address } = agents['idc-b'].host;
  // The node that sends this message must not be listed as a producer.
  await run(`topic send ${topic} test`);
  await comesTrue('the producer has sent a heartbeat', async () => {
    const { producers } = await topicDetails(stage);
    assert.equal(producers?.find(({ names }) => names.includes('workload'))?.version, JAVA);
    assert.deepEqual([...new Set(producers?.map(({ host }) => host))], [address]);
  });
  assert.equal((await topicDetails(stage, 'spy')).producers, null);
  await prints(run(`topic show ${topic} --details`), /STOCK PRODUCERS\n[\s\S]*workload/);
}

/** `whileOpen` runs while a stock producer's transaction is open. */
export async function kafkaDescribesTopic(
  stage: Stage,
  { java }: Kafka,
  whileOpen: () => Promise<void>,
): Promise<void> {
  const { topic, run } = stage;
  await java('configure', topic, 'retention.ms=123456789');
  const offset = await java('begin', topic);
  const openAre = (what: string, expected: readonly (string | null)[][], viewer?: Viewer) =>
    comesTrue(what, async () => {
      const { openTransactions } = await topicDetails(stage, viewer);
      assert.deepEqual(
        openTransactions?.map((one) => [one.transactionalId, one.firstOffset]),
        expected,
      );
    });
  await openAre('the transaction is listed without its id', [[null, offset]]);
  assert.match((await topicDetails(stage)).notes.join(' '), /lacks the ACL Describe/);
  await java('allow', '*', 'pollux', 'transactional_id', 'Describe');
  await openAre('the ACL shows its id', [[`${topic}-writer`, offset]]);
  await openAre('a team without a grant does not see the id', [[WITHHELD, offset]], 'spy');
  const { partitions, producers } = await topicDetails(stage);
  assert.deepEqual(partitions[0]?.replicas, [{ broker: 0, idc: 'idc-a', state: 'leader' }]);
  assert.deepEqual(
    producers?.slice(0, 2).map(({ names }) => names),
    [[`${topic}-writer`], []],
  );
  await prints(
    run(`topic show ${topic} --details`),
    /retention\.ms +123456789 +the topic/,
    /segment\.ms +\d+ +the cluster/,
    /events 0 +broker 0 \(idc-a\) +none +none/,
  );
  await whileOpen().finally(() => java('end', topic));
  await openAre('the transaction has ended', []);
}

export async function brokersAreCompared({ run, clientOf }: Stage, ground: RocketmqGround): Promise<void> {
  const { agents, nameServers, master } = ground;
  const where = ['-b', (await master('set-b')).address, '-n', nameServers];
  for (const [name, value] of Object.entries({ fileReservedTime: '99', metricsGrpcExporterHeader: SECRET }))
    await agents['idc-b'].mqadmin('updateBrokerConfig', ...where, '-k', name, '-v', value);
  assert.ok(
    (await agents['idc-b'].mqadmin('getBrokerConfig', ...where)).includes(SECRET),
    'the broker gives its secret away',
  );
  const call = { parameters: { brokerSet: 'set-b' } };
  const details = taken(await clientOf('operator').call('brokerSetDetails', call), 'the details');
  assert.ok(!JSON.stringify(details).includes(SECRET));
  await prints(
    run('broker-set show set-b --details'),
    /fileReservedTime +99 +72 +differs/,
    /Disk used, commit log +\d+ % +\d+ %/,
    /Not yet flushed +\d/,
    /Queued sends +\d+ of 10000/,
  );
  assert.deepEqual(
    details.settings
      .filter(({ difference }) => difference === 'unexpected')
      .map(({ name, values }) => [name, ...values]),
    [
      ['fileReservedTime', '99', '72'],
      ['metricsGrpcExporterHeader', WITHHELD, null],
    ],
  );
  assert.match(JSON.stringify(await clientOf('owner').call('brokerSetDetails', call)), /notPermitted/);
}

export async function frozenMasterHidesNoSlave({ topic, stock, run }: Stage): Promise<void> {
  const thaw = await stock.blind(topic);
  await comesTrue("only the master's figures are missing", () =>
    assert.rejects(
      run('broker-set show set-b --details'),
      /ended with 1:[\s\S]*Release +- +\d[\s\S]*some details could not be read/,
    ),
  ).finally(thaw);
}
