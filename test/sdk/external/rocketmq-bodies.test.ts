import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import library, { type SimpleConsumer } from 'rocketmq-client-nodejs';
import protocol from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js';
import { DECOMPRESSION_LIMITS } from '../../../src/core/primitives/decompression-limits.ts';
import { decompressedMessageOf, withoutDecompression } from '../../../src/sdk/external/rocketmq-bodies.ts';

/** Passes a compressed body through the conversion of RocketMQ's own client. */
async function received(body: Buffer) {
  const system = new protocol.SystemProperties()
    .setBodyDigest(new protocol.Digest())
    .setBodyEncoding(protocol.Encoding.GZIP);
  const message = new protocol.Message()
    .setTopic(new protocol.Resource())
    .setSystemProperties(system)
    .setBody(body);
  const requests = { receiveMessage: async () => [{ getMessage: () => message }] };
  withoutDecompression({ getRpcClientManager: () => requests } as unknown as SimpleConsumer);
  await requests.receiveMessage();
  return decompressedMessageOf(new library.MessageView(message));
}

test('a body in gzip or zlib is decompressed', async () => {
  for (const compress of [gzipSync, deflateSync]) {
    const { message, whyUnreadable } = await received(compress('an order'));
    assert.deepEqual([String(message.body), message.properties, whyUnreadable], ['an order', {}, undefined]);
  }
});

test('a body that is too large or damaged fails by itself, without failing its poll', async () => {
  for (const body of [
    gzipSync(Buffer.alloc(DECOMPRESSION_LIMITS.rocketmqBodyBytes + 1)),
    Buffer.from('no gzip'),
  ])
    assert.match(String((await received(body)).whyUnreadable), /up to 16 MiB/);
});
