/** What the gateway answers to sends, receives and receipts, and what Redis holds afterwards. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GATEWAY_LIMITS } from '../../src/gateway/limits.ts';
import { FORWARD_PATH } from '../../src/gateway/operations.ts';
import { GROUP, RETRY, STREAM } from '../sdk/consuming/member-stage.ts';
import { json, refusal, startFakeNode } from '../sdk/fake-node.ts';
import { eventually } from '../support/eventually.ts';
import { type HttpAnswer, post, retriesAt } from '../support/gateway.ts';
import { OTHER, SHOP, startGatewayStage, VIEWER } from './stage.ts';

const textOf = (answer: HttpAnswer): string => `${answer.status} ${JSON.stringify(answer.json)}`;

test('text, JSON and bytes come back as they were sent', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  const text = { id: 'one', body: 'größe', key: '', tag: 'paid' };
  const cases = [
    { sent: text, received: text },
    { sent: { body: { cents: [1.5, null] }, key: 7 }, received: { body: '{"cents":[1.5,null]}', key: '7' } },
    { sent: { bodyBase64: '/wA=' }, received: { bodyBase64: '/wA=', key: null } },
    { sent: { body: '', properties: { a: 'b' } }, received: { body: '', properties: { a: 'b' } } },
  ];
  for (const { sent, received } of cases) {
    assert.match(textOf(await gateway.call('send', sent)), /^200 .*"acknowledged"/);
    const message = await gateway.next();
    assert.deepEqual(message, { ...message, ...received });
    assert.equal(await gateway.acknowledge(message), 200);
  }
  await redis.settled();
});

test('a send that the gateway repeats is counted in its metrics', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const { call, url } = await open();
  assert.equal(await retriesAt(url), 0);
  await redis.client.config('SET', 'min-replicas-to-write', 1);
  const sending = call('send', { body: 'x' });
  await eventually('a retry is counted', async () => (await retriesAt(url)) > 0);
  await redis.client.config('SET', 'min-replicas-to-write', 0);
  await sending;
});

test('a batch with an oversized message is refused as a whole, and names that message', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  const answer = textOf(
    await gateway.call('send', { messages: [{ body: 'x' }, { body: 'x'.repeat(1_100_000) }] }),
  );
  assert.match(answer, /^413 .*Nothing of the batch was sent.* at index 1/);
  assert.equal(await redis.client.xlen(STREAM), 0);
});

test('a refused request names its cause, and stores nothing', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const { call, url } = await open();
  assert.match(textOf(await call('send', { body: 'x' }, 'unknown')), /^401/);
  assert.match(textOf(await call('send', { body: 'x' }, VIEWER)), /^403 .*may not send/);
  assert.match(textOf(await call('receive', {}, OTHER)), /^403 .*notPermitted/);
  assert.match(textOf(await call('receive', { waitMs: 999_999 })), /^400 .*waitMs/);
  assert.match(textOf(await call('send', { body: 'x', bodyBase64: 'eA==' })), /^400 .*either `body` or/);
  assert.match(
    textOf(await call('send', { messages: [{ body: 'x' }, { bodyBase64: '?' }] })),
    /^400 .*messages\.1\.bodyBase64/,
  );
  assert.match(
    textOf(await post(`${url}/v1/topics/typo/messages`, SHOP, { body: 'x' })),
    /^404 .*unknownTopic/,
  );
  assert.equal(await redis.client.xlen(STREAM), 0);
});

test("a message that is given back comes again, and at last becomes a dead letter with the caller's reason", async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('poison');
  for (let attempt = 1; attempt <= RETRY.maxAttempts; attempt += 1) {
    const message = await gateway.next();
    assert.equal(message.attempt, attempt);
    const answer = await gateway.call('giveBack', {
      receipts: [message.receipt],
      reason: 'no such customer',
    });
    assert.equal(textOf(answer), '200 {"count":1}');
    assert.equal(await gateway.acknowledge(message), 409);
  }
  const letter = await eventually('it is a dead letter', async () => (await redis.deadLetters())[0] ?? null);
  assert.match(JSON.stringify(letter), /no such customer/);
});

test('an extension replaces the lease, whose end is a failed attempt; only valid receipts are taken', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('slow');
  const expired = await gateway.next();
  await gateway.call('extend', { receipts: [expired.receipt], leaseMs: GATEWAY_LIMITS.leaseMs.least });
  const held = await gateway.next();
  assert.equal(held.attempt, 2);
  const receipts = [
    expired.receipt,
    held.receipt,
    held.receipt,
    held.receipt.replace('.2.', '.3.'),
    'nonsense',
  ];
  assert.match(
    textOf(await gateway.call('acknowledge', { receipts })),
    /^409 .*3 of the receipts are not valid, and 1 /,
  );
  await redis.settled();
  assert.equal(await gateway.acknowledge(held), 200, 'a caller may repeat an acknowledgement');
});

test("a receipt counts only with the group's token and under its own topic, and the group keeps its tags", async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('held');
  const held = await gateway.next();
  assert.equal(await gateway.acknowledge(held, OTHER), 403);
  const elsewhere = `${gateway.url}/v1/topics/refunds/consumer-groups/${GROUP}/acknowledge`;
  assert.equal((await post(elsewhere, SHOP, { receipts: [held.receipt] })).status, 409);
  // The gateway rejects the receipt without asking the tier, which would answer this token with 403.
  assert.equal((await post(elsewhere, OTHER, { receipts: [held.receipt] })).status, 409);
  assert.match(textOf(await gateway.call('receive', { tags: ['paid'] })), /^400 .*different tags/);
  assert.equal((await gateway.call('giveBack', { receipts: [held.receipt] })).status, 200);
});

test('an empty list of tags, as generated clients send it, means all messages', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('untagged');
  await eventually('the message arrives', async () =>
    /^200 .*"body":"untagged"/.test(textOf(await gateway.call('receive', { tags: [] }))),
  );
});

test('a gateway forwards receipts to the one that holds their messages', async (t) => {
  const { redis, open, announced } = await startGatewayStage(t);
  const holder = await open();
  const other = await open();
  await redis.write('held');
  const first = await holder.next();
  await announced();
  for (const operation of ['extend', 'giveBack'] as const)
    assert.equal(textOf(await other.call(operation, { receipts: [first.receipt] })), '200 {"count":1}');
  const second = await holder.next();
  assert.equal(await other.acknowledge(first), 409);
  assert.equal(await other.acknowledge(second, OTHER), 403);
  assert.equal(await other.acknowledge(second), 200);
  await redis.settled();
});

test('a server at a wrongly advertised address gets no token, and its answer confirms nothing', async (t) => {
  const { redis, open, announced } = await startGatewayStage(t);
  const server = await startFakeNode(() => json({ ok: true }));
  t.after(() => server.stop());
  const holder = await open(new URL(server.url).host);
  const other = await open();
  await redis.write('held');
  const held = await holder.next();
  await announced();
  assert.match(textOf(await other.call('acknowledge', { receipts: [held.receipt] })), /^504 .*--advertise/);
  assert.equal(server.requests.length, 1);
  assert.ok(!JSON.stringify(server.requests).includes(SHOP));
  assert.equal(await holder.acknowledge(held), 200);
});

test('a revoked token loses its waiting receive and its receipts, also forwarded ones', async (t) => {
  const { redis, roles, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('held');
  const { receipt } = await gateway.next();
  const waiting = gateway.call('receive', { waitMs: GATEWAY_LIMITS.longestWaitMs });
  roles.delete(SHOP);
  assert.equal((await waiting).status, 401);
  await eventually(
    'the token is refused',
    async () => (await gateway.call('extend', { receipts: [receipt] })).status === 401,
  );
  const settlement = { operation: 'acknowledge', topic: 'orders', consumerGroup: GROUP, receipts: [receipt] };
  assert.equal(textOf(await post(gateway.url + FORWARD_PATH, '', settlement)), '200 {"count":0}');
  assert.equal(await redis.pending(), 1);
});

test('a gateway that stops refuses new work, and still takes the receipts of what it has handed out', async (t) => {
  const { redis, open } = await startGatewayStage(t);
  const gateway = await open();
  await redis.write('held');
  const held = await gateway.next();
  const stopped = gateway.stop();
  for (const path of ['healthz', 'readyz']) assert.equal((await fetch(`${gateway.url}/${path}`)).status, 503);
  assert.match(textOf(await gateway.call('send', { body: 'late' })), /^503 .*stopping/);
  assert.match(textOf(await gateway.call('receive', {})), /^503 .*stopping/);
  assert.equal(await gateway.acknowledge(held), 200);
  await stopped;
  assert.equal(await redis.pending(), 0);
});

test('a caller is told to retry while the tier waits for its upgrade', async (t) => {
  const { redis, node, open, announced } = await startGatewayStage(t);
  const holder = await open();
  await redis.write('held');
  const message = await holder.next();
  await announced();
  const other = await open();
  const token = { name: 'shop', by: 'shop', role: 'client', scope: ['default/shop'], expiresWallMs: null };
  node.answerWith(({ url }) =>
    url.pathname === '/v1/caller' ? json({ token, readsNeedToken: true }) : refusal('upgradeUnfinished', 409),
  );
  assert.equal(await other.acknowledge(message), 503);
  assert.equal(await holder.acknowledge(message), 200);
});

test('a refusal with a code of a later release is passed on with the status 502', async (t) => {
  const { node, open } = await startGatewayStage(t);
  const gateway = await open();
  const token = { name: 'shop', by: 'shop', role: 'client', scope: ['default/shop'], expiresWallMs: null };
  node.answerWith(({ url }) =>
    url.pathname === '/v1/caller'
      ? json({ token, readsNeedToken: true })
      : json({ error: { code: 'quotaSpent', message: 'The quota is spent.' } }, 409),
  );
  assert.match(textOf(await gateway.call('send', { body: 'x' })), /^502 .*"quotaSpent"/);
});
