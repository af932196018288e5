/**
 * Requests of real clients and brokers, recorded once at a stock name server (`recorded-exchanges.json` says how), are sent to the
 * listener byte for byte and in their order. Each client has to read from our answer what it read from the stock one.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { repositoryRoot } from '../../support/repository.ts';
import { RawPeer } from '../wire/raw-peer.ts';
import { openListener } from './open-listener.ts';

const clientSchema = z.enum(['client-go v2.1.1', 'client-go v2.1.2', 'exporter']);
type Client = z.infer<typeof clientSchema>;
const addressesSchema = z.record(z.string(), z.string());

const recordingSchema = z.object({
  exchanges: z.array(
    z.object({
      from: z.union([clientSchema, z.literal('broker')]),
      header: z.string(),
      body: z.string(),
      stock: z.object({ code: z.int(), body: z.string() }),
    }),
  ),
  /** What the real parser of client-go made of these routes. */
  readings: z.array(z.object({ by: clientSchema, route: z.string(), brokerAddrs: z.array(addressesSchema) })),
});
const file = join(repositoryRoot, 'test/rocketmq/listener/recorded-exchanges.json');
const { exchanges, readings } = recordingSchema.parse(JSON.parse(readFileSync(file, 'utf8')));

function frameOf(header: string, body: string): Buffer {
  const lengths = Buffer.alloc(8);
  lengths.writeInt32BE(4 + Buffer.byteLength(header + body));
  lengths.writeInt32BE(Buffer.byteLength(header), 4);
  return Buffer.concat([lengths, Buffer.from(header + body)]);
}

/** The members that these clients know. They ignore all others. */
const brokerDataSchema = z.object({
  brokerName: z.string(),
  cluster: z.string(),
  brokerAddrs: addressesSchema,
});
const bodySchema = z
  .object({
    brokerDatas: z.array(brokerDataSchema),
    queueDatas: z.array(
      z.object({
        brokerName: z.string(),
        perm: z.int(),
        readQueueNums: z.int(),
        writeQueueNums: z.int(),
        topicSysFlag: z.int(),
      }),
    ),
    orderTopicConf: z.string(),
    brokerAddrTable: z.record(z.string(), brokerDataSchema),
    clusterAddrTable: z.record(z.string(), z.array(z.string())),
    topicList: z.array(z.string()).transform((topics) => topics.toSorted()),
  })
  .partial();

/** fastjson, the parser of the exporter's Java client, takes numbers for keys with or without quotes. */
const readAsFastjson = (body: string) =>
  bodySchema.parse(JSON.parse(body.replace(/([{,])(\d+):/g, '$1"$2":')));

/**
 * client-go cuts the text of `brokerAddrs` at commas and at the first colon. A key that is no number counts as 0, and the
 * last one wins. Only v2.1.2 takes the quotes off a key first.
 */
const addressesAsGo = (client: Client, route: string): readonly Record<string, string>[] =>
  [...route.matchAll(/"brokerAddrs":\{(.*?)\}/g)].map(([, pairs = '']) =>
    Object.fromEntries(
      pairs.split(',').map((pair) => {
        const [key = '', ...address] = pair.split(':');
        const id = client === 'client-go v2.1.2' ? key.replaceAll('"', '') : key;
        return [/^-?\d+$/.test(id) ? id : '0', address.join(':').replaceAll('"', '')];
      }),
    ),
  );

function readAs(client: Client, code: number, body: string): unknown {
  if (code !== 0) return { code };
  const read = readAsFastjson(body);
  if (client === 'exporter') return read;
  const addresses = addressesAsGo(client, body);
  const brokerDatas = read.brokerDatas?.map((data, at) => ({ ...data, brokerAddrs: addresses[at] }));
  return { brokerDatas, queueDatas: read.queueDatas };
}

describe('recorded clients', () => {
  it('are modelled as the real client-go reads routes, with its fault', () => {
    for (const { by, route, brokerAddrs } of readings)
      assert.deepEqual(addressesAsGo(by, route), brokerAddrs);
    assert.ok(readings.some(({ brokerAddrs }) => Object.keys(brokerAddrs[0] ?? {}).length === 1));
  });

  for (const client of clientSchema.options)
    it(`${client} reads from our answers what it read from the stock ones`, async (t) => {
      const { port, bugs } = await openListener(t);
      const peer = new RawPeer(connect(port, '127.0.0.1'));
      t.after(() => peer.socket.destroy());
      const replayed = exchanges.filter(({ from }) => from === client || from === 'broker');
      assert.ok(replayed.some(({ from, stock }) => from === client && stock.body.includes('brokerAddrs')));
      for (const [at, { from, header, body, stock }] of replayed.entries()) {
        peer.socket.write(frameOf(header, body));
        const answer = (await peer.receives(at + 1))[at];
        assert.ok(answer !== undefined);
        assert.deepEqual([answer.opaque, answer.code], [JSON.parse(header).opaque, stock.code], header);
        if (from === 'broker') continue;
        assert.deepEqual(
          readAs(from, answer.code, String(answer.body)),
          readAs(from, stock.code, stock.body),
        );
      }
      assert.deepEqual(bugs, []);
    });
});
