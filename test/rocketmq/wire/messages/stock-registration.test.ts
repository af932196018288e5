import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { decodeRegisterBrokerBody } from '../../../../src/rocketmq/wire/messages/registration.ts';
import {
  PIECE_TOPICS,
  readStockRegistration,
} from '../../../../src/rocketmq/wire/messages/stock-registration.ts';
import { OUR_VERSION } from '../../../../src/rocketmq/wire/remoting-command.ts';

describe('stock registration', () => {
  const SEED = 20_261_126;
  const VERSION = '"dataVersion":{"counter":3,"stateVersion":2,"timestamp":1795373267395}';

  const topicText = (name: string, queues = 8, attributes = '"attributes":{},'): string =>
    `"${name}":{${attributes}"order":false,"perm":6,"readQueueNums":${queues},"topicFilterType":"SINGLE_TAG",` +
    `"topicName":"${name}","topicSysFlag":0,"writeQueueNums":${queues}}`;

  const bodyText = (
    topics: string,
    behind = ',"topicQueueMappingDetailMap":{},"topicQueueMappingInfoMap":{}',
  ): string =>
    `{"filterServerList":[],"topicConfigSerializeWrapper":{${VERSION},"mappingDataVersion":{"counter":0,"stateVersion":0,` +
    `"timestamp":17},"topicConfigTable":{${topics}}${behind}}}`;

  function decode(body: Buffer) {
    const decoded = decodeRegisterBrokerBody({ body, version: OUR_VERSION });
    return decoded.kind === 'read' ? { kind: decoded.kind, value: decoded.value.body } : decoded;
  }
  /** A space in front means nothing in JSON, and no stock broker writes one. */
  const asAnyJson = (body: Buffer) => decode(Buffer.concat([Buffer.from(' '), body]));

  /** Whatever a body says, both ways of reading it say the same; only places in what is damaged are told for the whole. */
  function assertReadAlike(body: Buffer): void {
    const stock = decode(body);
    const any = asAnyJson(body);
    assert.equal(stock.kind, any.kind, body.toString());
    if (stock.kind === 'read') assert.deepEqual(stock, any, body.toString());
  }

  const isStock = (text: string): boolean => readStockRegistration(Buffer.from(text)) !== null;

  describe('a registration as stock brokers write it', () => {
    it('is read to the same as any JSON, of releases 4 and 5', () => {
      const mapping =
        ',"topicQueueMappingDetailMap":{},"topicQueueMappingInfoMap":{"S":{"bname":"b","currIdMap":{0:3,1:4},"dirty":false,"epoch":0,"scope":"__global__","topic":"S","totalQueues":2}}';
      const texts = [
        bodyText(''),
        bodyText(topicText('TopicA')),
        bodyText(`${topicText('TopicA')},${topicText('%RETRY%\u4e2d', 1)},${topicText('\u4e2d\u6587', 4)}`),
        bodyText(topicText('TopicA'), mapping),
        bodyText(topicText('n'.repeat(2_000))),
        bodyText(topicText('A', 8, '"attributes":{"+message.type":"NORMAL","\u4e2d":""},')),
        `{"filterServerList":["10.0.0.1:1"],"topicConfigSerializeWrapper":{${VERSION},"topicConfigTable":{${topicText('TopicA', 4, '')}}}}`,
      ];
      for (const text of texts) {
        assert.ok(isStock(text), text);
        assertReadAlike(Buffer.from(text));
      }
      const read = decode(Buffer.from(texts[2] ?? ''));
      assert.ok(read.kind === 'read');
      assert.deepEqual([...read.value.topicConfigTable.keys()], ['TopicA', '%RETRY%\u4e2d', '\u4e2d\u6587']);
      assert.equal(read.value.topicConfigTable.get('\u4e2d\u6587')?.writeQueueNums, 4);
    });

    it('takes the last of two topics of one name, as JSON does', () => {
      const text = bodyText(`${topicText('A', 1)},${topicText('B', 2)},${topicText('A', 3)}`);
      assert.ok(isStock(text));
      assertReadAlike(Buffer.from(text));
    });

    const others: readonly (readonly [what: string, text: string])[] = [
      ['a reference for attributes', bodyText(topicText('A', 8, '"attributes":{"$ref":"$.x"},'))],
      ['attributes that are no texts', bodyText(topicText('A', 8, '"attributes":{"a":1},'))],
      [
        'the name of a prototype for an attribute',
        bodyText(topicText('A', 8, '"attributes":{"__proto__":"b"},')),
      ],
      ['a filter type of another time', bodyText(topicText('A').replace('SINGLE_TAG', 'NEW'))],
      ['a name with a backslash', bodyText(topicText('A\\u0041'))],
      ['a name without letters', bodyText(topicText(''))],
      ['a topic of more than 8 KiB', bodyText(topicText('n'.repeat(9_000)))],
      ['a number with a leading zero', bodyText(topicText('A').replace(':6,', ':06,'))],
      ['a number that is too long', bodyText(topicText('A', 12_345_678_901))],
      ['a negative number', bodyText(topicText('A', -1))],
      ['a number with a fraction', bodyText(topicText('A', 1.5))],
      ['the name of a prototype', bodyText(topicText('__proto__'))],
      ['members in another order', bodyText('"A":{"perm":6,"order":false}')],
      ['a space', bodyText(` ${topicText('A')}`)],
      ['a comma at the end', bodyText(`${topicText('A')},`)],
      [
        'a reference to a topic',
        bodyText(
          topicText('A'),
          ',"topicQueueMappingInfoMap":{"S":{"$ref":"$.topicConfigSerializeWrapper.topicConfigTable.A"}}',
        ),
      ],
      ['a second table', bodyText(topicText('A'), ',"topicConfigTable":{}')],
      ['a second table by another name', bodyText(topicText('A'), ',"topicConfig\\u0054able":{}')],
      ['a second wrapper', `${bodyText(topicText('A')).slice(0, -1)},"topicConfigSerializeWrapper":null}`],
      ['no end', bodyText(topicText('A')).slice(0, -20)],
      ['no wrapper', `{${VERSION},"topicConfigTable":{${topicText('A')}}}`],
    ];
    for (const [what, text] of others)
      it(`is left to the other way with ${what}`, () => {
        assert.ok(!isStock(text) || what === 'no end');
        assertReadAlike(Buffer.from(text));
      });

    it('is damaged where it is no UTF-8, as any JSON is', () => {
      const text = bodyText(topicText('A?', 8, '"attributes":{"?":"?"},'), ',"?":1').replace('[]', '["?"]');
      assert.ok(isStock(text));
      for (const { index } of text.matchAll(/\?/g)) {
        const body = Buffer.from(text).fill(0xff, index, index + 1);
        assert.equal(decode(body).kind, 'damaged', `at ${index}`);
        assertReadAlike(body);
      }
    });

    it('is read to the same, or not at all, whatever byte of it is another one', () => {
      const text = bodyText(
        `${topicText('TopicA')},${topicText('TopicB', 2, '"attributes":{"a":"b","c":"d"},')}`,
        ',"topicQueueMappingInfoMap":{}',
      );
      const interesting = [...Buffer.from('"\\{}[],:0129 -.$_etA'), 0x00, 0x7f, 0xc3, 0xa9];
      let stillStock = 0;
      fc.assert(
        fc.property(fc.nat(text.length - 1), fc.constantFrom(...interesting), (at, byte) => {
          const body = Buffer.from(text);
          body[at] = byte;
          if (readStockRegistration(body) !== null) stillStock += 1;
          assertReadAlike(body);
        }),
        { seed: SEED, numRuns: 3_000 },
      );
      assert.ok(stillStock > 100, `${stillStock}`);
    });
  });
});

