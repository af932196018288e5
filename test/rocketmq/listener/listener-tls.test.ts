/** TLS at the RocketMQ listener's one port. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { ConnectionBudget, type CutReason } from '../../../src/net/inbound/budget.ts';
import type { ListenerTls } from '../../../src/net/inbound/handshaker.ts';
import { CONNECTION_LIMITS } from '../../../src/net/inbound/limits.ts';
import { turnedAwayText } from '../../../src/rocketmq/listener/ports.ts';
import { REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { encodeFrame } from '../../../src/rocketmq/wire/frames.ts';
import { createRequest } from '../../../src/rocketmq/wire/remoting-command.ts';
import { roomyGuard } from '../../net/inbound/roomy-guard.ts';
import { certificatesOf, issue } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { openListener } from './open-listener.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-entrance-'));
after(() => rmSync(directory, { recursive: true, force: true }));
issue(directory, 'ca');
for (const name of ['node', 'client']) issue(directory, name, 'ca');
issue(directory, 'stranger');
const node = certificatesOf(directory, 'node');
const client = certificatesOf(directory, 'client');
const stranger = certificatesOf(directory, 'stranger');

const FRAME = encodeFrame(createRequest({ code: REQUEST.getNamesrvConfig, opaque: 1 }));
assert.ok(FRAME !== 'tooLarge');

const tlsOf = (change: Partial<ListenerTls> = {}): { tls: ListenerTls } => ({
  tls: { mode: 'permissive', clientCertificates: 'none', certificates: () => node, ...change },
});

function dial(t: TestContext, port: number, tls: ConnectionOptions | null): Socket {
  const at = { host: '127.0.0.1', port };
  const socket = tls === null ? connect(at) : connectTls({ ...at, ca: node.ca, servername: 'node', ...tls });
  t.after(() => socket.destroy());
  return socket.on('error', () => undefined);
}

const isServed = (socket: Socket): Promise<boolean> =>
  new Promise((done) => {
    socket.once('data', () => done(true)).once('close', () => done(false));
    socket.write(FRAME);
  });

for (const [mode, clientCertificates, expected] of [
  ['permissive', 'none', { plain: true, anonymous: true, known: true, unknown: true }],
  ['enforcing', 'none', { plain: false, anonymous: true, known: true, unknown: true }],
  ['enforcing', 'optional', { plain: false, anonymous: true, known: true, unknown: false }],
  ['enforcing', 'require', { plain: false, anonymous: false, known: true, unknown: false }],
] as const)
  test(`${mode}, client certificates ${clientCertificates}: who is served, and what the log says`, async (t) => {
    const { port, turnedAway } = await openListener(t, tlsOf({ mode, clientCertificates }));
    const served = (tls: ConnectionOptions | null): Promise<boolean> => isServed(dial(t, port, tls));
    assert.deepEqual(
      {
        plain: await served(null),
        anonymous: await served({}),
        known: await served(client),
        unknown: await served(stranger),
      },
      expected,
    );
    assert.equal(turnedAway.length, Object.values(expected).filter((is) => !is).length);
    for (const reason of turnedAway) assert.match(turnedAwayText(reason), /rocketmq\.listenerTls\./);
  });

test('a handshake that fails is told', async (t) => {
  const { port, turnedAway } = await openListener(t, tlsOf());
  dial(t, port, null).resume().write('\x16\x03\x01\x00\x04junk', 'latin1');
  await eventually('it is told', () => turnedAway[0]?.why === 'handshake');
});

test('new connections get a renewed certificate, and open ones go on', async (t) => {
  let current = node;
  const { port } = await openListener(t, tlsOf({ certificates: () => current }));
  const open = dial(t, port, {});
  await once(open, 'secureConnect');
  current = client;
  assert.equal(await isServed(dial(t, port, {})), false);
  assert.equal(await isServed(dial(t, port, { servername: 'client' })), true);
  assert.equal(await isServed(open), true);
});

async function withBudget(t: TestContext, mostBytes = 64 * 1024 * 1024) {
  const cuts: CutReason[] = [];
  const budget = new ConnectionBudget({
    mostConnections: () => 8,
    mostBytes,
    onCut: (_host, reason) => cuts.push(reason),
  });
  const { port } = await openListener(t, tlsOf(), { ...roomyGuard(), budget });
  return { port, budget, cuts };
}

test('a handshake takes a place, and has the time of a request', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { port, budget, cuts } = await withBudget(t);
  const whole = dial(t, port, {});
  assert.ok(await isServed(whole));
  const begun = dial(t, port, null).resume();
  begun.write('\x16\x03\x01\x02\x00', 'latin1');
  await eventually('both count', () => budget.connections === 2);
  await eventually('one is cut off', () => {
    t.mock.timers.tick(CONNECTION_LIMITS.requestMs);
    return begun.destroyed;
  });
  assert.deepEqual([cuts, await isServed(whole)], [['slowRequest'], true]);
});

test('a TLS client that holds too many bytes is cut off while it sends', async (t) => {
  const { port, budget, cuts } = await withBudget(t, 64 * 1024);
  const megabyte = Buffer.from('00100000', 'hex');
  dial(t, port, {}).write(megabyte.subarray(0, 2));
  await eventually('a modest one waits', () => budget.bytes > 0);
  const greedy = dial(t, port, {}).resume();
  greedy.write(Buffer.concat([megabyte, FRAME.subarray(4), Buffer.alloc(512 * 1024)]));
  await eventually('it is cut off', () => greedy.destroyed);
  assert.deepEqual([cuts, budget.connections], [['outOfMemory'], 1]);
});

test('answers that a TLS client does not read count, and end its connection', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { port, budget, cuts } = await withBudget(t);
  const socket = dial(t, port, {});
  await once(socket, 'secureConnect');
  const many = Buffer.concat(Array.from({ length: 2_000 }, () => FRAME));
  await eventually('it is cut off', () => {
    if (!socket.writableNeedDrain) socket.write(many);
    t.mock.timers.tick(4 * CONNECTION_LIMITS.checkIntervalMs);
    return cuts.length > 0;
  });
  assert.deepEqual([cuts, budget.bytes], [['slowReader'], 0]);
  await eventually('the client learns of it', () => socket.resume().destroyed);
});
