/** The search for text in bodies, and for messages that the index has lost, at a scripted broker. */
import assert from 'node:assert/strict';
import { after, it, type TestContext } from 'node:test';
import { deflateSync } from 'node:zlib';
import { openConnection } from '../../../../src/redis/connections.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { bytesOf } from '../../../rocketmq/client/scripted-broker.ts';
import { messageViewsOf, searchAll } from '../../worker/messages/fixture.ts';
import { twoSets } from './two-sets.ts';

after(closeListeners);

const HEADER = { bytes: 84, commitLogOffsetAt: 28, sysFlagAt: 36 } as const;
const ZLIB = 0x301;
const LZ4 = 0x101;

function withLength(lengthBytes: number, value: string | Buffer): Buffer {
  const length = Buffer.alloc(lengthBytes);
  length.writeUIntBE(Buffer.byteLength(value), 0, lengthBytes);
  return Buffer.concat([length, Buffer.from(value)]);
}

function stored(id: string, body: string | Buffer, sysFlag = 0): Buffer {
  const message = Buffer.concat([
    Buffer.alloc(HEADER.bytes),
    withLength(4, body),
    withLength(1, 'orders'),
    withLength(2, `UNIQ_KEY\u0001${id}`),
  ]);
  message.writeUInt32BE(message.length);
  message.writeUInt32BE(sysFlag, HEADER.sysFlagAt);
  return message;
}

/** A master whose queue holds `log`. Its index answers with the messages of `indexed` that have the wanted id. */
async function searching(t: TestContext, log: readonly Buffer[], indexed: readonly Buffer[]) {
  const { node, master } = await twoSets(t);
  node.store.topics.clear();
  for (const [at, message] of log.entries()) message.writeBigInt64BE(BigInt(at), HEADER.commitLogOffsetAt);
  master.extents.set('orders', { minOffset: 0, maxOffset: log.length });
  const usual = master.server.script;
  master.server.script = (request, socket) => {
    const field = (name: string): string => request.fields.get(name) ?? '';
    const entries = log.map(({ length }, at) => ({ physicOffset: at, physicSize: length, tagsCode: 0 }));
    const bodies: Record<number, Buffer | undefined> = {
      [ADMIN_REQUEST.queryMessage]: indexed.find((one) => one.includes(`UNIQ_KEY\u0001${field('key')}`)),
      [ADMIN_REQUEST.viewMessage]: log[Number(field('offset'))],
      [ADMIN_REQUEST.queryConsumeQueue]: Buffer.from(
        JSON.stringify({ queueData: entries.slice(Number(field('index'))) }),
      ),
    };
    const body = bodies[request.code];
    return body ? socket.write(bytesOf(request, { code: RESPONSE.success, body })) : usual?.(request, socket);
  };
  const clock = { now: () => ({ monotonicMs: 0, wallMs: 1_000 }) };
  return { master, views: messageViewsOf(node, { redis: null, clock, openConnection }) };
}

it('finds a text in plain and deflated bodies, each message once, and says what it could not read', async (t) => {
  const log = [
    stored('4711', 'order 4711'),
    stored('plain', 'order 4711'),
    stored('other', 'order 4712'),
    stored('deflated', deflateSync(`${'x'.repeat(100_000)} order 4711`), ZLIB),
    stored('lz4', 'order 4711', LZ4),
  ];
  const { master, views } = await searching(t, log, log);
  assert.deepEqual((await searchAll(views, { text: '4711' })).ids, ['4711']);
  const query = { text: '4711', inBodies: true };
  assert.deepEqual((await searchAll(views, { ...query, reader: ['default/spy'] })).ids, ['4711']);
  assert.equal(master.count(ADMIN_REQUEST.viewMessage), 2, 'only the test of the index reads messages');
  const found = await searchAll(views, query);
  assert.deepEqual(found.ids, ['4711', 'plain', 'deflated']);
  assert.match(found.notes, /compressed with LZ4 or zstd/);
  const listed = await views.messageSearch({ topic: 'orders', delayed: true, limit: 1, reader: 'operator' });
  assert.match(JSON.stringify(listed), /invalidRequest.*cannot list or cancel delayed messages/);
});

it('reads the queues for an id that the index has lost in a crash, and says so', async (t) => {
  const log = ['first', 'second', 'third', 'fourth'].map((id) => stored(id, 'order'));
  const { views } = await searching(t, log, log.slice(3));
  const lost = await searchAll(views, { text: 'second' });
  assert.deepEqual(lost.ids, ['second']);
  assert.match(lost.notes, /lacks messages that its queues have, so their retries/);
  const range = { fromWallMs: 0, untilWallMs: 5_000 };
  assert.deepEqual((await searchAll(views, { text: 'fourth', ...range })).ids, ['fourth']);
  assert.match((await searchAll(views, { text: 'none' })).notes, /lacks messages.*names a range of time/);
});

it('reads no more than its test messages if the index is whole', async (t) => {
  const log = Array.from({ length: 20 }, (_, at) => stored(`id-${at}.`, 'order'));
  const { master, views } = await searching(t, log, log);
  const { ids, notes } = await searchAll(views, { text: 'none' });
  assert.deepEqual([ids, master.count(ADMIN_REQUEST.viewMessage)], [[], 4]);
  assert.doesNotMatch(notes, /index/);
});
