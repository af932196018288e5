/** What pollux says about Kafka in its plans, rates and alerts, compared with what stock clients do. */
import assert from 'node:assert/strict';
import { sum } from '../../../../src/core/primitives/lists.ts';
import { Consumer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import { progress } from '../../progress.ts';
import { PLACES } from '../ground.ts';
import { type Cases, keys, type Stage } from './stage.ts';

/**
 * The allowed relative error of a rate. The tier sees a commit up to one sampling interval late, which is half the time
 * between two commits.
 */
const RATE_TOLERANCE = 0.25;

async function ratesOfBursts({ admin, topic, java }: Stage): Promise<void> {
  const running = java('bursts').catch(String);
  const countsAt = (wanted: number, meanwhile?: () => Promise<unknown>) =>
    eventually(`the member has handled ${wanted} records`, async () => {
      await meanwhile?.();
      const [wallMs = 0, written = 0, consumed = 0] = (await java('counts')).split(' ').map(Number);
      return consumed >= wanted ? { wallMs, written, consumed } : null;
    });
  const look = async () => {
    const flow = taken(await admin.call('flowGet', { query: { topic, consumerGroup: topic } }), 'the flow');
    const { topics } = taken(await admin.call('topicRateList', { query: { topic } }), 'the rates');
    return { flow, ofTopic: topics[0] ?? assert.fail('the topic has no rate') };
  };
  const looks: Awaited<ReturnType<typeof look>>[] = [];
  const compare = (
    what: string,
    counted: number,
    shownIn: (one: (typeof looks)[number]) => readonly (number | null)[],
  ): void => {
    const mean = sum(looks.flatMap(shownIn).map(Number)) / looks.length;
    const text = `${what}: pollux shows ${mean.toFixed(1)}, and the clients count ${counted.toFixed(1)}`;
    progress(text);
    assert.ok(Math.abs(mean / counted - 1) < RATE_TOLERANCE, text);
  };
  try {
    await countsAt(100);
    const first = await countsAt(500);
    const last = await countsAt(1_000, async () => looks.push(await look()));
    const seconds = (last.wallMs - first.wallMs) / 1_000;
    const consumed = (last.consumed - first.consumed) / seconds;
    const written = (last.written - first.written) / seconds;
    compare('consumed a second', consumed, ({ flow }) => [flow.consumedPerSecond]);
    compare('consumed in all queues', consumed, ({ flow }) =>
      flow.queues.map((one) => one.consumedPerSecond),
    );
    compare('consumed in all IDCs', consumed, ({ flow }) => flow.idcs.map((one) => one.consumedPerSecond));
    compare('written a second', written, ({ flow }) => [flow.writtenPerSecond]);
    compare('written to the topic', written, ({ ofTopic }) => [ofTopic.writtenPerSecond]);
    compare('written to all queues', written, ({ ofTopic }) =>
      ofTopic.queues.map((one) => one.writtenPerSecond),
    );
    assert.ok(
      looks.every(({ flow }) => flow.cause !== 'stuck'),
      'a resting partition is not stuck',
    );
  } finally {
    await java('leave');
    assert.equal(await running, '');
  }
}

async function plansRewind({ ground, topic, java, reposition }: Stage): Promise<void> {
  await java('send', ...keys(3));
  const running = java('join', 'classic', 'commits').catch(String);
  await eventually('the member has read all', async () => (await java('committed')) === '3');
  const plan = await ground.pollux(`consumer-group rewind ${topic} --to earliest --plan`);
  assert.match(plan, /3 messages would/);
  assert.match(plan, /has stock@.* Stop its consumers before the rewind/);
  assert.match(JSON.stringify(await reposition('Rewind', 'earliest')), /invalidRequest.*Nothing was changed/);
  await java('leave');
  assert.equal(await running, keys(3).join());
  assert.equal(await java('committed'), '3');
}

async function newerGroups({ ground, admin, topic, java, flowIs }: Stage): Promise<void> {
  const groups = await ground.kafka.startNewerGroups();
  try {
    await groups.java('start', topic);
    // Keep sending, because a share group reads only the messages that arrive after it has started.
    await eventually('both groups read', async () => {
      await ground.pollux(`topic send ${topic} hello`);
      assert.equal(await groups.java('have-read', topic), 'true true');
      return true;
    });
    assert.equal(await groups.java('types', topic), '[SHARE, STREAMS]');
    await java('send', 'last');
    await flowIs('a later sample is complete', new RegExp(`^${await java('written')} `));
    const { flows } = taken(await admin.call('flowList', { query: { topic } }), 'the flows');
    assert.deepEqual(
      flows.map(({ consumerGroup }) => consumerGroup),
      [topic],
    );
    const unowned = taken(await admin.call('unownedList', { query: {} }), 'the list');
    assert.doesNotMatch(JSON.stringify(unowned), new RegExp(`${topic}-(share|streams)|__share`));
    assert.match(
      await ground.pollux(`topic move ${topic} --to ${PLACES.streams} --plan`),
      new RegExp(`${topic}-share.*${topic}-streams.*does not wait`, 's'),
    );
  } finally {
    await groups.kill();
  }
  await java('send', 'unread');
  await java('commit', await java('written'));
  await ground.pollux(`topic move ${topic} --to ${PLACES.streams}`);
}

async function cappedInSync({ ground, admin, java }: Stage): Promise<void> {
  await java('configure', 'min.insync.replicas=2');
  await eventually(
    'the broker has the setting',
    async () => (await java('configure', 'min.insync.replicas')) === '2',
  );
  assert.equal(await java('try-partitions'), '/');
  // Declare another topic as a marker: once it appears in the forecast, the forecast is newer than the changed setting.
  await ground.pollux(`topic add a-later-topic --queues ${PLACES.kafka}=1`);
  const forecast = async (target: string) =>
    taken(await admin.call('whatIf', { query: { target } }), 'the forecast').kafka?.[0];
  await eventually("the loss of the broker's IDC would stop the topics", async () =>
    JSON.stringify(await forecast('idc-a')).includes('a-later-topic'),
  );
  await eventually('the loss of the other IDC would stop none', async () => {
    const { stopped, unknown } = (await forecast('idc-b')) ?? {};
    return stopped === 0 && unknown === 0;
  });
}

export const REPORT_CASES: Cases = {
  bursts: ['the rates are those of a stock group that works in bursts and commits rarely', 3, ratesOfBursts],
  planned: ['a rewind is planned while a member runs, and refused', 1, plansRewind],
  capped: ['a partition needs no more replicas in sync than it has', 1, cappedInSync],
  newer: [
    "share groups and streams groups are named only by a move's plan, and hold no move up",
    1,
    newerGroups,
  ],
};

export async function plansAdoption({ ground, topic, java }: Stage): Promise<void> {
  await java('create', 1, 1);
  await java('send', ...keys(2));
  await java('commit', 1);
  const queues = { [PLACES.kafka]: 1 };
  const sections = {
    topics: { [topic]: { queues }, fresh: { queues } },
    consumerGroups: { [topic]: { topics: [topic] }, fresh: { topics: [topic] } },
  };
  const plan = await ground.apply(topic, sections, '--plan');
  assert.deepEqual(
    plan.match(/(topic|group) \w+: \w+|A new topic/g),
    [
      `topic ${topic}: adopt`,
      'topic fresh: create',
      'A new topic',
      `group ${topic}: adopt`,
      'group fresh: create',
    ],
    plan,
  );
  assert.match(await ground.apply(topic, sections), new RegExp(`topic ${topic}: adopt \\(done\\)`));
  assert.equal(await java('read', 1), 'key-1');
}

export async function losesGrant({
  ground,
  topic,
  java,
  where,
  declare,
  alert,
  ownerHears,
  flowIs,
}: Stage): Promise<void> {
  const grantTo = (read: string[]) =>
    declare('shop', { topics: [{ name: topic, queues: { [PLACES.kafka]: 1 }, grants: { read } }] });
  await grantTo(['audit']);
  await declare('audit', { consumerGroups: [{ name: topic, topics: [topic] }] });
  await ground.pollux('secure enforce-grants');
  await flowIs('the topic is sampled', /^0 /);
  const got: (string | null)[] = [];
  const { token } = ground.redis.tier;
  const consumer = new Consumer({
    ...where,
    token,
    topic,
    consumerGroup: topic,
    handler: ({ key }) => void got.push(key),
  });
  consumer.start();
  try {
    await java('send', 'before');
    await eventually('the group has read', async () => (await java('committed')) === '1');
    assert.equal(await alert('grantLost'), undefined);

    // The alert has to come although the group has neither a backlog nor bounds.
    await grantTo([]);
    await ownerHears('grantLost', /team-kafka-audit/);
    await eventually('the SDK has left the group', async () => (await java('assigned')) === '');
    await java('send', 'meanwhile');
    await flowIs('the grant is the cause', /^1 no grant/);
    await ownerHears('grantLost', /Stock clients are not stopped/);
    assert.equal(await java('read', 1), 'meanwhile');

    await grantTo(['audit']);
    await java('send', 'after');
    await eventually('the SDK reads again', async () => got.join() === 'before,after');
    await eventually('the alert is cleared', async () => (await alert('grantLost')) === undefined);
  } finally {
    await consumer.close();
  }
}
