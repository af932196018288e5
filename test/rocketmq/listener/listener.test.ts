/** What holds at the listener whatever is asked: who is let in, what every answer carries, and what nobody can exceed. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { type SeededRandom, seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { createListenerView } from '../../../src/rocketmq/listener/command.ts';
import { COMMANDS, dispatch } from '../../../src/rocketmq/listener/listener.ts';
import { REQUEST, RESPONSE, type RequestCode } from '../../../src/rocketmq/wire/codes.ts';
import { createRequest } from '../../../src/rocketmq/wire/remoting-command.ts';
import { registrationBody } from '../../support/broker-caller.ts';
import { eventually } from '../../support/eventually.ts';
import { systemClock } from '../../support/redis-group.ts';
import { checkingNode, openListener } from './open-listener.ts';

describe('rocketmq listener', () => {
  async function bare(t: TestContext, port: number): Promise<Socket> {
    const socket = connect({ host: '127.0.0.1', port });
    t.after(() => socket.destroy());
    socket.on('error', () => undefined);
    await once(socket, 'connect');
    return socket;
  }

  describe('the RocketMQ listener', () => {
    it('answers with the opaque of the request, in the way its header is written', async (t) => {
      const { client, bugs } = await openListener(t);
      const one = await client();
      const asked = { fields: { namespace: 'n', key: 'k' } };
      const answers = await Promise.all([
        one.ask(REQUEST.getKvConfig, asked),
        one.ask(REQUEST.getKvConfig, { ...asked, serializeType: 'rocketmq' }),
        one.ask(REQUEST.getNamesrvConfig),
      ]);
      assert.deepEqual(
        answers.map(({ code, serializeType, isResponse }) => [code, serializeType, isResponse]),
        [
          [RESPONSE.queryNotFound, 'json', true],
          [RESPONSE.queryNotFound, 'rocketmq', true],
          [RESPONSE.success, 'json', true],
        ],
      );
      assert.equal(answers[0]?.remark, 'No config item, Namespace: n Key: k');
      assert.deepEqual(bugs, []);
    });

    it('says of a code that it does not know what a stock server says', async (t) => {
      const { client } = await openListener(t);
      const one = await client();
      for (const code of [47, 314, 1_014, 32_000]) {
        const { code: answered, remark } = await one.ask(code);
        assert.deepEqual([answered, remark], [3, ` request type ${code} not supported`]);
      }
    });

    it('never answers a one-way, known or unknown', async (t) => {
      const { client } = await openListener(t);
      const one = await client();
      let received = 0;
      one.socket.on('data', (piece: Buffer) => {
        received += piece.length;
      });
      for (const code of [REQUEST.getNamesrvConfig, REQUEST.brokerHeartbeat, 9_999]) one.tell(code);
      const { body } = await one.ask(REQUEST.getControllerConfig);
      assert.match(body.toString(), /enableElectUncleanMaster=false/);
      const alone = received;
      await one.ask(REQUEST.getControllerConfig);
      assert.equal(received, 2 * alone, 'only what was asked was answered');
    });

    const unknownPeers: readonly (readonly [what: string, bytes: string, stranger: string])[] = [
      ['a TLS client', '\x16\x03\x01\x02\x00', 'tls'],
      ['a load balancer with the PROXY protocol', 'PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n', 'proxyProtocol'],
      ['a browser', 'GET / HTTP/1.1\r\n\r\n', 'http'],
    ];
    for (const [what, bytes, stranger] of unknownPeers) {
      it(`turns ${what} away without a word, and says so once`, async (t) => {
        const { port, turnedAway } = await openListener(t);
        const socket = await bare(t, port);
        const closed = once(socket, 'close');
        let received = 0;
        socket.on('data', (piece: Buffer) => {
          received += piece.length;
        });
        socket.write(bytes, 'latin1');
        await closed;
        assert.equal(received, 0);
        assert.deepEqual(turnedAway, [{ why: 'stranger', stranger }]);
      });
    }

    const broken: readonly (readonly [what: string, bytes: Buffer, problem: RegExp])[] = [
      ['a frame above the limit', Buffer.from('01000001', 'hex'), /16777216/],
      ['a frame too short for its own head', Buffer.from('00000002', 'hex'), /frame/],
      ['a header longer than its frame', Buffer.from('00000008000000ff', 'hex'), /header/],
      ['a header that is no JSON', Buffer.from('0000000600000002' + '7b7b', 'hex'), /JSON/],
      ['a header of a third kind', Buffer.from('0000000605000002' + '7b7d', 'hex'), /type 0 or 1/],
    ];
    for (const [what, bytes, problem] of broken) {
      it(`ends the connection of who sends ${what}, and of nobody else`, async (t) => {
        const { port, turnedAway, client } = await openListener(t);
        const other = await client();
        const socket = await bare(t, port);
        const closed = once(socket, 'close');
        socket.write(bytes);
        socket.resume();
        await closed;
        await eventually('it is told', () => turnedAway.length > 0);
        assert.match(JSON.stringify(turnedAway), problem);
        assert.equal(turnedAway[0]?.why, 'malformed');
        assert.equal((await other.ask(REQUEST.getNamesrvConfig)).code, RESPONSE.success);
      });
    }

    it('reads no more from who asks and does not read, and goes on with the others', async (t) => {
      const { port, client } = await openListener(t);
      const socket = await bare(t, port);
      const header = Buffer.from('{"code":319,"opaque":1,"flag":0}');
      const frame = Buffer.alloc(8 + header.length);
      frame.writeUInt32BE(4 + header.length, 0);
      frame.writeUInt32BE(header.length, 4);
      header.copy(frame, 8);
      socket.pause();
      const many = Buffer.concat(Array.from({ length: 2_000 }, () => frame));
      let written = 0;
      const before = process.memoryUsage().arrayBuffers;
      for (let turn = 0; turn < 500 && !socket.writableNeedDrain; turn += 1) {
        socket.write(many);
        written += many.length;
        await new Promise((done) => setTimeout(done, 1));
      }
      assert.ok(socket.writableNeedDrain, `the listener stopped reading within ${written} bytes`);
      const grown = process.memoryUsage().arrayBuffers - before;
      assert.ok(grown < 64 * LIMITS.rocketmqOutgoingBytes, `${grown} bytes were kept`);
      assert.equal((await (await client()).ask(REQUEST.getNamesrvConfig)).code, RESPONSE.success);
    });

    it('has properties for the tools to see, and none to change', async (t) => {
      const { client } = await openListener(t);
      const one = await client();
      for (const code of [REQUEST.updateNamesrvConfig, REQUEST.updateControllerConfig]) {
        const { code: answered, remark } = await one.ask(code, { body: Buffer.from('a=b\n') });
        assert.equal(answered, RESPONSE.noPermission);
        assert.match(remark ?? '', /configuration file/);
      }
    });

    it('names itself as where brokers go on, at the address at which they came in', async (t) => {
      const { client, port } = await openListener(t);
      const { fields, code } = await (await client()).ask(REQUEST.controllerGetMetadataInfo);
      assert.equal(code, RESPONSE.success);
      assert.deepEqual(Object.fromEntries(fields), {
        group: 'pollux',
        controllerLeaderId: 'node-a',
        controllerLeaderAddress: `127.0.0.1:${port}`,
        isLeader: 'true',
        peers: 'node-a:10.1.0.5:9876;node-b:10.2.0.5:9876;node-w:10.3.0.5:9876;',
      });
    });

    it('names the address that its configuration says, where that says one', async (t) => {
      const { client } = await openListener(t, { advertised: '203.0.113.7:19876' });
      const { fields } = await (await client()).ask(REQUEST.controllerGetMetadataInfo);
      assert.equal(fields.get('controllerLeaderAddress'), '203.0.113.7:19876');
    });

    it('sends a client elsewhere while it cannot confirm that it is current: an error, then the end', async (t) => {
      const { client, node } = await openListener(t);
      node.current = false;
      const one = await client();
      const { code, remark, fields } = await one.ask(REQUEST.controllerGetMetadataInfo);
      assert.equal(code, RESPONSE.controllerNotLeader);
      assert.match(remark ?? '', /cannot confirm that it is current/);
      assert.equal(fields.get('controllerLeaderAddress'), undefined);
      assert.equal((await one.ended).kind, 'closedByOther');
    });

    it('holds an answer back for the moment between two leaders', async (t) => {
      const { client, node } = await openListener(t);
      node.current = false;
      const one = await client();
      const answer = one.ask(REQUEST.controllerGetMetadataInfo);
      setTimeout(() => {
        node.current = true;
      }, 200);
      assert.equal((await answer).code, RESPONSE.success);
    });
  });
});

/** Requests of nonsense, and of almost sense: every one is answered, none is a bug, and nothing half-read is committed. */
describe('dispatch', () => {
  const REQUESTS = 20_000;
  const SEED = 20_261_126;

  const FIELDS = [
    'brokerName',
    'clusterName',
    'cluster',
    'brokerAddr',
    'brokerAddress',
    'haServerAddr',
    'brokerId',
    'topic',
    'namespace',
    'key',
    'value',
    'appliedBrokerId',
    'registerCheckCode',
    'masterBrokerId',
    'masterEpoch',
    'designateElect',
    'brokerControllerIdsToClean',
    'isCleanLivingBroker',
    'epoch',
    'maxOffset',
    'heartbeatTimeoutMills',
    'heartbeatTimeoutMillis',
    'bodyCrc32',
    'enableActingMaster',
    '__ZONE_NAME',
    '__ZONE_MODE',
    'acceptStandardJsonOnly',
    '__proto__',
    'constructor',
  ];
  const SENSE: readonly (readonly [name: string, value: string])[] = [
    ['clusterName', 'C'],
    ['brokerName', 'broker-a'],
    ['brokerAddr', '10.1.0.7:10911'],
    ['brokerAddress', '10.1.0.7:10911'],
    ['haServerAddr', '10.1.0.7:10912'],
    ['brokerId', '1'],
    ['appliedBrokerId', '1'],
    ['registerCheckCode', '10.1.0.7:10911;17'],
    ['topic', 'TopicA'],
    ['namespace', 'n'],
    ['key', 'k'],
  ];
  const VALUES = [
    ...['', '0', '1', '2', '-1', '1;2', ';', 'true', 'false', 'null', 'C', 'broker-a', 'broker-b', 'TopicA'],
    ...['10.1.0.7:10911', '10.1.0.7:10911;17', '10.2.0.7:10911', ':', 'a:b', '1.5', '1e9', 'NaN', 'idc-a'],
    ...['9223372036854775807', '99999999999999999999', '-9223372036854775808', '\u0000', '🦊', '../..'],
    ...['__proto__', 'constructor', 'x'.repeat(300), '127.0.0.1:99999', '[::1]:10911'],
  ];
  const BODIES = [
    '',
    '{',
    '{}',
    '[]',
    '[1]',
    '["broker-a"]',
    '"x"',
    'null',
    '{"syncStateSet":[1],"syncStateSetEpoch":1}',
    '{"syncStateSet":[-1,1e99],"syncStateSetEpoch":null}',
    '{"queueDatas":[{"brokerName":"broker-a"}]}',
    '{"counter":1,"stateVersion":1,"timestamp":1000}',
    '{"topicConfigSerializeWrapper":{}}',
    'x\u0001',
    '{"topicConfigSerializeWrapper":{"topicConfigTable":{"a":{"perm":"6"}}}}',
    '{1:2,3:{"$ref":"$"}}',
  ].map((text) => Buffer.from(text));

  const pick = <Value>(random: SeededRandom, values: readonly Value[]): Value =>
    values[random.integer(0, values.length)] ?? assert.fail();

  it(`answers ${REQUESTS} requests of little sense (seed ${SEED})`, async (t) => {
    // The node's timers keep no process alive.
    const alive = setInterval(() => undefined, 1_000);
    t.after(() => clearInterval(alive));
    const random = seededRandom(SEED);
    const node = checkingNode();
    const submit = node.submit.bind(node);
    node.submit = async (request) =>
      request.type === 'brokerSet' ? refused('unprovable', 'nobody is asked') : submit(request);
    const listener = createListenerView(
      { self: nodeName('node-a'), advertised: null, peers: [], version: '0.0.0' },
      {
        nodeApi: node,
        clock: systemClock,
        timers: systemTimers,
        idcOfAddress: () => siteName('idc-b'),
        onRefusedHost: () => undefined,
      },
    );
    const channel = {
      id: 1,
      host: '127.0.0.1',
      siteByAddress: null,
      isOpen: () => true,
      cameInAt: '127.0.0.1:9876',
      closeSoon: () => assert.fail('nobody is sent away'),
    };
    const bodies = [...BODIES, registrationBody({}), registrationBody({ compress: true })];
    const codes = [...COMMANDS.keys()];
    const answered = new Map<number, number>();
    for (let nth = 0; nth < REQUESTS; nth += 1) {
      const fields = new Map<string, string>(random.integer(0, 2) === 0 ? SENSE : []);
      for (let at = random.integer(0, 12); at > 0; at -= 1)
        fields.set(pick(random, FIELDS), pick(random, VALUES));
      const body = Buffer.from(pick(random, bodies));
      if (body.length > 0 && random.integer(0, 4) === 0) body[random.integer(0, body.length)] = 0xff;
      const code = pick(random, codes) as RequestCode;
      const request = createRequest({ code, opaque: nth, fields, body });
      const answer = await dispatch({ listener, channel, request });
      answered.set(answer.code, (answered.get(answer.code) ?? 0) + 1);
      assert.ok(answer.code === 0 || (answer.remark ?? '') !== '', `request ${code}: an error says why`);
    }
    assert.ok((answered.get(0) ?? 0) > REQUESTS / 20, 'some were sense');
    assert.ok(answered.size > 5, `answers of ${answered.size} kinds`);
    assert.ok(node.state().registrations.size > 0, 'and some were registrations');
  });
});
