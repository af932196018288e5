import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { damageText } from '../../../src/rocketmq/wire/damage.ts';
import {
  decodeBinaryHeader,
  decodeJsonHeader,
  encodeJsonHeader,
  type Header,
  KnownHeaders,
} from '../../../src/rocketmq/wire/headers.ts';
import { createRequest, fieldsOf } from '../../../src/rocketmq/wire/remoting-command.ts';

describe('binary header', () => {
  const FIXED = '0069 00 01df 00000007 00000000';
  const decode = (hex: string) => decodeBinaryHeader(Buffer.from(hex.replaceAll(' ', ''), 'hex'));

  function refusalOf(hex: string): string {
    const header = decode(hex);
    return header.kind === 'damaged' ? damageText(header.damage) : 'none';
  }

  describe('decodeBinaryHeader', () => {
    it('takes the last value of a name that comes twice, and nothing for an empty value, as Java does', () => {
      const header = decode(
        `${FIXED} 00000000 00000017 0001 61 00000001 31 0001 61 00000001 32 0001 62 00000000`,
      );
      assert.ok(header.kind === 'read');
      assert.deepEqual([...header.value.fields], [['a', '2']]);
      assert.equal(header.value.remark, null);
    });

    it('reads a language that it does not know as none', () => {
      const header = decode('0069 7f 01df 00000007 00000003 00000000 00000000');
      assert.ok(header.kind === 'read');
      assert.deepEqual(
        [header.value.language, header.value.isResponse, header.value.isOneWay],
        [null, true, true],
      );
    });

    const refused: readonly (readonly [what: string, hex: string, text: string])[] = [
      ['an end before the fixed part', '0069', 'expected at least 21 bytes of header, found 2'],
      [
        'a remark of negative length',
        `${FIXED} ffffffff 00000000`,
        'expected a text of at most the 4 bytes left, found -1 bytes',
      ],
      [
        'a remark longer than the header',
        `${FIXED} 00000005 00000000`,
        'expected a text of at most the 4 bytes left, found 5 bytes',
      ],
      [
        'no length of the fields',
        `${FIXED} 00000002 61620000`,
        'expected the length of the fields, found the end of the header',
      ],
      ['fields of negative length', `${FIXED} 00000000 ffffffff`, 'expected 0 bytes of fields, found -1'],
      ['bytes behind the fields', `${FIXED} 00000000 00000000 00`, 'expected 1 bytes of fields, found 0'],
      [
        'a name of negative length',
        `${FIXED} 00000000 00000002 ffff`,
        'expected a text of at most the 0 bytes left, found -1 bytes',
      ],
      [
        'a name without a value',
        `${FIXED} 00000000 00000003 0001 61`,
        'expected a length inside the header, found its end at 24',
      ],
      [
        'a value longer than the header',
        `${FIXED} 00000000 00000008 0001 61 7fffffff 31`,
        'expected a text of at most the 1 bytes left, found 2147483647 bytes',
      ],
      [
        'a name that is no UTF-8',
        `${FIXED} 00000000 00000003 0001 ff`,
        'expected UTF-8, found 1 other bytes',
      ],
      [
        'more fields than a header has',
        `${FIXED} 00000000 00000606 ${'0000 00000000'.repeat(257)}`,
        'expected at most 256 header fields, found more',
      ],
    ];
    for (const [what, hex, text] of refused) {
      it(`refuses ${what}`, () => {
        assert.equal(refusalOf(hex), text);
      });
    }
  });
});

