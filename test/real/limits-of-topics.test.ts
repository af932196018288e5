/** Topics, consumer groups and applications at the limits that the manual states, on real nodes and servers. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { stringify } from 'yaml';
import { APPLICATION_LIMITS } from '../../src/core/primitives/applications.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { NOTIFICATION_LIMITS } from '../../src/core/state/applications/notifications.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { concurrently, positions } from '../bench/fleet/servers.ts';
import { started } from '../bench/sdk/stage.ts';
import { eventually } from '../support/eventually.ts';
import { declareTopic, type Ground, operate, prepareGround, TOPIC, taken } from '../support/ground.ts';
import { fillUp, longName } from '../support/limits.ts';
import { longFile } from '../support/long.ts';

longFile('limits');

const GROUP = 'orders';
const OWNER = { owner: 'team', contact: '#team', class: 'S4' } as const;

let ground: Ground;

before(async () => {
  ground = await prepareGround({ layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }] });
});
after(() => ground?.close());

/** Sends `count` messages to each topic, and returns the queues from which one consumer has handled them all. */
async function sendAndConsume(
  t: TestContext,
  consumerGroup: string,
  topics: readonly string[],
  count: number,
): Promise<Set<string>> {
  taken(
    await ground.admin.call('consumerGroupAdd', { body: { name: consumerGroup, topics: [...topics] } }),
    'add',
  );
  const place = { nodes: ground.tier.urls, idc: 'idc-a' };
  const unhandled = new Set<string>();
  const queues = new Set<string>();
  const producer = new Producer(place);
  t.after(() => producer.close());
  await concurrently(positions(topics.length * count), async (nth) => {
    const message = { id: `message-${nth}`, body: 'x' };
    unhandled.add(message.id);
    const topic = topics[nth % topics.length] ?? '';
    await eventually(
      `${message.id} is acknowledged`,
      async () => (await producer.send(topic, message)).kind === 'acknowledged',
    );
  });
  const consumer = new Consumer({
    ...place,
    topics,
    consumerGroup,
    maxInFlight: LIMITS.handlersPerMember,
    handler: ({ id, topic, queue }) => {
      unhandled.delete(id);
      queues.add(`${topic}/${queue}`);
    },
  });
  t.after(() => consumer.close());
  started(consumer);
  await eventually('every message is handled', () => unhandled.size === 0);
  return queues;
}

test('one consumer reads a topic with the most queues', async (t) => {
  await declareTopic(ground.admin, 'widest', [GROUP], LIMITS.queuesPerTopic);
  const queues = await sendAndConsume(t, 'of-the-widest', ['widest'], 2 * LIMITS.queuesPerTopic);
  assert.equal(queues.size, LIMITS.queuesPerTopic);
});

test('one consumer reads the most topics, with the longest names', async (t) => {
  const topics = positions(LIMITS.topicsPerConsumerGroup).map((nth) => longName(nth));
  await concurrently(topics, (name) => declareTopic(ground.admin, name, [GROUP], 1));
  assert.equal((await sendAndConsume(t, 'of-the-most', topics, 1)).size, topics.length);
});

test('the most members are paused one by one', async () => {
  const parameters = { consumerGroup: 'paused' };
  taken(await ground.admin.call('consumerGroupAdd', { body: { name: 'paused' } }), 'add');
  await fillUp(LIMITS.pausesPerConsumerGroup, (nth) =>
    ground.admin.call('consumerGroupPause', {
      parameters,
      body: { scope: { kind: 'member', member: longName(nth) }, reason: longName(0, LIMITS.textCharacters) },
    }),
  );
});

test('an allocation is computed for the most members', async () => {
  const members = positions(LIMITS.membersPerConsumerGroup).map((nth) => ({ member: `m${nth}` }));
  const answer = await ground.admin.call('allocate', { parameters: { topic: TOPIC }, body: { members } });
  assert.equal(taken(answer, 'allocate').assignments.length, members.length);
});

test('the largest application, with the longest names, is applied, and a second apply changes nothing', async () => {
  const nameOf = (nth: number): string => longName(1_000 + nth);
  const named = <Value>(count: number, value: (nth: number) => Value) =>
    Object.fromEntries(positions(count).map((nth) => [nameOf(nth), value(nth)]));
  const application = {
    name: 'largest',
    ...OWNER,
    topics: named(APPLICATION_LIMITS.topicsPerApplication, () => ({
      queues: { [GROUP]: 1 },
      bounds: { backlog: 1_000 },
    })),
    consumerGroups: named(APPLICATION_LIMITS.consumerGroupsPerApplication, (nth) => ({
      topics: [nameOf(nth)],
      bounds: { age: '1m' },
    })),
  };
  const file = join(ground.tier.directory, 'largest.yaml');
  writeFileSync(file, stringify(application));
  const changes =
    1 + APPLICATION_LIMITS.topicsPerApplication + APPLICATION_LIMITS.consumerGroupsPerApplication;
  assert.match(await operate(ground, 'apply', file), new RegExp(`${changes} changes applied`));
  assert.match(await operate(ground, 'apply', file), /nothing to change/);
});

test('a tier holds and lists the most applications and silences', async () => {
  const { admin } = ground;
  const existing = taken(await admin.call('applicationList', {}), 'list').applications.length;
  await fillUp(APPLICATION_LIMITS.applications - existing, (nth) =>
    admin.call('applicationApply', { body: { application: { name: longName(nth), ...OWNER } } }),
  );
  const { silences: most, silencesPerApplication } = NOTIFICATION_LIMITS;
  const silence = (application: string, topic: string) =>
    admin.call('silenceAdd', { body: { application, topic, forMs: 3_600_000, reason: 'a migration' } });
  await fillUp(silencesPerApplication, (nth) => silence(longName(0), longName(nth)));
  await fillUp(most - silencesPerApplication, (nth) => silence(longName(1 + nth), TOPIC));
  await eventually('all are listed', async () => {
    const { applications } = taken(await admin.call('applicationList', {}), 'list');
    const { silences } = taken(await admin.call('silenceList', {}), 'list');
    return applications.length === APPLICATION_LIMITS.applications && silences.length === most;
  });
});
