/** The SDK's Kafka reader on a fake broker and a fake clock. `test/interop/topics` compares it with Java's on a real cluster. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { KAFKA_LIMITS } from '../../../../src/sdk/external/kafka/settings.ts';
import { openKafkaSource } from '../../../../src/sdk/external/kafka/source.ts';
import type { Fetched } from '../../../../src/sdk/external/port.ts';
import { ERRORS, FakePartition, PLACE, useFakeBroker } from './fake-broker.ts';

const TICK_MS = 50;
/** Enough time for a heartbeat, a join, a fetch and a commit. */
const A_WHILE_MS = 2 * KAFKA_LIMITS.heartbeatMs;

/** Opens a source on a topic whose two partitions have the given states, and keeps fetching all its messages. */
async function startReading(t: TestContext, ...states: readonly Partial<FakePartition>[]) {
  const broker = await useFakeBroker(t);
  for (const [index, partition] of broker.partitions.entries()) Object.assign(partition, states[index]);
  let nowMs = 1_000_000;
  t.mock.timers.enable({ apis: ['setTimeout'] });
  t.mock.method(performance, 'now', () => nowMs);
  const problems: string[] = [];
  const handlers = { ended: Promise.resolve() };
  const opened = await openKafkaSource(
    PLACE,
    {},
    {
      tell: ({ code, message }) => problems.push(`${code}: ${message}`),
      handlersEnded: () => handlers.ended,
    },
  );
  assert.ok(opened.ok);
  const source = opened.value;
  const taken: Fetched[] = [];
  const takeUntilClosed = async (): Promise<void> => {
    for (;;) taken.push(...(await source.fetch(100)));
  };
  const ended = assert.rejects(takeUntilClosed(), { name: 'AbortError' });
  t.after(() => Promise.all([source.close(), ended]));
  const pass = async (durationMs = A_WHILE_MS): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += TICK_MS) {
      nowMs += TICK_MS;
      t.mock.timers.tick(TICK_MS);
      await turn();
    }
  };
  await pass();
  return {
    broker,
    partition: broker.partitions[0],
    source,
    problems,
    handlers,
    pass,
    bodies: () => taken.map(({ message }) => String(message.body)),
    first: (body: string) =>
      taken.find(({ message }) => String(message.body) === body) ?? assert.fail(`${body} has not come`),
  };
}

test("reading begins at the group's offset, or without one at the oldest record", async (t) => {
  const { bodies, problems } = await startReading(
    t,
    { entries: ['done', 'next'], committed: 1 },
    { entries: ['removed', 'oldest'], oldest: 1 },
  );
  assert.deepEqual(bodies(), ['next', 'oldest']);
  assert.deepEqual(problems, []);
});

test('the committed offset never passes a message that is not done', async (t) => {
  const { partition, first, pass } = await startReading(t, { entries: ['a', 'b', 'c'] });
  first('a').acknowledge();
  first('c').acknowledge();
  await pass();
  assert.equal(partition.committed, 1);
  first('b').acknowledge();
  await pass();
  assert.equal(partition.committed, 3);
});

test('aborted records and markers are not delivered, and leave no backlog', async (t) => {
  const marker = { marker: true } as const;
  const entries = [
    { aborted: 'x' },
    'plain',
    marker,
    { committed: 'kept' },
    marker,
    { aborted: 'y' },
    marker,
  ];
  const { partition, bodies, first, pass } = await startReading(t, { entries });
  assert.deepEqual(bodies(), ['plain', 'kept']);
  for (const body of bodies()) first(body).acknowledge();
  await pass();
  assert.equal(partition.committed, entries.length);
});

test('messages that retention removed unread are reported, and reading goes on behind them', async (t) => {
  const { bodies, problems } = await startReading(t, {
    entries: ['a', 'b', 'c', 'd'],
    committed: 1,
    oldest: 3,
  });
  assert.deepEqual(bodies(), ['d']);
  assert.match(problems.join('\n'), /^messagesTrimmed: .*2 unread messages .*offsets 1 to 2.*$/);
});

test("after a log has lost its end, an old message's acknowledgement does not skip the new one at its offset", async (t) => {
  const { partition, bodies, first, problems, pass } = await startReading(t, { entries: ['old', 'cut off'] });
  partition.entries = ['new'];
  await pass();
  assert.deepEqual(bodies(), ['old', 'cut off', 'new']);
  assert.match(problems.join(), /offset 2 is beyond the end/);
  first('old').acknowledge();
  await pass();
  assert.equal(partition.committed, 0);
});

test('a rebalance waits for running handlers and commits their work, and the other messages come again', async (t) => {
  const { broker, handlers, bodies, first, pass } = await startReading(t, {
    entries: ['running', 'waiting'],
  });
  handlers.ended = new Promise((resolve) => setTimeout(resolve, A_WHILE_MS + TICK_MS));
  broker.heartbeatError = ERRORS.rebalancing;
  await pass();
  assert.equal(first('waiting').isLost(), true);
  assert.deepEqual(broker.joins, ['']);
  first('running').acknowledge();
  await pass();
  assert.deepEqual(broker.joins, ['', 'member-1']);
  assert.deepEqual(bodies(), ['running', 'waiting', 'waiting']);
});

