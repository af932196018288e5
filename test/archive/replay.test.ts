import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ArchivedMessage } from '../../src/archive/format/rows.ts';
import { ARCHIVE_LIMITS, DAY_MS } from '../../src/archive/limits.ts';
import { GroupSender } from '../../src/archive/replay/group-sender.ts';
import { countReplay, outgoingOf } from '../../src/archive/replay/outgoing.ts';
import { selectForReplay } from '../../src/archive/replay/selection.ts';
import { TopicSender } from '../../src/archive/replay/sender.ts';
import { withWorkspace } from '../../src/archive/workspace.ts';
import { failureText } from '../../src/cli/outcome.ts';
import type { RouteAnswer } from '../../src/contract/routes.ts';
import type { AdminFailure } from '../../src/sdk/admin-client.ts';
import type { Producer } from '../../src/sdk/producer.ts';
import { withFirstSend } from '../../src/sdk/stream-message.ts';
import { archiveFor, type Fields, SCOPE, SENT_WALL_MS } from './fixture.ts';

const ROUTE = { topic: 'orders' } as RouteAnswer;

const selected = ({ store }: ReturnType<typeof archiveFor>, keys?: string[]) =>
  withWorkspace({ threads: 2 }, async (workspace) => {
    const selection = await selectForReplay(store, workspace, { ...SCOPE, keys }, () => undefined);
    const messages: ArchivedMessage[] = [];
    for await (const message of selection.messages()) messages.push(message);
    return messages;
  });

async function* archived(t: TestContext, messages: Fields[]) {
  const archive = archiveFor(t);
  await archive.append(...messages);
  yield* await selected(archive);
}

test("a key's order survives redeliveries, wrong clocks, moves and reused offsets", async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: SENT_WALL_MS + DAY_MS });
  const archive = archiveFor(t);
  const nth = (number: number, group: string, entryId: string): Fields => ({
    id: String(number),
    key: 'k',
    group,
    entryId,
    bornWallMs: SENT_WALL_MS - number,
  });
  await archive.append(nth(1, 'redis', '5-9'), nth(2, 'redis', '5-10'), { id: 'other', key: 'other' });
  t.mock.timers.setTime(Date.now() - 5_000);
  await archive.addParquetFile(nth(2, 'redis', '5-10'), nth(3, 'redis', '10-0'));
  t.mock.timers.tick(60_000);
  await archive.append(nth(5, 'kafka', '1'), nth(4, 'kafka', '0'));
  t.mock.timers.tick(DAY_MS);
  await archive.append(nth(6, 'kafka', '0'), nth(7, 'redis', '11-0'));
  assert.equal((await selected(archive, ['k'])).map(({ id }) => id).join(), '1,2,3,4,5,6,7');
  assert.equal((await selected(archive)).length, 8);
  assert.deepEqual(await selected(archive, ['none']), []);
});

test('the plan counts over several pages, and names what the topic cannot get unchanged', async (t) => {
  const messages = archived(t, [
    { id: 'tombstone', record: { key: null, value: null, headers: [] } },
    { id: 'large', body: Buffer.alloc(ARCHIVE_LIMITS.replay.pageBytes + 1) },
    { body: 'text', record: { key: null, value: Buffer.from('text'), headers: [] } },
  ]);
  const count = await countReplay(messages, (message) => outgoingOf(message, ROUTE));
  assert.deepEqual([count.messages, count.bodyBytes, count.leftOut], [1, 4, 2]);
  assert.match(
    JSON.stringify(count.firstLeftOut),
    /tombstone.*Only a topic on Kafka.*large.*at most 1048576 bytes/,
  );
});

test('a replay keeps to its rate, and no message overtakes a failed one of its key', async (t) => {
  const sent: string[] = [];
  const send: Producer['send'] = async (_topic, { id = '' }) => {
    sent.push(id);
    await nextTurn();
    return id === '30'
      ? { kind: 'unknown', id, reason: 'timedOut', detail: 'no answer' }
      : { kind: 'acknowledged', id, group: 'g', queue: 0, epoch: 1, entryId: '1-0' };
  };
  const ids = Array.from({ length: 40 }, (_, number) => String(number));
  for (const perSecond of [100, 1e6]) {
    sent.length = 0;
    const startedMs = performance.now();
    const sender = new TopicSender({ producer: { send }, route: ROUTE, perSecond, stop: t.signal });
    await sender.run(
      archived(
        t,
        ids.map((id) => ({ id, key: 'k' })),
      ),
    );
    assert.ok(performance.now() - startedMs >= 25_000 / perSecond);
    assert.deepEqual(sent, ids.slice(0, 31));
    assert.deepEqual([sender.acknowledged, sender.unknown], [30, 1]);
    assert.match(sender.failure ?? '', /Message 30 was not acknowledged/);
  }
});

test('a consumer gets a replayed message with its first time, and without the property that carries it', async (t) => {
  for await (const message of archived(t, [{ id: 'a', properties: { customer: '7' } }])) {
    const outgoing = outgoingOf(message, ROUTE);
    assert.ok(outgoing.ok);
    const sent = { ...outgoing.value, id: 'a', key: null, properties: outgoing.value.properties ?? {} };
    const { isResent, bornWallMs, properties } = withFirstSend({ ...sent, bornWallMs: Date.now() });
    assert.deepEqual([isResent, bornWallMs, properties], [true, SENT_WALL_MS, { customer: '7' }]);
  }
});

test('a replay to one group repeats only what is not acknowledged, and stops at a refusal', async (t) => {
  const failures: (AdminFailure | null)[] = [
    { kind: 'outcomeUnknown', detail: 'no answer' },
    null,
    null,
    { kind: 'refused', node: 'a', refusal: { code: 'notPermitted', message: 'no grant' } },
  ];
  const requests: string[] = [];
  const sender = new GroupSender({
    request: async ({ messages }) => {
      requests.push(messages.map(({ id }) => id).join());
      const failure = failures.shift();
      return failure ? { ok: false, failure } : { ok: true, value: { stored: [0] }, node: 'a' };
    },
    describe: failureText,
    perSecond: 1e6,
    stop: t.signal,
  });
  const halfRequest = Buffer.alloc(ARCHIVE_LIMITS.replay.requestBytes / 2);
  await sender.run(
    archived(t, [
      { id: 'a', body: halfRequest },
      { id: 'too large', body: Buffer.concat([halfRequest, halfRequest]) },
      { id: 'b' },
      { id: 'c', body: halfRequest },
      { id: 'never', body: halfRequest },
    ]),
  );
  assert.deepEqual(requests, ['a,b', 'a,b', 'b', 'c']);
  assert.deepEqual([sender.acknowledged, sender.unknown], [2, 0]);
  assert.match(sender.failure ?? '', /no grant/);
});