describe('json header', () => {
  function headerOf(text: string) {
    const header = decodeJsonHeader(Buffer.from(text));
    assert.ok(header.kind === 'read', text);
    return header.value;
  }

  describe('a JSON header', () => {
    it('is written key for key as Java writes it', () => {
      const fields = fieldsOf({ topic: 'TopicA', left: null, out: undefined });
      assert.equal(
        encodeJsonHeader(createRequest({ code: REQUEST.getRouteInfoByTopic, opaque: 7, fields })),
        '{"code":105,"extFields":{"topic":"TopicA"},"flag":0,"language":"JAVA","opaque":7,"serializeTypeCurrentRPC":"JSON","version":479}',
      );
    });

    it('is read where only the code, the opaque and the flag are there', () => {
      assert.deepEqual(headerOf('{"code":0,"opaque":7,"flag":1}'), {
        code: 0,
        language: 'JAVA',
        version: 0,
        opaque: 7,
        isResponse: true,
        isOneWay: false,
        remark: null,
        fields: new Map(),
      });
    });

    it('may have values that are no strings, as Java reads them', () => {
      const { fields } = headerOf(
        '{"code":1,"opaque":7,"extFields":{"a":5,"b":true,"c":null,"d":"","e":9223372036854775807}}',
      );
      assert.deepEqual(
        [...fields],
        [
          ['a', '5'],
          ['b', 'true'],
          ['d', ''],
          ['e', '9223372036854775807'],
        ],
      );
    });

    it('is the same whichever way it is read: a number among its fields is all that differs', () => {
      const values = ['', 'x', '\u0000', 'zwölf', '"', '\\', '9223372036854775807', '$ref', '__proto__'];
      for (const more of [
        {},
        { remark: 'no' },
        { language: 'GO', version: 479, flag: 3 },
        { language: 'COBOL' },
      ]) {
        const common = { code: -1, opaque: -2_147_483_648, ...more };
        const strings = Object.fromEntries(values.map((value, at) => [`f${at}`, value]));
        const quick = headerOf(JSON.stringify({ ...common, extFields: strings }));
        const careful = headerOf(JSON.stringify({ ...common, extFields: { ...strings, last: 1 } }));
        assert.deepEqual([...quick.fields, ['last', '1']], [...careful.fields]);
        assert.deepEqual({ ...quick, fields: null }, { ...careful, fields: null });
      }
    });

    it('may name a language that we do not know, or one by its number', () => {
      assert.equal(headerOf('{"code":1,"opaque":7,"language":"COBOL"}').language, null);
      assert.equal(headerOf('{"code":1,"opaque":7,"language":9}').language, 'GO');
    });

    const refused: readonly (readonly [what: string, text: string])[] = [
      ['no JSON', '{'],
      ['an array', '[]'],
      ['no code', '{"opaque":7}'],
      ['a code that is no integer', '{"code":1.5,"opaque":7}'],
      ['an opaque beyond 32 bits', '{"code":1,"opaque":2147483648}'],
      ['a field that is an object', '{"code":1,"opaque":7,"extFields":{"a":{}}}'],
    ];
    for (const [what, text] of refused) {
      it(`is refused with ${what}`, () => {
        const header = decodeJsonHeader(Buffer.from(text));
        assert.ok(header.kind === 'damaged');
        assert.equal(
          damageText(header.damage),
          `expected a JSON header with code, opaque and flag, found ${text}`,
        );
      });
    }

    it('is refused with more fields than a header has', () => {
      const extFields = Object.fromEntries(Array.from({ length: 257 }, (_, at) => [`f${at}`, '']));
      const header = decodeJsonHeader(Buffer.from(JSON.stringify({ code: 1, opaque: 7, extFields })));
      assert.ok(header.kind === 'damaged');
      assert.equal(damageText(header.damage), 'expected at most 256 header fields, found 257');
    });
  });
});

