/** The contract on brokers at real sockets, and what only a wire can do to an answer. */

import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../../src/core/leader/rocketmq-port.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { BrokerClient, type DialGuard, ROCKETMQ_LIMITS } from '../../../src/rocketmq/client/broker-client.ts';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { type BrokerSetup, RUNNING } from '../../core/failover/rocketmq/broker-model.ts';
import {
  type BrokerGround,
  describeRocketmqPort,
} from '../../core/failover/rocketmq/rocketmq-port-contract.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { bytesOf, epochCacheText, ScriptedBroker } from './scripted-broker.ts';

const LONG_MS = 20_000;
const PROBE: BrokerAsk = { kind: 'probe' };
const CHANGE: BrokerAsk = {
  kind: 'changeRole',
  masterAddress: '10.0.0.1:10911',
  masterBrokerId: 3,
  masterEpoch: 5,
  syncStateSet: [3, 4],
  syncStateSetEpoch: 12,
};
const SETUP: BrokerSetup = {
  name: 'broker-a',
  brokerId: 2,
  isMaster: false,
  epochs: [{ epoch: 1, startOffset: 0n, endOffset: RUNNING }],
  maxOffset: 1_234n,
  isControllerMode: true,
};

const clock = { now: () => ({ monotonicMs: performance.now(), wallMs: 0 }) };
const driver = (guard: Partial<DialGuard> = {}): BrokerClient =>
  new BrokerClient({
    timers: systemTimers,
    clock,
    accessOf: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
    dialGuard: {
      mayDial: () => true,
      mostRequests: LIMITS.brokerAsksOut,
      onWithheld: () => undefined,
      ...guard,
    },
  });

function groundOnSockets(): BrokerGround {
  const brokers = new Map<string, ScriptedBroker>();
  const ports: BrokerClient[] = [];
  const at = (address: string): ScriptedBroker => {
    const broker = brokers.get(address);
    assert.ok(broker, address);
    return broker;
  };
  return {
    broker: async (setup) => {
      const broker = await ScriptedBroker.start(setup);
      brokers.set(broker.address, broker);
      return broker.address;
    },
    nowhere: async () => `127.0.0.1:${await freePort()}`,
    kill: async (address) => at(address).kill(),
    stall: async (address) => at(address).stall(),
    goOn: async (address) => at(address).goOn(),
    cut: async (address) => {
      at(address).script = (_, socket) => socket.destroy();
    },
    port: () => {
      const port = driver();
      ports.push(port);
      return port;
    },
    dispose: async () => {
      await Promise.all(ports.map((port) => port.close()));
      await Promise.all([...brokers.values()].map((broker) => broker.kill()));
    },
  };
}

describeRocketmqPort('brokers at sockets', groundOnSockets);

async function brokerFor(t: TestContext): Promise<{ broker: ScriptedBroker; port: BrokerClient }> {
  const broker = await ScriptedBroker.start(SETUP);
  const port = driver();
  t.after(async () => {
    await port.close();
    await broker.kill();
  });
  return { broker, port };
}

const kindOf = ({ kind }: RocketmqProbeAnswer): string => kind;

test('a role change goes out as a request, with everything that a broker looks at', async (t) => {
  const { broker, port } = await brokerFor(t);
  assert.deepEqual(await port.ask(broker.address, CHANGE, LONG_MS), { kind: 'acknowledged' });
  const lost: BrokerAsk = { ...CHANGE, masterAddress: null, masterBrokerId: null };
  assert.deepEqual(await port.ask(broker.address, lost, LONG_MS), { kind: 'acknowledged' });
  assert.deepEqual(
    broker.requests.map(({ code, isOneWay, isResponse, fields, body }) => ({
      code,
      isOneWay,
      isResponse,
      fields: Object.fromEntries([...fields].sort()),
      body: JSON.parse(String(body)),
    })),
    [
      { masterAddress: '10.0.0.1:10911', masterBrokerId: '3', masterEpoch: '5', syncStateSetEpoch: '12' },
      { masterEpoch: '5', syncStateSetEpoch: '12' },
    ].map((fields) => ({
      code: REQUEST.notifyBrokerRoleChanged,
      isOneWay: false,
      isResponse: false,
      fields,
      body: { syncStateSet: [3, 4], syncStateSetEpoch: 12 },
    })),
  );
});

test('a probe asks for the epochs alone, and every question has a connection of its own', async (t) => {
  const { broker, port } = await brokerFor(t);
  for (const ask of [PROBE, PROBE, CHANGE]) await port.ask(broker.address, ask, LONG_MS);
  assert.equal(broker.taken, 3);
  const [probe] = broker.requests;
  assert.deepEqual(
    [probe?.code, probe?.isOneWay, probe?.fields.size, probe?.body.length],
    [REQUEST.getBrokerEpochCache, false, 0, 0],
  );
  await eventually('no connection is left', () => broker.sockets.size === 0);
});

