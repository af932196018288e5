import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { z } from 'zod';
import { fetchThrough } from '../../../src/net/outbound/fetch.ts';
import type { Found } from '../../../src/net/outbound/lookups.ts';
import {
  type DialOptions,
  Resolver,
  resolver as resolverOfProcess,
} from '../../../src/net/outbound/resolver.ts';
import { askNode } from '../../../src/sdk/node-http.ts';
import { openConnection } from '../../../src/sdk/redis-connection.ts';
import { describeError } from '../../../src/sdk/sdk-event.ts';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';

/** Servers that echo at two addresses, and a resolver whose lookups the test answers. */
async function setUp(t: TestContext) {
  const port = await freePort();
  for (const host of ['127.0.0.1', '127.0.0.2']) {
    const server = createServer((request, response) =>
      request.url === '/cut' ? request.destroy() : request.pipe(response),
    );
    await once(server.listen(port, host), 'listening');
    t.after(() => server.close().closeAllConnections());
  }
  const lookups: ((found: Found) => void)[] = [];
  const clock = { nowMs: 0 };
  const resolver = new Resolver(
    () => new Promise((answer) => lookups.push(answer)),
    () => clock.nowMs,
  );
  const reach = async (addressIndex = 0) => {
    const socket = resolver.dial({ host: 'one.test', port, addressIndex });
    t.after(() => socket.destroy());
    await once(socket, 'connect');
    return socket.remoteAddress;
  };
  const answer = (found: Found) => {
    lookups.shift()?.(found);
    return new Promise(setImmediate);
  };
  return { port, resolver, lookups, clock, reach, answer };
}

test('dials share one lookup, outlive its silence and its failure, and follow a name that moves', async (t) => {
  const { lookups, clock, reach, answer } = await setUp(t);
  const first = Promise.all([reach(), reach()]);
  assert.equal(lookups.length, 1);
  await answer({ addresses: ['127.0.0.1'] });
  await first;
  for (const found of [{ code: 'EAI_AGAIN' }, { code: 'ENOTFOUND' }, { addresses: ['127.0.0.2'] }]) {
    clock.nowMs += 60_000;
    assert.deepEqual([await reach(), await reach(), lookups.length], ['127.0.0.1', '127.0.0.1', 1]);
    await answer(found);
  }
  assert.equal(await reach(), '127.0.0.2');
});

test('the address that worked comes first, unless another one is asked for', async (t) => {
  const { clock, reach, answer } = await setUp(t);
  await Promise.all([reach(), answer({ addresses: ['127.0.0.1', '127.0.0.2'] })]);
  clock.nowMs += 60_000;
  await Promise.all([reach(), answer({ addresses: ['127.0.0.2', '127.0.0.1'] })]);
  assert.deepEqual([await reach(), await reach(1), await reach()], ['127.0.0.1', '127.0.0.2', '127.0.0.1']);
});

test('a request to an unresolved name was never sent, and one that was cut may have acted', async (t) => {
  const { port, resolver, answer } = await setUp(t);
  const node = `http://one.test:${port}`;
  const question = {
    method: 'DELETE',
    body: 'größer',
    schema: async () => z.string(),
    fetch: fetchThrough(resolver),
  };
  const ask = (path: string, timeoutMs = WAIT_LIMIT_MS) => askNode(node, { ...question, path, timeoutMs });
  assert.deepEqual(await ask('/', 20), {
    kind: 'unreachable',
    detail: `${node}: the name one.test is not resolved (no answer from DNS)`,
    mayHaveActed: false,
  });
  await answer({ addresses: ['127.0.0.1'] });
  assert.deepEqual(await ask('/'), { kind: 'answered', answer: 'größer' });
  for (const connection of ['reused', 'new'])
    assert.match(JSON.stringify(await ask('/cut')), /"mayHaveActed":true/, connection);
});

test('where no address of a name connects, the reason names each of them', async (t) => {
  const port = await freePort();
  const resolver = new Resolver(async () => ({ addresses: ['127.0.0.1', '127.0.0.2'] }));
  t.mock.method(resolverOfProcess, 'dial', (options: DialOptions) => resolver.dial(options));
  const both = new RegExp(`ECONNREFUSED 127.0.0.1:${port}; .*ECONNREFUSED 127.0.0.2:${port}$`);
  const login = { username: 'u', password: '', tls: null, name: 'test' };
  const opened = await openConnection({ address: `two.test:${port}`, ...login });
  assert.match(opened.kind === 'failed' ? opened.detail : opened.kind, both);
  // A handler that throws such an error gives its dead letter this reason.
  const [error] = await once(resolver.dial({ host: 'two.test', port }), 'error');
  assert.match(describeError(error), both);
});

test('a standby is resolved once its host is in use, and is then dialled while DNS is silent', async (t) => {
  const { port, resolver, lookups, clock, reach, answer } = await setUp(t);
  resolver.noteStandbys('one.test', ['two.test']);
  assert.equal(lookups.length, 0);
  await Promise.all([reach(), answer({ addresses: ['127.0.0.1'] })]);
  assert.equal(lookups.length, 1);
  await answer({ addresses: ['127.0.0.2'] });
  clock.nowMs += 2_000;
  resolver.noteStandbys('one.test', ['two.test']);
  assert.equal(lookups.length, 0, 'not every poll of a route causes a lookup');
  const socket = resolver.dial({ host: 'two.test', port });
  t.after(() => socket.destroy());
  await once(socket, 'connect');
  assert.equal(socket.remoteAddress, '127.0.0.2');
});
