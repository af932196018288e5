/** Accounts and TLS of the broker client, and what it tells an operator when a broker keeps it out. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer as createPlainServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { type ConnectionOptions, createServer, type TlsOptions } from 'node:tls';
import type { BrokerAsk } from '../../../src/core/leader/rocketmq-port.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { REFUSAL_LIMITS } from '../../../src/rocketmq/client/access-refusals.ts';
import { AdminConnection } from '../../../src/rocketmq/client/admin-connection.ts';
import type { BrokerAccess } from '../../../src/rocketmq/client/broker-access.ts';
import { BrokerClient } from '../../../src/rocketmq/client/broker-client.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { certificatesOf, issue } from '../../support/certificates.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { bytesOf, ScriptedBroker } from './scripted-broker.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-broker-access-'));
after(() => rmSync(directory, { recursive: true, force: true }));
issue(directory, 'ca');
issue(directory, 'broker', 'ca');
issue(directory, 'self-signed');

const PROBE: BrokerAsk = { kind: 'probe' };
const CHANGE: BrokerAsk = {
  kind: 'changeRole',
  masterAddress: '10.0.0.1:10911',
  masterBrokerId: 3,
  masterEpoch: 5,
  syncStateSet: [3],
  syncStateSetEpoch: 12,
};
const account = { accessKey: 'pollux-nodes', secretKey: 'sésame' };
const own = certificatesOf(directory, 'broker');
const verifying = { ca: own.ca, servername: 'broker' };

async function sceneOf(t: TestContext, access: Partial<BrokerAccess>) {
  const setup = {
    name: 'a',
    brokerId: 2,
    isMaster: false,
    epochs: [],
    maxOffset: 0n,
    isControllerMode: true,
  };
  const broker = await ScriptedBroker.start(setup);
  const time = { monotonicMs: 0, wallMs: 0 };
  const client = new BrokerClient({
    timers: systemTimers,
    clock: { now: () => time },
    dialGuard: { mayDial: () => true, mostRequests: 64, onWithheld: () => undefined },
    accessOf: () => ({ account: null, tls: null, settings: { account: 'ACCOUNT', tls: 'TLS' }, ...access }),
  });
  t.after(() => Promise.all([client.close(), broker.kill()]));
  const ask = (what = PROBE, address = broker.address) => client.ask(address, what, WAIT_LIMIT_MS);
  return { broker, client, time, ask, told: () => client.refusalsText(() => true) };
}

async function addressOf(t: TestContext, server: Server): Promise<string> {
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return `127.0.0.1:${port}`;
}

function behindTls(t: TestContext, { address }: ScriptedBroker, options: TlsOptions): Promise<string> {
  const server = createServer(options, (outer) => {
    const inner = connect({ host: '127.0.0.1', port: Number(address.split(':')[1]) });
    for (const socket of [inner, outer]) socket.on('error', () => undefined);
    outer.pipe(inner).pipe(outer);
  });
  return addressOf(t, server);
}

test('a signature covers the values of all fields by their names, and the body', async (t) => {
  const { broker, ask } = await sceneOf(t, { account });
  await ask();
  await ask(CHANGE);
  const signature = (text: string): string => createHmac('sha1', 'sésame').update(text).digest('base64');
  assert.deepEqual(
    broker.requests.map(({ fields }) => [fields.get('AccessKey'), fields.get('Signature')]),
    [
      ['pollux-nodes', signature('pollux-nodes')],
      ['pollux-nodes', signature(`pollux-nodes10.0.0.1:109113512${broker.requests[1]?.body}`)],
    ],
  );
});

const ACL_1 = 'org.apache.rocketmq.acl.common.AclException:';
for (const [hasAccount, code, remark, advice] of [
  [false, 1, `${ACL_1} No accessKey is configured`, /Set ACCOUNT/],
  [false, 16, 'username cannot be null.', /Set ACCOUNT/],
  [true, 1, `${ACL_1} No acl config for pollux-nodes`, /plain_acl\.yml, or correct ACCOUNT\.accessKey/],
  [true, 16, 'User:pollux-nodes is not found.', /createUser, or correct ACCOUNT\.accessKey/],
  [true, 1, `${ACL_1} Check signature failed for accessKey=pollux-nodes`, /ACCOUNT\.secretKey/],
  [true, 16, 'check signature failed.', /ACCOUNT\.secretKey/],
  [true, 16, 'User:pollux-nodes is disabled.', /updateUser/],
  [
    true,
    16,
    'User:pollux-nodes has no permission to access Cluster:C from 10.0.0.5, no matched policies.',
    /createAcl/,
  ],
] as const)
  test(`"${remark}" is told with the setting, until the broker lets the node in`, async (t) => {
    const { broker, ask, told } = await sceneOf(t, hasAccount ? { account } : {});
    broker.script = (request, socket) => socket.write(bytesOf(request, { code, remark }));
    const answer = await ask(/createAcl/.test(advice.source) ? PROBE : CHANGE);
    assert.ok(answer.kind === 'answeredError' && answer.code === RESPONSE.noPermission);
    assert.match(answer.remark, advice);
    assert.ok(!answer.remark.includes(account.accessKey), 'readers see the name of the account');
    assert.equal(told(), `At ${broker.address}: ${answer.remark}.`);
    broker.script = null;
    await ask();
    assert.equal(told(), null);
  });

for (const [code, remark, told] of [
  [16, 'User:pollux-nodes has no permission to access Topic:a from 10.0.0.5.', /needs Get on Topic:a\./],
  [1, `${ACL_1} Need admin permission for request code=26, but accessKey=pollux-nodes is not`, /Need admin/],
] as const)
  test(`"${remark}" is passed on without the account's name`, async (t) => {
    const { broker } = await sceneOf(t, {});
    broker.script = (request, socket) => socket.write(bytesOf(request, { code, remark }));
    const access = { account, tls: null, settings: { account: 'ACCOUNT', tls: 'TLS' } };
    const target = { address: broker.address, access, mayDial: () => true, timeoutMs: WAIT_LIMIT_MS };
    const answer = await AdminConnection.use(target, (connection) =>
      connection.ask({ code: ADMIN_REQUEST.getBrokerConfig }),
    );
    assert.ok(!answer.ok);
    assert.match(answer.refusal.message, told);
    assert.ok(!answer.refusal.message.includes(account.accessKey), answer.refusal.message);
  });

test('a job that may not connect to a broker names the setting, and not a silent broker', async (t) => {
  const { broker } = await sceneOf(t, {});
  const access = { account, tls: null, settings: { account: 'ACCOUNT', tls: 'TLS' } };
  const target = { address: broker.address, access, mayDial: () => false, timeoutMs: WAIT_LIMIT_MS };
  const answer = await AdminConnection.use(target, () => assert.fail('the node has connected'));
  assert.ok(!answer.ok);
  assert.match(answer.refusal.message, /Add its address to rocketmq\.brokerRanges/);
});

test('a refused role change is told although probes are answered, but not for ever', async (t) => {
  const { broker, client, time, ask, told } = await sceneOf(t, { account });
  const refuseOnce = async (): Promise<void> => {
    broker.script = (request, socket) => socket.write(bytesOf(request, { code: RESPONSE.noPermission }));
    await ask(CHANGE);
    broker.script = null;
    await ask();
    assert.match(told() ?? '', /lacks a right/);
  };
  await refuseOnce();
  await ask(CHANGE);
  assert.equal(told(), null);
  await refuseOnce();
  assert.equal(
    client.refusalsText(() => false),
    null,
  );
  await refuseOnce();
  time.monotonicMs += REFUSAL_LIMITS.keptMs + 1;
  assert.equal(told(), null);
});

test('closed connections point at TLS only once they last, and no more when the broker is down', async (t) => {
  const { broker, time, ask, told } = await sceneOf(t, {});
  broker.script = (_, socket) => socket.destroy();
  await ask();
  time.monotonicMs += REFUSAL_LIMITS.closingMs;
  assert.equal(told(), null);
  await ask();
  assert.match(told() ?? '', /tls\.server\.mode=enforcing, set TLS/);
  await broker.kill();
  assert.equal((await ask()).kind, 'refused');
  assert.equal(told(), null);
});

const selfSigned = certificatesOf(directory, 'self-signed');
const mutual = { ...own, requestCert: true };
const TLS_CASES: readonly (readonly [string, TlsOptions, ConnectionOptions, RegExp | null])[] = [
  ['a certificate of the authority', own, verifying, null],
  ['certificates on both sides', mutual, { ...own, ...verifying }, null],
  ['a self-signed certificate, unverified', selfSigned, { rejectUnauthorized: false }, null],
  ['a self-signed certificate', selfSigned, verifying, /TLS\.caFile.*verifyCertificate: false/],
  ['a certificate of another name', own, { ca: own.ca }, /TLS\.serverName/],
  ['a broker that misses a certificate', mutual, verifying, /Set TLS\.certificateFile/],
];
for (const [what, server, tls, advice] of TLS_CASES)
  test(`TLS with ${what} ${advice === null ? 'is answered' : 'is told, and is no evidence'}`, async (t) => {
    const { broker, ask, told } = await sceneOf(t, { tls, account });
    const answer = await ask(PROBE, await behindTls(t, broker, server));
    if (advice === null) return assert.deepEqual([answer.kind, told()], ['answered', null]);
    assert.deepEqual([answer, broker.requests], [{ kind: 'silent', waitedMs: 0 }, []]);
    assert.match(told() ?? '', advice);
  });

test('with TLS a dead broker is still refused, and one that hangs is silent and hung up on', async (t) => {
  const { client, ask, told } = await sceneOf(t, { tls: verifying });
  assert.equal((await ask(PROBE, `127.0.0.1:${await freePort()}`)).kind, 'refused');
  let closed = 0;
  const hanging = createPlainServer((socket) => {
    socket.on('error', () => undefined).resume();
    socket.once('close', () => {
      closed += 1;
    });
  });
  assert.deepEqual(await client.ask(await addressOf(t, hanging), PROBE, 200), {
    kind: 'silent',
    waitedMs: 1,
  });
  await eventually('the connection is closed', () => closed === 1);
  assert.equal(told(), null);
});