describe('known headers', () => {
  const routeOf = (opaque: string | number, topic = 'TopicA'): string =>
    `{"code":105,"extFields":{"topic":"${topic}"},"flag":0,"language":"JAVA","opaque":${opaque},"version":479}`;

  /** What the engine makes of it, nothing kept, and how often that was needed. */
  function reader() {
    const known = new KnownHeaders();
    let decoded = 0;
    const plainly = (bytes: Buffer): Header | null => {
      decoded += 1;
      const { opaque, extFields } = JSON.parse(bytes.toString()) as {
        opaque?: unknown;
        extFields?: Record<string, string>;
      };
      if (typeof opaque !== 'number') return null;
      const fields = new Map(Object.entries(extFields ?? {}));
      return {
        code: 105,
        language: 'JAVA',
        version: 0,
        isResponse: false,
        isOneWay: false,
        remark: null,
        fields,
        opaque,
      };
    };
    return {
      known,
      decoded: () => decoded,
      read: (text: string) => known.read(Buffer.from(text), plainly),
    };
  }

  describe('KnownHeaders', () => {
    it('takes a header apart once, whatever number it has', () => {
      const { read, decoded } = reader();
      for (const opaque of [7, 0, 123_456_789, 7]) {
        const header = read(routeOf(opaque));
        assert.deepEqual([header?.opaque, header?.fields.get('topic')], [opaque, 'TopicA']);
      }
      assert.equal(decoded(), 1);
      assert.equal(read(routeOf(7, 'TopicB'))?.fields.get('topic'), 'TopicB');
      assert.equal(read(routeOf(7, 'Töpic'))?.fields.get('topic'), 'Töpic');
      assert.equal(read(routeOf(7, 'Tópic'))?.fields.get('topic'), 'Tópic');
      assert.equal(decoded(), 4);
    });

    it('does not grow with the heartbeats of a broker that takes writes', () => {
      const { read, known } = reader();
      for (const offset of ['100', '200', '300']) {
        const heartbeat = read(`{"code":904,"extFields":{"maxOffset":"${offset}"},"flag":2,"opaque":7}`);
        assert.equal(heartbeat?.fields.get('maxOffset'), offset);
      }
      assert.equal(known.count, 0);
    });

    const odd: readonly (readonly [what: string, texts: readonly string[], opaques: readonly unknown[]])[] = [
      ['a sign', [routeOf(5), routeOf(-5)], [5, -5]],
      ['an exponent', [routeOf('1e3'), routeOf('2e3')], [1_000, 2_000]],
      ['more digits than 32 bits hold', [routeOf(5), routeOf('99999999999')], [5, 99_999_999_999]],
      ['a space', [routeOf(' 5'), routeOf(' 6')], [5, 6]],
      [
        'the name within a field',
        ['{"extFields":{"opaque":5},"opaque" :7}', '{"extFields":{"opaque":6},"opaque" :7}'],
        [7, 7],
      ],
      [
        'the name a second time, escaped',
        ['{"a":{"opaque":5},"\\u006fpaque":7}', '{"a":{"opaque":6},"\\u006fpaque":7}'],
        [7, 7],
      ],
      ['the number twice', ['{"opaque":5,"opaque":7}', '{"opaque":6,"opaque":7}'], [7, 7]],
      ['no number', ['{"opaque":"5"}', '{"code":1}'], [undefined, undefined]],
    ];
    for (const [what, texts, opaques] of odd)
      it(`is not misled by ${what}`, () => {
        const { read } = reader();
        assert.deepEqual(
          texts.map((text) => read(text)?.opaque),
          opaques,
        );
      });

    const registrationOf = (fields: string, more = ''): string =>
      `{${more}"code":103,"extFields":{${fields},"brokerName":"a"},"opaque":7}`;
    const checksumsIn = (read: (text: string) => Header | null, texts: readonly string[]) =>
      texts.map(read).map((header) => header?.fields.get('bodyCrc32'));

    it('takes the header of a registration apart once, whatever checksum it names', () => {
      const { read, decoded } = reader();
      const checksums = ['12345', '0', '007', '2147483647', '12345'];
      const texts = checksums.map((digits) => registrationOf(`"bodyCrc32":"${digits}"`));
      assert.deepEqual([checksumsIn(read, texts), decoded()], [checksums, 1]);
    });

    const misleading: Readonly<Record<string, (digits: string) => string>> = {
      'outside of the fields': (digits) => registrationOf('"a":"b"', `"bodyCrc32":"${digits}",`),
      twice: (digits) => registrationOf(`"bodyCrc32":"${digits}","bodyCrc32":"9"`),
      'a second time, escaped': (digits) => registrationOf(`"bodyCrc32":"${digits}","\\u0062odyCrc32":"9"`),
    };
    for (const [where, textOf] of Object.entries(misleading))
      it(`is not misled by a checksum that stands ${where}`, () => {
        const texts = ['1', '2'].map(textOf);
        const afresh = (text: string) => reader().read(text);
        assert.deepEqual(checksumsIn(reader().read, texts), checksumsIn(afresh, texts));
      });

    it('refuses zeros in front every time, whatever it knows', () => {
      assert.equal(decodeJsonHeader(Buffer.from(routeOf(7))).kind, 'read');
      const zeros = (): unknown => decodeJsonHeader(Buffer.from(routeOf('007')));
      assert.deepEqual(zeros(), zeros());
      const fresh = decodeJsonHeader(Buffer.from(routeOf('007', 'NobodyAskedForThis')));
      assert.equal((zeros() as { kind: string }).kind, fresh.kind);
    });

    it('keeps a bounded number, those that are asked for, and no long ones', () => {
      const { read, known, decoded } = reader();
      for (let nth = 0; nth < 20_000; nth += 1) {
        read(routeOf(nth, `topic-${nth}`));
        if (nth % 1_000 === 0) read(routeOf(nth, 'asked-for'));
      }
      assert.ok(known.count <= 2 * 4_096, String(known.count));
      assert.equal(decoded(), 20_001);
      const long = 'x'.repeat(600);
      read(routeOf(1, long));
      read(routeOf(2, long));
      assert.equal(decoded(), 20_003);
    });
  });
});
