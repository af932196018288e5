/** Whom the budget cuts off, on real sockets. Its checks run when the test says so. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { it, type TestContext } from 'node:test';
import { ConnectionBudget } from '../../../src/net/inbound/budget.ts';
import { CONNECTION_LIMITS } from '../../../src/net/inbound/limits.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { rawClient } from '../../support/raw-client.ts';

const { checkIntervalMs, readerMs, requestMs } = CONNECTION_LIMITS;
const OTHER = '127.0.0.2';

async function groundOf(t: TestContext, places = 100) {
  let check = (): void => undefined;
  t.mock.method(globalThis, 'setInterval', (run: () => void) => {
    check = run;
    return setTimeout(() => undefined, 0);
  });
  const port = await freePort();
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const limit = { places };
  const names = new Map<Socket, string>();
  const cuts: string[] = [];
  const budget = new ConnectionBudget({
    mostConnections: () => limit.places,
    mostBytes: 1_000,
    onCut: (_host, reason, socket) => cuts.push(`${names.get(socket)} ${reason}`),
  });
  const open = async (name: string, bytes = 0, from?: string) => {
    const accepted = new Promise<Socket>((resolve) => server.once('connection', resolve));
    const client = await rawClient(t, port, from);
    const socket = (await accepted).on('error', () => undefined);
    names.set(socket, name);
    t.after(() => socket.destroy());
    const account = budget.admit(socket, { heldBytes: () => bytes, awaitsRest: () => bytes > 0 });
    account?.measure();
    return { client, socket, account };
  };
  const pass = (ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += checkIntervalMs) check();
  };
  return { budget, limit, cuts, open, pass };
}

it('gives the place of an unused connection away first, then one of the address that has most', async (t) => {
  const { open, cuts, limit, pass, budget } = await groundOf(t, 3);
  (await open('first')).account?.requested();
  await open('unused');
  for (const name of ['second', 'third', 'fourth']) (await open(name)).account?.requested();
  assert.notEqual((await open('other', 0, OTHER)).account, null);
  assert.deepEqual(
    cuts,
    ['unused', 'fourth', 'third'].map((name) => `${name} tooManyConnections`),
  );
  limit.places = 1;
  pass(checkIntervalMs);
  assert.equal(budget.connections, 1);
});

it('cuts off old small requests before a large new one, also at one address', async (t) => {
  const { open, cuts, pass, budget } = await groundOf(t);
  await open('idle');
  for (const name of ['a', 'b', 'c']) await open(name, 200);
  pass(2 * checkIntervalMs);
  const large = await open('large', 600);
  assert.deepEqual(cuts, ['a outOfMemory', 'b outOfMemory']);
  await once(large.socket.destroy(), 'close');
  assert.equal(budget.bytes, 200);
});

it('keeps room beside requests that are being served', async (t) => {
  const { budget } = await groundOf(t);
  const release = budget.reserve(700);
  assert.equal(budget.reserve(100), null);
  release?.();
  assert.equal(budget.bytes, 0);
});

it('gives each request its own time', async (t) => {
  const { open, cuts, pass } = await groundOf(t);
  const { account } = await open('busy', 1);
  pass(requestMs);
  account?.requested();
  pass(requestMs);
  assert.deepEqual(cuts, []);
  pass(checkIntervalMs);
  assert.deepEqual(cuts, ['busy slowRequest']);
});

it('lets a reader take any time for one large answer, as long as it reads', async (t) => {
  const { open, cuts, pass } = await groundOf(t);
  const { client, socket } = await open('reader');
  // More than the system holds at both ends, so that this side has to have written.
  const stepBytes = 48 * 1024 * 1024;
  let wantedBytes = 0;
  client.socket.removeAllListeners('data').on('data', () => {
    if (client.socket.bytesRead >= wantedBytes) client.socket.pause();
  });
  socket.write(Buffer.alloc(4 * stepBytes));
  for (let step = 0; step < 3; step += 1) {
    wantedBytes += stepBytes;
    client.socket.resume();
    await eventually('it has read more', () => client.socket.isPaused());
    pass(readerMs - checkIntervalMs);
  }
  assert.deepEqual(cuts, []);
  pass(2 * checkIntervalMs);
  assert.deepEqual(cuts, ['reader slowReader']);
});
