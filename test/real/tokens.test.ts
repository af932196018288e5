/** A change of tokens is effective once it is answered: on every node, at both listeners, and on open connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import { runLine, type Said } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { startTier, type Tier, type TierNode } from '../support/tier.ts';

let tier: Tier;

const pollux = (line: readonly string[], token = tier.token): Promise<Said> =>
  runLine(line, { env: { POLLUX_TOKEN: token, POLLUX_NODES: tier.urls.join(',') } });

async function printed(line: readonly string[], token?: string): Promise<string> {
  const { exit, stdout, stderr } = await pollux(line, token);
  assert.equal(exit, 0, stderr);
  return stdout;
}

async function made(how: 'add' | 'rotate', name: string, token?: string): Promise<string> {
  const file = join(tier.directory, `${name}.${how}`);
  await printed(['tier', 'token', how, name, '--out', file], token);
  return readFileSync(file, 'utf8').trim();
}

const statusAt = async (node: TierNode, token: string): Promise<number> =>
  (await fetch(`${node.httpUrl}/v1/tokens`, { headers: { authorization: `Bearer ${token}` } })).status;
const statuses = (token: string): Promise<number[]> =>
  Promise.all(tier.nodes.map((node) => statusAt(node, token)));

async function loggedIn(t: TestContext, node: TierNode, token: string): Promise<Redis> {
  const client = new Redis(node.sentinelPort, '127.0.0.1', { retryStrategy: null, enableReadyCheck: false });
  t.after(() => client.disconnect());
  assert.equal(await client.call('AUTH', token), 'OK');
  await client.call('CLIENT', 'LIST');
  return client;
}

before(async () => {
  tier = await startTier();
});
after(() => tier?.close());

test('a token is added, rotated and revoked at once on every node, open connections included', async (t) => {
  const first = await made('add', 'ann');
  const [seen, clients] = await Promise.all([
    statuses(first),
    Promise.all(tier.nodes.map((node) => loggedIn(t, node, first))),
  ]);
  assert.deepEqual(seen, [200, 200, 200]);
  const unfinished = request(`${tier.urls[0]}/v1/key-values`, {
    method: 'POST',
    headers: { authorization: `Bearer ${first}`, 'content-type': 'application/json', expect: '100-continue' },
  });
  const answered = once(unfinished, 'response');
  await once(unfinished, 'continue');

  const second = await made('rotate', 'ann', first);
  await Promise.all(
    clients.map((client) => assert.rejects(client.call('CLIENT', 'LIST'), /revoked or rotated/)),
  );
  assert.deepEqual(await statuses(first), [401, 401, 401]);
  unfinished.end(JSON.stringify({ key: 'late', value: '' }));
  assert.equal((await answered)[0].resume().statusCode, 401);
  assert.match(await printed(['tier', 'token', 'list'], second), /^NAME .*\nadmin-.* no\nann .* yes\n$/);

  await printed(['tier', 'token', 'revoke', 'ann']);
  assert.deepEqual(await statuses(second), [401, 401, 401]);
  const changes = await printed(['history', 'changes']);
  assert.match(changes, /tokenRevoked .* admin-\S+ +ann\n.*tokenRotated .* ann +ann\n.*tokenAdded .* ann\n/);
  // The clients of 793f217 know no other value for these.
  assert.doesNotMatch(await printed(['history', 'changes', '--json']), /"change": ?"token/);
  const kept = changes + tier.nodes.map(({ logFile }) => readFileSync(logFile, 'utf8')).join('');
  assert.ok(!kept.includes(first) && !kept.includes(second));
});

test('no token revokes itself, and of two that revoke each other one stays', async () => {
  const bob = await made('add', 'bob');
  const eve = await made('add', 'eve');
  assert.match(
    (await pollux(['tier', 'token', 'revoke', 'bob'], bob)).stderr,
    /ownToken: .*pollux tier token rotate/,
  );
  const both = await Promise.all([
    pollux(['tier', 'token', 'revoke', 'eve'], bob),
    pollux(['tier', 'token', 'revoke', 'bob'], eve),
  ]);
  assert.deepEqual(both.map(({ exit }) => exit).sort(), [0, 1]);
});

test('a node that missed a revocation takes no token, and then says that its configured one has ended', async () => {
  const spare = await made('add', 'spare');
  const leader = await tier.leader();
  const behind = tier.nodes.find((node) => node !== leader) ?? assert.fail();
  const others = tier.nodes.filter((node) => node !== behind);
  const [name = ''] = /admin-\S+/.exec(await printed(['tier', 'token', 'list'])) ?? [];
  await behind.stop();
  await printed(['tier', 'token', 'revoke', name, '--node', leader.httpUrl], spare);
  for (const node of others) node.signal('SIGSTOP');
  await behind.start();
  await eventually('it has replayed its log', async () => {
    const { body } = await tier.call('GET', '/v1/changes', undefined, behind);
    return JSON.stringify(body).includes('tokenAdded');
  });
  assert.equal(await statusAt(behind, tier.token), 503);
  for (const node of others) node.signal('SIGCONT');
  await eventually('it refuses the token', async () => (await statusAt(behind, tier.token)) === 401);
  await eventually('it warns', () =>
    readFileSync(behind.logFile, 'utf8').includes('operatorToken is not a token of this tier'),
  );
});
