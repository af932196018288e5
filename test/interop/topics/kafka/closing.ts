/**
 * Tests what happens to the Java producers and Kafka Streams of Kafka 3 when the tier closes their topic, with an ACL
 * and without one.
 */
import assert from 'node:assert/strict';
import { eventually } from '../../../support/eventually.ts';
import type { Check } from '../../governance/results.ts';
import type { Progress } from '../../progress.ts';
import { checked, type KafkaGround, PLACES } from '../ground.ts';
import type { Java } from './witness.ts';

/** `java` runs the clients of version 4 as a super user, and `older` those of version 3 as an application. */
type Scene = {
  readonly topic: string;
  readonly java: Java;
  readonly older: Java;
  readonly pollux: KafkaGround['pollux'];
};
type Cases = Readonly<Record<string, readonly [what: string, work: (scene: Scene) => Promise<void>]>>;

const DENIED = '[TopicAuthorizationException] splits 0.0';
const STORED = '[stored] splits 0.0';

const stop = ({ pollux, topic }: Scene) => pollux(`topic stop-writes ${topic} --for 10m`);
const resume = ({ pollux, topic }: Scene) => pollux(`topic resume-writes ${topic}`);
const move = ({ pollux, topic }: Scene) => pollux(`topic move ${topic} --to ${PLACES.streams} --no-wait`);

async function commitsDuringStop(scene: Scene): Promise<void> {
  const { topic, java, older } = scene;
  const before = await java('own-settings', topic);
  await older('begin', topic, 'first');
  assert.match(await stop(scene), /closed with an ACL.*super users/s);
  await older('commit', topic);
  assert.equal(await java('read', topic, 1), 'first');
  await assert.rejects(older('begin', topic, 'refused'), /TopicAuthorizationException/);
  await older('abort', topic);
  assert.equal(await older('batch', topic, 50), DENIED);
  await resume(scene);
  await older('begin', topic, 'second');
  await older('commit', topic);
  assert.equal(await java('read', topic, 1), 'second');
  assert.equal(await java('own-settings', topic), before);
}

async function commitsDuringMove(scene: Scene): Promise<void> {
  const { topic, java, older, pollux } = scene;
  const before = await java('own-settings', topic);
  await older('begin', topic, 'first');
  await move(scene);
  await eventually('the old side is closed', async () =>
    /has not finished/.test(await pollux(`topic show ${topic}`)),
  );
  assert.equal(await older('batch', topic, 50), DENIED);
  await assert.rejects(java('send', topic, 'super'), /RecordTooLargeException/);
  await older('commit', topic);
  await eventually('the marker is stored', async () => (await java('written', topic)) === '2');
  await pollux(`topic abort ${topic} --no-wait`);
  await eventually('the topic is as it was', async () => (await java('own-settings', topic)) === before);
  assert.equal(await java('read', topic, 1), 'first');
}

const streamsLoseNothing =
  (guarantee: string) =>
  async (scene: Scene): Promise<void> => {
    const { topic, java, older } = scene;
    const input = `${topic}-input`;
    await java('create', input, 1, 3);
    await java('send', input, 'first');
    await older('stream', topic, input, guarantee);
    assert.equal(await java('read', topic, 1), 'first');
    await eventually('Kafka Streams has committed', async () => (await java('committed', input)) === '1');
    await stop(scene);
    await java('spread', input, 'later', 20);
    assert.equal(await older('stream-failure', topic), 'TopicAuthorizationException');
    await older('stream-end', topic);
    await resume(scene);
    await older('stream', topic, input, guarantee);
    assert.equal(new Set((await java('read', topic, 20)).split(',')).size, 20);
    await older('stream-end', topic);
  };

async function refusesWithTransactions(scene: Scene): Promise<void> {
  const { topic, older } = scene;
  const refusal = /has transactional producers.*lacks the ACL Alter/s;
  await older('begin', topic, 'first');
  await assert.rejects(stop(scene), refusal);
  await older('commit', topic);
  await assert.rejects(move(scene), refusal);
  assert.equal(await older('batch', topic, 50), STORED);
}

async function limitPassesMarkers(scene: Scene): Promise<void> {
  const { topic, java, older } = scene;
  await java('configure', topic, 'compression.type=lz4');
  await java('send', topic, 'first');
  const before = await java('own-settings', topic);
  assert.match(await stop(scene), /Warning: .*size limit/);
  assert.equal(await older('batch', topic, 1), '[RecordTooLargeException] splits 0.0');
  await assert.rejects(older('begin', topic, 'refused'), /RecordTooLargeException/);
  await older('abort', topic);
  await eventually('the marker is stored', async () => (await java('written', topic)) === '2');
  await resume(scene);
  await older('begin', topic, 'second');
  await older('commit', topic);
  assert.equal(await java('read', topic, 2), 'first,second');
  assert.equal(await java('own-settings', topic), before);
}

const WITH_ACL: Cases = {
  'acl-stop': [
    'a transaction commits during a stop, and batches are refused without a split',
    commitsDuringStop,
  ],
  'acl-move': ['so it is during a move, which also refuses super users', commitsDuringMove],
  'acl-streams': ['Kafka Streams loses nothing in a stop', streamsLoseNothing('at_least_once')],
  'acl-exactly-once': ['nor does it with exactly-once', streamsLoseNothing('exactly_once_v2')],
};

const WITHOUT_ACL: Cases = {
  'limit-refused': [
    'without an ACL, a topic with transactional producers stays open',
    refusesWithTransactions,
  ],
  'limit-markers': [
    'the size limit refuses the smallest record, and hangs no later transaction',
    limitPassesMarkers,
  ],
};

export async function closingHarmsNobody(
  { kafka, apply, pollux }: KafkaGround,
  progress: Progress,
): Promise<Check[]> {
  const { java } = kafka;
  const topics = Object.keys({ ...WITH_ACL, ...WITHOUT_ACL });
  await java('allow', '*', 'app transactional_id Write');
  for (const topic of topics) await java('create', topic, 1, 3);
  await apply('kafka-closing', {
    topics: Object.fromEntries(topics.map((name) => [name, { queues: { [PLACES.kafka]: 1 } }])),
    consumerGroups: Object.fromEntries(topics.map((name) => [name, { topics: [name] }])),
  });
  const older = await kafka.startOlderClients();
  const checks: Check[] = [];
  const tryEach = async (cases: Cases): Promise<void> => {
    for (const [topic, [what, work]] of Object.entries(cases)) {
      const check = await checked(`Kafka: ${what}`, () => work({ topic, java, older: older.java, pollux }));
      progress(`${topic}: ${check.wrong[0] ?? 'done'}`);
      checks.push(check);
    }
  };
  try {
    await tryEach(WITH_ACL);
    await java('revoke', '*', 'pollux cluster Alter');
    await tryEach(WITHOUT_ACL);
    await java('allow', '*', 'pollux cluster Alter');
  } finally {
    await older.kill();
  }
  return checks;
}