describe('pieces of a registration', () => {
  const SEED = 20_261_126;
  type Topic = { readonly name: string; readonly queues: number };

  const textOf = ({ name, queues }: Topic): string =>
    `"${name}":{"attributes":{},"order":false,"perm":6,"readQueueNums":${queues},"topicFilterType":"SINGLE_TAG",` +
    `"topicName":"${name}","topicSysFlag":0,"writeQueueNums":${queues}}`;

  const bodyOf = (topics: readonly Topic[]): Buffer =>
    Buffer.from(
      '{"filterServerList":[],"topicConfigSerializeWrapper":{"dataVersion":{"counter":1,"stateVersion":0,' +
        `"timestamp":17},"topicConfigTable":{${topics.map(textOf).join(',')}},"topicQueueMappingInfoMap":{}}}`,
    );

  /** Checks that the parsed topics and those of skipped pieces are exactly `after`. Answers how many were parsed. */
  function parsedAfter(before: readonly Topic[], after: readonly Topic[]): number {
    const first = readStockRegistration(bodyOf(before));
    assert.ok(first !== null);
    const known = new Map(first.parsed.map((piece) => [piece.key, piece]));
    const second = readStockRegistration(bodyOf(after), known);
    assert.ok(second !== null);
    const skipped = second.skipped.flatMap(({ names }) => names.map((name) => first.topics.get(name)));
    const found = [...skipped, ...second.topics.values()].map(
      (one) => `${one?.topicName} ${one?.readQueueNums}`,
    );
    assert.deepEqual(found.sort(), after.map(({ name, queues }) => `${name} ${queues}`).sort());
    return second.topics.size;
  }

  const many: readonly Topic[] = Array.from({ length: 3_000 }, (_, nth) => ({
    name: `topic-${nth}`,
    queues: 8,
  }));

  it('are all skipped where nothing has changed', () => {
    assert.equal(parsedAfter(many, many), 0);
  });

  for (const at of [0, 1, 1_500, 2_999]) {
    it(`are skipped but for the one in which a topic has changed, come or gone, at place ${at}`, () => {
      const changed = many.with(at, { name: `topic-${at}`, queues: 9 });
      const more = many.toSpliced(at, 0, { name: 'topic-of-today', queues: 1 });
      for (const now of [changed, more, many.toSpliced(at, 1)])
        assert.ok(parsedAfter(many, now) <= PIECE_TOPICS.most + 1);
    });
  }

  it('show several changes that leave every length as it was', () => {
    const changed = many.map((topic, nth) => (nth % 1_000 === 500 ? { ...topic, queues: 9 } : topic));
    assert.ok(parsedAfter(many, changed) <= 3 * PIECE_TOPICS.most);
  });

  it('are found again in a part that begins and ends elsewhere', () => {
    assert.ok(parsedAfter(many, many.slice(799, 1_599)) < 2 * PIECE_TOPICS.most);
  });

  it('are not made of a body that names a topic twice', () => {
    assert.deepEqual(readStockRegistration(bodyOf([...many, { name: 'topic-7', queues: 1 }]))?.parsed, []);
  });

  it('never hide a change, whatever topics there were and are', () => {
    const topic = fc.record({
      name: fc.constantFrom('a', 'b', 'ab', 'ba', 'x8},', 'c0'),
      queues: fc.nat(11),
    });
    const few = fc.uniqueArray(topic, { selector: ({ name }) => name, maxLength: 6 });
    const topics = fc
      .tuple(few, fc.nat(200), fc.nat(200))
      .map(([some, count, at]) => many.slice(0, count).toSpliced(at, 0, ...some));
    let withSkips = 0;
    fc.assert(
      fc.property(topics, topics, (before, after) => {
        if (parsedAfter(before, after) < after.length) withSkips += 1;
      }),
      { seed: SEED, numRuns: 300 },
    );
    assert.ok(withSkips > 30, `${withSkips}`);
  });
});