test("the answer to a probe carries the fault that the broker's plug-in reports", async (t) => {
  const { broker, port } = await brokerFor(t);
  const detail = 'its log differs after offset 4096';
  const fields = new Map(Object.entries({ polluxFault: 'logDiffers', polluxFaultDetail: detail }));
  broker.script = (request, socket) =>
    socket.write(
      bytesOf(request, { code: RESPONSE.success, fields, body: Buffer.from(epochCacheText(SETUP)) }),
    );
  const answer = await port.ask(broker.address, PROBE, LONG_MS);
  assert.deepEqual(answer.kind === 'answered' && answer.fault, {
    kind: 'logDiffers',
    detail,
  });
});

test('an answer may come in any pieces', async (t) => {
  const { broker, port } = await brokerFor(t);
  broker.script = async (request, socket) => {
    const bytes = bytesOf(request, { code: RESPONSE.success, body: Buffer.from(epochCacheText(SETUP)) });
    for (const byte of bytes) {
      socket.write(Buffer.from([byte]));
      await new Promise(setImmediate);
    }
  };
  const answer = await port.ask(broker.address, PROBE, LONG_MS);
  assert.deepEqual(answer.kind === 'answered' && [answer.epochs, answer.maxOffset], [SETUP.epochs, 1_234n]);
});

test('what is no frame, and an answer that breaks off, are a cut', async (t) => {
  const { broker, port } = await brokerFor(t);
  broker.script = (_, socket) => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n');
  const garbage = await port.ask(broker.address, PROBE, LONG_MS);
  assert.match(garbage.kind === 'disconnected' ? garbage.error : garbage.kind, /no frame$/);
  broker.script = (request, socket) => {
    const bytes = bytesOf(request, { code: RESPONSE.success, body: Buffer.from(epochCacheText(SETUP)) });
    socket.end(bytes.subarray(0, bytes.length - 1));
  };
  const half = await port.ask(broker.address, PROBE, LONG_MS);
  assert.match(half.kind === 'disconnected' ? half.error : half.kind, /closed by the other side/);
  broker.script = (_, socket) => socket.resetAndDestroy();
  const reset = await port.ask(broker.address, CHANGE, LONG_MS);
  assert.match(reset.kind === 'disconnected' ? reset.error : reset.kind, /ECONNRESET/);
});

test('an answer that is well formed and says nothing that is known is a sign of life', async (t) => {
  const { broker, port } = await brokerFor(t);
  for (const body of ['', 'null', '[]', '{}', '{"epochList":7}', '{"brokerId":', '\u0000']) {
    broker.script = (request, socket) =>
      socket.write(bytesOf(request, { code: RESPONSE.success, body: Buffer.from(body) }));
    const answer = await port.ask(broker.address, PROBE, LONG_MS);
    assert.ok(answer.kind === 'answered', `${body}: ${answer.kind}`);
    const { answerMs, kind, ...said } = answer;
    assert.ok(answerMs >= 0);
    assert.deepEqual(said, { epochs: null, maxOffset: null, brokerId: null, brokerName: null }, body);
  }
});

test('an error is told with its code and its words, which are cut where they are too long', async (t) => {
  const { broker, port } = await brokerFor(t);
  broker.script = (request, socket) =>
    socket.write(bytesOf(request, { code: RESPONSE.systemBusy, remark: `[OVERLOAD]${'x'.repeat(2_000)}` }));
  for (const ask of [PROBE, CHANGE]) {
    const answer = await port.ask(broker.address, ask, LONG_MS);
    assert.ok(answer.kind === 'answeredError');
    assert.equal(answer.code, RESPONSE.systemBusy);
    assert.ok(
      answer.remark.startsWith('[OVERLOAD]x') && answer.remark.length <= ROCKETMQ_LIMITS.errorCharacters,
    );
  }
  broker.script = (request, socket) => socket.write(bytesOf(request, { code: RESPONSE.systemError }));
  assert.deepEqual(await port.ask(broker.address, PROBE, LONG_MS), {
    kind: 'answeredError',
    code: RESPONSE.systemError,
    remark: '',
  });
});

test('the answer to another question is none', async (t) => {
  const { broker, port } = await brokerFor(t);
  broker.script = (request, socket) =>
    socket.write(bytesOf({ ...request, opaque: request.opaque + 1 }, { code: RESPONSE.success }));
  assert.equal(kindOf(await port.ask(broker.address, PROBE, 100)), 'silent');
});

test('one broker is asked so many things at once, and no more; the others are not held up by it', async (t) => {
  const { broker, port } = await brokerFor(t);
  const other = await ScriptedBroker.start({ ...SETUP, name: 'broker-b' });
  t.after(() => other.kill());
  await port.ask(broker.address, PROBE, LONG_MS);
  broker.stall();
  const most = ROCKETMQ_LIMITS.connectionsPerBroker;
  const out = Array.from({ length: most }, () => port.ask(broker.address, PROBE, LONG_MS));
  assert.deepEqual(await port.ask(broker.address, PROBE, LONG_MS), { kind: 'silent', waitedMs: 0 });
  assert.equal(kindOf(await port.ask(other.address, PROBE, LONG_MS)), 'answered');
  await eventually('all are there', () => broker.requests.length === most + 1);
  broker.goOn();
  assert.deepEqual(
    (await Promise.all(out)).map(kindOf),
    out.map(() => 'answered'),
  );
  assert.equal(broker.taken, most + 1);
  assert.equal(kindOf(await port.ask(broker.address, PROBE, LONG_MS)), 'answered');
});

