/** Requests that follow each other on one connection. What strangers can cost is in `real/costly-clients.test.ts`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { it, type TestContext } from 'node:test';
import { HttpConnections } from '../../src/http/connections.ts';
import { CONNECTION_LIMITS } from '../../src/net/inbound/limits.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/ports.ts';
import { rawClient } from '../support/raw-client.ts';

const GET = 'GET / HTTP/1.1\r\nhost: x\r\n\r\n';

async function groundOf(t: TestContext) {
  const guard = roomyGuard();
  const { budget } = guard;
  const served: ServerResponse[] = [];
  const server = new HttpConnections(guard, null).createServer((_request, response) => served.push(response));
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const next = (): Promise<ServerResponse> => eventually('a request', () => served.shift() ?? null);
  return { budget, served, next, ...(await rawClient(t, port)) };
}

it('serves pipelined requests one at a time, and cuts off who sends too many', async (t) => {
  const { socket, heard, served, next } = await groundOf(t);
  socket.write(GET.repeat(3));
  for (const text of ['one', 'two', 'three']) {
    const response = await next();
    assert.equal(served.length, 0);
    response.end(text);
  }
  await eventually('all answers', () => /one.*two.*three/s.test(heard()));
  socket.write(GET.repeat(CONNECTION_LIMITS.httpPipelinedRequests + 2));
  await eventually('the end', () => socket.destroyed);
});

it('keeps the connection after a small body that was refused, and a chunked one that was read', async (t) => {
  const { socket, next, budget } = await groundOf(t);
  socket.write('POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\n');
  (await next()).writeHead(401).end();
  socket.write('{}POST / HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n');
  const response = await next();
  await once(response.req.resume(), 'end');
  response.end();
  socket.write(GET);
  (await next()).end();
  await eventually('nothing counts any more', () => budget.bytes === 0);
  assert.equal(budget.connections, 1);
});
