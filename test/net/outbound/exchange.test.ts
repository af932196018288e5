import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { exchange, type OutsideRequest } from '../../../src/net/outbound/exchange.ts';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';

/** A server that calls `answer` at the first bytes of each connection. */
async function rawServer(t: TestContext, answer: (socket: Socket) => void): Promise<URL> {
  const server = createServer((socket) =>
    socket.on('error', () => undefined).once('data', () => answer(socket)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

const get = (url: URL, change: Partial<OutsideRequest> = {}) =>
  exchange({
    method: 'GET',
    url,
    headers: {},
    body: null,
    proxy: null,
    mostBytes: 1_000_000,
    signal: AbortSignal.timeout(WAIT_LIMIT_MS),
    ...change,
  });

test("reads both forms in which Alibaba Sentinel's command port answers", async (t) => {
  const text = '机房'.repeat(100_000);
  for (const head of [
    'HTTP/1.1 200 OK\r\nConnection: close',
    `HTTP/1.0 200 OK\r\nContent-Length: ${Buffer.byteLength(text)}\r\nConnection: close`,
  ]) {
    const { status, body, isComplete } = await get(
      await rawServer(t, (socket) => socket.end(`${head}\r\n\r\n${text}`)),
    );
    assert.deepEqual([status, body === text, isComplete], [200, true, true], head);
  }
});

test('a body that is too long, breaks off or stalls is incomplete, and keeps its status', async (t) => {
  const endless = await rawServer(t, (socket) => socket.write(`HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(11)}`));
  const cut = await rawServer(t, (socket) => socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nx'));
  const signal = AbortSignal.timeout(WAIT_LIMIT_MS);
  const answers = [await get(endless, { mostBytes: 10, signal }), await get(cut)];
  assert.equal(signal.aborted, false);
  answers.push(await get(endless, { signal: AbortSignal.timeout(1_000) }));
  for (const { status, isComplete } of answers) assert.deepEqual([status, isComplete], [200, false]);
});

test('a failed tunnel blames the proxy only until the proxy has opened it', async (t) => {
  const through = async (answer: (socket: Socket, giveUp: () => void) => void) => {
    const caller = new AbortController();
    const proxy = await rawServer(t, (socket) => answer(socket, () => caller.abort()));
    return get(new URL('https://hooks.test/secret'), { proxy, signal: caller.signal });
  };
  await assert.rejects(
    through((socket) => socket.end()),
    /the proxy .* did not answer the request for hooks\.test \(ECONNRESET\)$/,
  );
  await assert.rejects(
    through((_socket, giveUp) => giveUp()),
    /the proxy .* did not answer the request for hooks\.test \(timed out\)$/,
  );
  await assert.rejects(
    through((socket, giveUp) => socket.once('data', giveUp).write('HTTP/1.1 200 OK\r\n\r\n')),
    { code: 'ABORT_ERR' },
  );
});
