/** The operators' commands on Kafka, and what the tier says when offsets and topics change behind its back. */
import assert from 'node:assert/strict';
import { must } from '../../../../src/core/primitives/assert.ts';
import { Consumer, Producer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import { PLACES } from '../ground.ts';
import { type Cases, keys, type Stage } from './stage.ts';

const HOUR_MS = 3_600_000;

async function beyondTheEnd({ ground, admin, topic, java, flowIs, ownerHears, alert }: Stage): Promise<void> {
  await java('send', ...keys(5));
  await java('commit', 100);
  await flowIs('the flow names the offset', /^5 .*offset 100 is beyond the end/);
  await ownerHears('offsetBeyondEnd', /consumer-group rewind/);
  await ground.pollux(`topic move ${topic} --to ${PLACES.streams} --no-wait`);
  const change = async () =>
    taken(await admin.call('queueChangeGet', { parameters: { topic } }), 'the change').change;
  await eventually('the move waits for the offset', async () =>
    /offset 100 is beyond/.test(String((await change())?.waitsFor)),
  );
  // A rewind is refused during a move, so a skip to the earliest offset is the way to have the messages delivered.
  assert.match(await ground.pollux(`consumer-group skip ${topic} --to earliest`), /sets it to 0/);
  assert.equal(await java('committed'), '0');
  await eventually('the alert is cleared', async () => (await alert('offsetBeyondEnd')) === undefined);
  assert.notEqual(await change(), null);
  await java('commit', 5);
  await eventually('the move ends', async () => (await change()) === null);
}

async function beforeTheOldest({
  ground,
  topic,
  java,
  flowIs,
  ownerHears,
  reposition,
  alert,
  find,
}: Stage): Promise<void> {
  await java('send', ...keys(6));
  await java('commit', 2);
  await java('remove-before', 6);
  await flowIs('the flow counts the removed messages', /^4 .*offset 2 is 4 messages before the oldest/);
  const [row] = JSON.parse(await ground.pollux(`topic retention ${topic} --json`)).backlogs;
  assert.deepEqual([row.messages, row.dropped, row.consumerGroups[0].unread], [0, 4, 4]);
  await ownerHears('messagesDropped', /up to 4 messages.*consumer-group skip/);
  assert.match((await find({ text: 'key-1' })).notes, /has removed all earlier messages/);
  taken(await reposition('Skip', 'earliest'), 'the skip');
  assert.equal(await java('committed'), '6');
  await flowIs('the backlog is gone', /^0 /);
  assert.ok(await alert('messagesDropped'), 'the alert outlasts its evidence');
}

async function neverCommitted({ java, flowIs, ownerHears }: Stage): Promise<void> {
  await java('send', ...keys(3));
  await flowIs('the backlog is seen', /^3 /);
  await java('remove-before', 3);
  await ownerHears('messagesDropped', /up to 3 messages/);
}

async function deleted({ ground, admin, topic, java, alert, flowIs, ownerHears }: Stage): Promise<void> {
  await java('send', ...keys(3));
  await flowIs('the backlog is seen', /^3 /);
  await eventually('only this topic cannot be sampled', async () => {
    // Delete the dead-letter topic on every attempt, because the tier creates a missing topic again within a minute.
    await ground.kafka.java('delete', `${topic}.dead-letters`).catch(() => undefined);
    const { flows: all, problems } = taken(await admin.call('flowList', { query: {} }), 'the flows');
    const blind = all.flatMap((flow) => (flow.cause === 'unknown' ? [[flow.topic, flow.backlog]] : []));
    assert.deepEqual(blind, [[topic, 3]]);
    assert.match(
      String(problems.map(({ message }) => message)),
      new RegExp(`^Topic ${topic} cannot be sampled`),
    );
    return (await alert('externalClusterDegraded')) !== undefined;
  });
  await java('delete');
  for (const name of [topic, `${topic}.dead-letters`])
    await eventually('the topic is back', () =>
      ground.kafka.java('create', name, 1, 3).then(
        () => true,
        (error: unknown) => /already exists/.test(String(error)),
      ),
    );
  await ownerHears('messagesVanished', /with 3 messages/);
}

async function rewindAndSkip({ ground, topic, java, reposition }: Stage): Promise<void> {
  const nowMs = Date.now();
  await java('send', ...[3, 2, 1].map((hours) => `old-${hours}@${nowMs - hours * HOUR_MS}`), 'new');
  await java('commit', 4);
  const to = { wallMs: nowMs - 2.5 * HOUR_MS };
  const moved = async (...order: Parameters<typeof reposition>) => [
    taken(await reposition(...order), 'the order').queues.map(({ messages }) => messages),
    await java('committed'),
  ];
  assert.deepEqual(await moved('Rewind', to, true), [[3, 0], '4']);
  assert.deepEqual(await moved('Rewind', to), [[3, 0], '1']);
  assert.match(await java('peek'), new RegExp(`^${Buffer.from('old-2').toString('hex')} `));
  assert.deepEqual(await moved('Rewind', 'now'), [[0, 0], '1']);
  assert.deepEqual(await moved('Skip', 'earliest'), [[0, 0], '1']);
  assert.deepEqual(await moved('Skip', 'now'), [[3, 0], '4']);
  await java('commit', 100);
  assert.match(
    await ground.pollux(`consumer-group rewind ${topic} --to 90m`),
    /sets it to 2\b[\s\S]*2 messages/,
  );
  assert.equal(await java('committed'), '2');
}

const plainMember =
  (protocol: string) =>
  async ({ admin, topic, java, reposition }: Stage): Promise<void> => {
    await java('send', ...keys(2));
    await java('commit', 1);
    // If one sample showed both the commit and the member, the commit would count as the member's. The group would
    // then be keeping up until its next commit is overdue, which takes five minutes.
    await eventually('a sample shows the commit', async () => {
      const flow = await admin.call('flowGet', { query: { topic, consumerGroup: topic } });
      return taken(flow, 'the flow').backlog === 1;
    });
    const running = java('join', protocol).catch(String);
    await eventually('the flow has the member', async () => {
      const flow = await admin.call('flowGet', { query: { topic, consumerGroup: topic } });
      assert.match(String(taken(flow, 'the flow').members?.map((one) => one.member)), /^stock@/);
      assert.match(taken(flow, 'the flow').causeText, /^slower than production/);
      return true;
    });
    assert.match(
      JSON.stringify(await reposition('Rewind', 'earliest')),
      /invalidRequest.*only while it has no members/,
    );
    assert.equal(await java('committed'), '1');
    await java('leave');
    assert.equal(await running, 'key-1');
    taken(await reposition('Rewind', 'earliest'), 'the rewind');
    assert.equal(await java('committed'), '0');
  };

async function deadLetters({ ground, admin, topic, java, where, find }: Stage): Promise<void> {
  await java('send-hex', 'ff00', 'fe41', '00ff80');
  await java('send', 'good', 'bad-1', 'bad-2');
  const handler = ({ key }: { key: string | null }): void => assert.equal(key, 'good', 'not good');
  const consumer = new Consumer({
    ...where,
    topic,
    consumerGroup: topic,
    handler,
    onEvent: () => undefined,
  });
  consumer.start();
  await eventually('all are handled', async () => (await java('committed')) === '4').finally(() =>
    consumer.close(),
  );
  assert.equal(await ground.kafka.java('peek', `${topic}.dead-letters`), 'ff00 fe41 00ff80');
  const parameters = { topic, consumerGroup: topic };
  const list = async (after?: string) =>
    taken(await admin.call('deadLetterList', { parameters, query: { limit: '2', after } }), 'the letters');
  const first = await list();
  const second = await list((await list()).next ?? '');
  assert.deepEqual(
    [first, second].map(({ deadLetters: page, total }) => [total, ...page.map(({ key }) => key)]),
    [
      [3, '\\xff\\x00', 'bad-1'],
      [3, 'bad-2'],
    ],
  );
  const { id } = must(first.deadLetters[0], 'it was listed');
  const letter = taken(
    await admin.call('deadLetterGet', { parameters: { ...parameters, id } }),
    'the letter',
  );
  assert.deepEqual(
    [letter.bodyBase64, letter.properties, letter.attempts],
    ['AP+A', JSON.stringify({ binary: '\\xfeA' }), 1],
  );
  assert.match(letter.reason, /not good/);
  const absent = await admin.call('deadLetterGet', {
    parameters: { ...parameters, id: `${PLACES.kafka}:1-99` },
  });
  assert.match(JSON.stringify(absent), /unknownDeadLetter/);
  const states = (await find({})).messages.map(({ deliveries }) => deliveries[0]?.state);
  assert.deepEqual(states, ['dead', 'acknowledged', 'dead', 'dead']);
}

async function search({ ground, topic, java, where, find }: Stage): Promise<void> {
  const nowMs = Date.now();
  const oldMs = nowMs - 3 * HOUR_MS;
  await java(
    'send',
    `gone@${oldMs - HOUR_MS}`,
    `early@${oldMs}`,
    `ahead@${oldMs + 9_000}`,
    `behind@${oldMs + 500}`,
  );
  await java('remove-before', 1);
  await java('transact', 'aborted-1', 'committed', 'aborted-2');
  const producer = new Producer({ ...where, onEvent: () => undefined });
  const sent = await producer
    .sendBatch(
      topic,
      keys(4).map((key) => ({ key, body: key })),
    )
    .finally(() => producer.close());
  for (const [at, outcome] of sent.entries())
    assert.deepEqual(
      (await find({ text: outcome.kind === 'acknowledged' ? outcome.id : assert.fail(outcome.kind) })).keys,
      [`key-${at}`],
    );
  assert.deepEqual((await find({})).keys.sort(), ['committed', 'committed', ...keys(4)]);
  assert.deepEqual((await find({ text: 'aborted-2' })).keys, []);
  assert.deepEqual((await find({ text: `${topic}-0-2` })).keys, ['ahead']);
  assert.deepEqual((await find({ fromWallMs: oldMs, untilWallMs: oldMs + 1_000 })).keys, ['early', 'behind']);
  const shown = await ground.pollux(`message find early --topic ${topic} --from earliest`);
  assert.ok(shown.includes(`reaches back to ${new Date(oldMs).toISOString()}`), shown);
}

export const OPERATION_CASES: Cases = {
  beyond: ['an offset beyond the end is alerted, and holds a move up', 1, beyondTheEnd],
  before: ['an offset before the oldest message is alerted, and a skip repairs it', 1, beforeTheOldest],
  unread: ['removed messages of a group that has never committed are alerted', 1, neverCommitted],
  deleted: ['a topic that cannot be sampled hides no other, and its deletion is alerted', 1, deleted],
  moved: ['rewind and skip set the offsets that they plan', 2, rewindAndSkip],
  classic: ['a stock consumer is a member, and prevents a rewind', 1, plainMember('classic')],
  modern: ["so does one with Kafka 4's group protocol", 1, plainMember('consumer')],
  letters: ['dead letters keep their bytes, and are listed and shown', 1, deadLetters],
  sought: ['a search finds by id, key and time, and leaves out aborted transactions', 2, search],
};