test('a handler that never ends does not hold up the rebalance of its group', async (t) => {
  const { broker, handlers, bodies, pass } = await startReading(t, { entries: ['stuck'] });
  handlers.ended = new Promise(() => undefined);
  broker.heartbeatError = ERRORS.rebalancing;
  await pass(KAFKA_LIMITS.handOverMs + A_WHILE_MS);
  assert.deepEqual(bodies(), ['stuck', 'stuck']);
});

test('a member whose session has timed out delivers nothing until it has joined as a new one', async (t) => {
  const { broker, partition, bodies, problems, pass } = await startReading(t);
  broker.isCoordinatorDown = true;
  await pass(KAFKA_LIMITS.sessionMs);
  partition.entries.push('taken by another member', 'left');
  await pass();
  assert.deepEqual(bodies(), []);
  assert.match(problems.join(), /^brokerUnreachable: .*coordinator is down/);
  partition.committed = 1;
  broker.isCoordinatorDown = false;
  broker.heartbeatError = ERRORS.unknownMember;
  await pass();
  assert.deepEqual(broker.joins, ['', '']);
  assert.deepEqual(bodies(), ['left']);
});

test('a silent leader delays only its own partition', async (t) => {
  const { broker, bodies, pass } = await startReading(
    t,
    { entries: ['hidden'], isSilent: true },
    { entries: ['a'] },
  );
  broker.partitions[1].entries.push('b');
  await pass();
  assert.deepEqual(bodies(), ['a', 'b']);
});

test('a change of leader is not reported, a missing ACL is, and neither causes a rebalance', async (t) => {
  const { broker, partition, bodies, problems, pass } = await startReading(t, {
    entries: ['a'],
    fetchError: ERRORS.notLeader,
  });
  assert.equal(problems.join(), '');
  partition.fetchError = ERRORS.topicDenied;
  await pass();
  assert.match(problems.join(), /^brokerRefused: .*lacks the ACL Read on topic clicks/);
  partition.fetchError = ERRORS.none;
  await pass();
  assert.deepEqual(bodies(), ['a']);
  assert.equal(broker.joins.length, 1);
});

test('an added partition is read', async (t) => {
  const { broker, source, bodies, pass } = await startReading(t);
  broker.partitions.push(Object.assign(new FakePartition(), { entries: ['added'] }));
  await pass(KAFKA_LIMITS.metadataMs + A_WHILE_MS);
  assert.deepEqual(source.held(), [0, 1, 2]);
  assert.deepEqual(bodies(), ['added']);
});

test('a topic that was deleted and created again is read from its beginning', async (t) => {
  const { broker, partition, bodies, first, pass } = await startReading(t, { entries: ['old'] });
  first('old').acknowledge();
  await pass();
  broker.topicId = 'second-id';
  partition.entries = ['new'];
  partition.committed = null;
  await pass(KAFKA_LIMITS.metadataMs + A_WHILE_MS);
  assert.deepEqual(bodies(), ['old', 'new']);
});

test('a message is done only once its dead letter is stored, in the partition that the nodes read', async (t) => {
  const { broker, first, pass } = await startReading(t, {}, { entries: ['poison'] });
  broker.produceError = ERRORS.notEnoughReplicas;
  await assert.rejects(first('poison').putAside('it fails', 3), /NOT_ENOUGH_REPLICAS/);
  await pass();
  assert.equal(broker.partitions[1].committed, 0);
  broker.produceError = ERRORS.none;
  await first('poison').putAside('it fails', 3);
  await pass();
  assert.equal(broker.partitions[1].committed, 1);
  assert.deepEqual(
    broker.produced.map(({ topic, partition, value }) => `${topic} ${partition} ${value}`),
    ['billing.dead-letters 0 poison'],
  );
});

test('a message that is too large for a dead letter is cut, and its partition goes on', async (t) => {
  const large = 'x'.repeat(5_000);
  const { broker, partition, first, pass } = await startReading(t, { entries: [large] });
  broker.maxValueBytes = large.length - 1;
  await first(large).putAside('it fails', 1);
  await pass();
  assert.equal(partition.committed, 1);
  assert.deepEqual(
    broker.produced.map(({ value }) => value.length),
    [KAFKA_LIMITS.cutLetterBytes],
  );
});

test('a source that closes commits what is done, and then leaves the group', async (t) => {
  const { broker, partition, source, first } = await startReading(t, { entries: ['a', 'b'] });
  first('a').acknowledge();
  await source.close();
  assert.equal(partition.committed, 1);
  assert.equal(broker.hasLeft, true);
});

test('a batch that is too large holds up only its partition, and is reported with the way out', async (t) => {
  const { bodies, problems, partition, first, pass } = await startReading(
    t,
    { entries: ['before', { tooLarge: true }, 'after'] },
    { entries: ['beside'] },
  );
  first('before').acknowledge();
  await pass();
  assert.deepEqual([bodies().sort(), partition.committed, problems.length], [['before', 'beside'], 1, 1]);
  assert.match(
    problems.join(),
    /^brokerRefused: .*offsets 1 to 1 in partition 0 .*64 MiB.*consumer-group skip/,
  );
});