test('addresses that never answered leave room for brokers that did', async (t) => {
  const { broker: known } = await brokerFor(t);
  const { broker: silent } = await brokerFor(t);
  const port = driver({ mostRequests: 2 });
  t.after(() => port.close());
  await port.ask(known.address, PROBE, LONG_MS);
  silent.stall();
  for (const ask of [PROBE, PROBE]) void port.ask(silent.address, ask, LONG_MS);
  assert.equal(kindOf(await port.ask(known.address, PROBE, LONG_MS)), 'answered');
});

test('frames that never answer the request are read up to a limit', async (t) => {
  const { broker, port } = await brokerFor(t);
  broker.script = (request, socket) => {
    const parts = { code: RESPONSE.success, body: Buffer.alloc(ROCKETMQ_LIMITS.answerBytes / 2) };
    for (const later of [1, 2, 3])
      socket.write(bytesOf({ ...request, opaque: request.opaque + later }, parts));
  };
  assert.match(JSON.stringify(await port.ask(broker.address, PROBE, LONG_MS)), /more than an answer/);
});

test('unfinished answers share a budget, and one that is cut off for it is no evidence', async (t) => {
  const { port } = await brokerFor(t);
  const { answerBytes, allAnswersBytes } = ROCKETMQ_LIMITS;
  const parts = { code: RESPONSE.success, body: Buffer.alloc(answerBytes - 1_000) };
  const asked: Promise<RocketmqProbeAnswer>[] = [];
  while (asked.length <= allAnswersBytes / answerBytes) {
    const { broker } = await brokerFor(t);
    broker.script = (request, socket) => socket.write(bytesOf(request, parts).subarray(0, -1));
    asked.push(port.ask(broker.address, PROBE, LONG_MS));
  }
  assert.deepEqual(await Promise.race(asked), { kind: 'silent', waitedMs: 0 });
});

test('a host to which there is no way is silent, and a name that is nobody’s was never asked', async (t) => {
  const { port, broker } = await brokerFor(t);
  // The system's errors are played, so that nothing is aimed beyond this machine.
  const codes = ['ENETUNREACH', 'ENOTFOUND'];
  t.mock.method(Socket.prototype, 'connect', function (this: Socket) {
    return this.destroy(Object.assign(new Error('no connection'), { code: codes.shift() }));
  });
  const unreachable = await port.ask(broker.address, PROBE, LONG_MS);
  assert.ok(unreachable.kind === 'silent' && unreachable.waitedMs > 0);
  assert.deepEqual(await port.ask(broker.address, PROBE, LONG_MS), { kind: 'silent', waitedMs: 0 });
  assert.deepEqual(codes, []);
});

test('905 has the fields that a broker reads', async (t) => {
  const broker = await ScriptedBroker.start(SETUP);
  t.after(() => broker.kill());
  broker.script = (request, socket) => socket.write(bytesOf(request, { code: RESPONSE.success }));
  const ask: BrokerAsk = {
    kind: 'changeActingMaster',
    brokerName: 'broker-a',
    minBrokerId: 1,
    minBrokerAddress: 'slave:10911',
    offlineAddress: 'master:10911',
    haAddress: 'slave:10912',
  };
  assert.deepEqual(await driver().ask(broker.address, ask, LONG_MS), { kind: 'acknowledged' });
  const fields = {
    brokerName: 'broker-a',
    minBrokerId: '1',
    minBrokerAddr: 'slave:10911',
    offlineBrokerAddr: 'master:10911',
    haBrokerAddr: 'slave:10912',
  };
  assert.deepEqual(
    broker.requests.map(({ code, fields }) => [code, Object.fromEntries(fields)]),
    [[905, fields]],
  );
});

test('906 has the fields that a broker reads', async (t) => {
  const broker = await ScriptedBroker.start(SETUP);
  t.after(() => broker.kill());
  broker.script = (request, socket) => socket.write(bytesOf(request, { code: RESPONSE.success }));
  const ask: BrokerAsk = { kind: 'replicateFrom', masterAddress: 'master:10911', haAddress: 'master:10912' };
  assert.deepEqual(await driver().ask(broker.address, ask, LONG_MS), { kind: 'acknowledged' });
  assert.deepEqual(
    broker.requests.map(({ code, fields }) => [code, Object.fromEntries(fields)]),
    [[906, { masterAddress: 'master:10911', masterHaAddress: 'master:10912', masterFlushOffset: '0' }]],
  );
});
