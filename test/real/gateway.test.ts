/** `pollux gateway` on Redis Streams: its death and its stop under traffic, leases, refusals, and TLS. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { GATEWAY_LIMITS } from '../../src/gateway/limits.ts';
import { FORWARD_PATH } from '../../src/gateway/operations.ts';
import { Producer } from '../../src/sdk/producer.ts';
import { issue } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { post, type RunningGateway, receive, startGateway } from '../support/gateway.ts';
import { type Ground, operate, prepareGround, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { ELECTION, repeatOn } from '../support/repeat-on.ts';

const TOPICS = ['killed', 'stopped', 'leased', 'refused', 'texts', 'limited', 'revoked', 'forwarded'];
const TOKENS = {
  shop: ['client', 'default/shop'],
  other: ['client', 'default/other'],
  revoked: ['client', '*'],
  viewer: ['reader'],
} as const;
const tokenOf = (name: string): string => `the-token-of-${name}-in-the-gateway-test`;
const SHOP = tokenOf('shop');

let ground: Ground;
let gateway: RunningGateway;

const sendUrl = ({ url }: RunningGateway, topic: string): string => `${url}/v1/topics/${topic}/messages`;
const groupUrl = ({ url }: RunningGateway, topic: string): string =>
  `${url}/v1/topics/${topic}/consumer-groups/${topic}`;
const receiveOne = (at: RunningGateway, topic: string, leaseMs = 30_000) =>
  eventually(
    `a message of ${topic} comes`,
    async () => (await receive(groupUrl(at, topic), SHOP, { waitMs: 1_000, leaseMs }))[0] ?? null,
  );

before(async () => {
  ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const application = {
    ...({ name: 'shop', owner: 'team-shop', contact: '#shop', class: 'S4' } as const),
    topics: TOPICS.map((name) => ({
      name,
      queues: { 'orders-a': 4 },
      ...(name === 'limited' && { limits: { perSecond: 10 } }),
    })),
    consumerGroups: TOPICS.map((name) => ({ name, topics: [name], retry: { firstRetryMs: 50 } })),
  };
  taken(await ground.admin.call('applicationApply', { body: { application } }), 'the apply');
  for (const [name, [role, ...scope]] of Object.entries(TOKENS))
    taken(await ground.admin.call('tokenAdd', { body: { name, token: tokenOf(name), role, scope } }), name);
  gateway = await startGateway(ground.tier);
});
after(async () => {
  await gateway?.process.kill();
  await ground?.close();
});

test('a gateway that is killed under traffic loses nothing, and what its callers held comes again at another', async () => {
  const doomed = await startGateway(ground.tier);
  const acknowledged = new Set<string>();
  const handled = new Set<string>();
  const state = { at: doomed, isSending: true, isReading: true, sent: 0 };
  const sender = async (): Promise<void> => {
    for (; state.isSending; await sleep(10)) {
      state.sent += 1;
      const id = `m${state.sent}`;
      if (
        (await post(sendUrl(state.at, 'killed'), SHOP, { id, body: 'x' }).catch(() => null))?.status === 200
      )
        acknowledged.add(id);
    }
  };
  const readOnce = async (url: string): Promise<void> => {
    const messages = await receive(url, SHOP, { max: 10, waitMs: 500 });
    if (messages.length === 0) return;
    for (const { id } of messages) handled.add(id);
    await post(`${url}/acknowledge`, SHOP, { receipts: messages.map(({ receipt }) => receipt) });
  };
  const senders = Promise.all([sender(), sender(), sender()]);
  const held = await receiveOne(doomed, 'killed');
  const reader = (async () => {
    while (state.isReading) await readOnce(groupUrl(state.at, 'killed')).catch(() => sleep(50));
  })();
  try {
    await eventually('messages flow', () => handled.size > 200);
    await doomed.process.kill();
    state.at = gateway;
    const before = acknowledged.size;
    await eventually('sends go on', () => acknowledged.size > before + 100);
    await eventually('its receipts are refused', async () => {
      const { status } = await post(`${groupUrl(gateway, 'killed')}/acknowledge`, SHOP, {
        receipts: [held.receipt],
      });
      return status === 409 || sleep(200, false);
    });
    state.isSending = false;
    await senders;
    await eventually('every acknowledged message is handled', () =>
      [...acknowledged, held.id].every((id) => handled.has(id)),
    );
  } finally {
    Object.assign(state, { isSending: false, isReading: false });
    await Promise.all([senders, reader, doomed.process.kill()]);
  }
});

test(
  'a gateway that stops refuses new work, takes the last acknowledgement, and ends with 0',
  long('operations'),
  async (t) => {
    const stopping = await startGateway(ground.tier);
    t.after(() => stopping.process.kill());
    await post(sendUrl(stopping, 'stopped'), SHOP, {
      messages: ['first', 'second'].map((id) => ({ id, key: 'k', body: 'x' })),
    });
    const held = await receiveOne(stopping, 'stopped');
    process.kill(stopping.process.pid, 'SIGTERM');
    await eventually(
      'it says that it stops',
      async () => (await fetch(`${stopping.url}/healthz`)).status === 503,
    );
    assert.equal((await post(sendUrl(stopping, 'stopped'), SHOP, { body: 'late' })).status, 503);
    assert.equal(
      (await post(`${groupUrl(stopping, 'stopped')}/acknowledge`, SHOP, { receipts: [held.receipt] })).status,
      200,
    );
    assert.equal((await stopping.process.ended).code, 0);
    const { id, attempt } = await receiveOne(gateway, 'stopped');
    assert.deepEqual([held.id, id, attempt], ['first', 'second', 1]);
  },
);

test('a lease that ends is a failed attempt, and an extended one is not', long('operations'), async () => {
  const url = groupUrl(gateway, 'leased');
  await post(sendUrl(gateway, 'leased'), SHOP, { body: 'x' });
  const expired = await receiveOne(gateway, 'leased', 1_000);
  const { receipt, attempt } = await receiveOne(gateway, 'leased', 5_000);
  assert.equal((await post(`${url}/extend`, SHOP, { receipts: [receipt], leaseMs: 60_000 })).status, 200);
  assert.deepEqual([attempt, await receive(url, SHOP, { waitMs: 6_000 })], [2, []]);
  const acknowledge = async (one: string, token = SHOP) =>
    (await post(`${url}/acknowledge`, token, { receipts: [one] })).status;
  assert.deepEqual(
    [await acknowledge(receipt, tokenOf('other')), await acknowledge(receipt), await acknowledge(receipt)],
    [403, 200, 200],
  );
  assert.deepEqual(
    [await acknowledge(expired.receipt), await acknowledge(receipt.replace('.2.', '.3.'))],
    [409, 409],
  );
});

test(
  'a first receive gets text by its charset and JSON as it was sent, and a resend is marked',
  long('operations'),
  async () => {
    const headers = {
      authorization: `Bearer ${SHOP}`,
      'content-type': 'application/json; charset=windows-1252',
    };
    await fetch(sendUrl(gateway, 'texts'), {
      method: 'POST',
      headers,
      body: Buffer.from('{"id":"one","key":7,"body":{"größe":["\x80",1.5e-7,null]}}', 'latin1'),
    });
    const [first] = await receive(groupUrl(gateway, 'texts'), SHOP, { waitMs: 0 });
    assert.deepEqual(
      [first?.key, first?.body, first?.isResent],
      ['7', '{"größe":["€",1.5e-7,null]}', undefined],
    );
    await operate(ground, 'message resend one --topic texts --to texts');
    const { id, isResent } = await receiveOne(gateway, 'texts');
    assert.deepEqual([id, isResent], ['one', true]);
  },
);

test("one token's unfinished uploads use up only its own budget", long('operations'), async () => {
  const url = sendUrl(gateway, 'refused');
  const uploads = Array.from({ length: 8 }, () =>
    request(url, { method: 'POST', headers: { authorization: `Bearer ${SHOP}` } }).on(
      'error',
      () => undefined,
    ),
  );
  for (const upload of uploads) upload.write(Buffer.alloc(5_900_000));
  const [{ statusCode, headers }] = await Promise.any(uploads.map((upload) => once(upload, 'response')));
  assert.deepEqual([statusCode, headers['retry-after']], [503, '1']);
  assert.equal((await post(url, tokenOf('other'), { body: 'x'.repeat(1_000_000) })).status, 200);
  for (const upload of uploads) upload.destroy();
  const messages = Array(4).fill({ body: 'x'.repeat(1_040_000) });
  await eventually(
    'the budget is free again',
    async () => (await post(url, SHOP, { messages })).status === 200,
  );
});

test('a limit holds for short-lived producers, and for their batches', long('operations'), async (t) => {
  const beganMs = performance.now();
  let passed = 0;
  for (const size of [1_000, 20, 20, ...Array(20).fill(1)]) {
    await using producer = new Producer({
      nodes: ground.tier.urls,
      sendTimeoutMs: 5_000,
      onEvent: () => undefined,
    });
    const outcomes = await producer.sendBatch('limited', Array(size).fill({ body: 'x' }));
    passed += outcomes.filter(({ kind }) => kind === 'acknowledged').length;
  }
  const seconds = (performance.now() - beganMs) / 1_000;
  t.diagnostic(`${passed} messages in ${seconds.toFixed(1)} s, of which the refused batch has waited 4`);
  assert.ok(passed === 60 && passed / (seconds - 4) <= 10);
});

test(
  'oversized, malformed and unauthorised requests get a refusal that names the cause',
  long('operations'),
  async () => {
    const send = sendUrl(gateway, 'refused');
    const take = `${groupUrl(gateway, 'refused')}/receive`;
    const cases = [
      [send, '', '{"body":"x"}', 401, /needs a token/],
      [send, 'not-a-token-of-this-tier', '{"body":"x"}', 401, /not known/],
      [send, tokenOf('viewer'), '{"body":"x"}', 403, /may not send/],
      [take, tokenOf('other'), '{}', 403, /consumer group default\/refused/],
      [send, SHOP, '{"body":', 400, /not JSON/],
      [send, SHOP, '{"body":{"id":9007199254740993}}', 400, /would lose digits/],
      [send, SHOP, '{"body":"\\ud83d"}', 400, /surrogate/],
      [send, SHOP, Buffer.from('{"body":"größe"}', 'latin1'), 400, /cannot be read as UTF-8/],
      [send, SHOP, `{"body":${'['.repeat(100_000)}${']'.repeat(100_000)}}`, 400, /nested/],
      [send, SHOP, JSON.stringify({ messages: Array(1_500_000).fill(0) }), 400, /at most 1000/],
      [`${gateway.url}/healthz`, SHOP, '{}', 405, /takes GET/],
      [send, SHOP, '{"bdoy":"x"}', 400, /bdoy/],
      [send, SHOP, '{"messages":[{"body":"x"},{"bodyBase64":"?"}]}', 400, /messages\.1\.bodyBase64/],
      [send, SHOP, JSON.stringify({ body: 'x'.repeat(2_000_000) }), 413, /at most 1048576 bytes/],
      [send, SHOP, JSON.stringify({ body: 'x'.repeat(GATEWAY_LIMITS.bodyBytes) }), 413, /larger than/],
      [sendUrl(gateway, 'typo'), SHOP, '{"body":"x"}', 404, /unknownTopic/],
      [sendUrl(gateway, '%zz'), SHOP, '{"body":"x"}', 400, /percent-encoded/],
      [take, SHOP, '{"waitMs":999999}', 400, /waitMs/],
      [
        `${gateway.url}/v1/topics/refused/consumer-groups/typo/receive`,
        ground.tier.token,
        '{"waitMs":0}',
        404,
        /unknownConsumerGroup/,
      ],
      [`${gateway.url}/v2`, SHOP, '{}', 404, /openapi\.json/],
    ] as const;
    for (const [url, token, body, status, wanted] of cases) {
      const beganMs = performance.now();
      const response = await fetch(url, {
        method: 'POST',
        body,
        headers: { authorization: `Bearer ${token}` },
      });
      const text = await response.text();
      assert.deepEqual(
        [response.status, wanted.test(text)],
        [status, true],
        `${url} ${body.slice(0, 60)}: ${text}`,
      );
      assert.ok(performance.now() - beganMs < 10_000, `${url} was refused only after a wait`);
    }
    assert.match(
      await (await fetch(`${gateway.url}/openapi.json`)).text(),
      /"\/v1\/topics\/\{topic\}\/messages"/,
    );
  },
);

test('a gateway finds the holder of a receipt through the tier, and forwards the receipt', async (t) => {
  const other = await startGateway(ground.tier);
  t.after(() => other.process.kill());
  await operate(ground, 'topic send forwarded x');
  const { receipt } = await receiveOne(gateway, 'forwarded', GATEWAY_LIMITS.leaseMs.most);
  await eventually('the holder has announced its address', async () => {
    const listed = await ground.admin.call('gatewayList', { parameters: { consumerGroup: 'forwarded' } });
    return taken(listed, 'the gateways').gateways.length > 0;
  });
  await repeatOn([ELECTION], async () => {
    const { status, json } = await post(`${groupUrl(other, 'forwarded')}/give-back`, SHOP, {
      receipts: [receipt],
    });
    assert.equal(status, 200, JSON.stringify(json));
  });
  assert.equal((await receiveOne(gateway, 'forwarded')).attempt, 2);
});

test("a revoked token loses its leases, and the group's other consumers get their messages", async () => {
  const token = tokenOf('revoked');
  const send = () => post(sendUrl(gateway, 'revoked'), token, { body: 'x' });
  assert.equal((await send()).status, 200);
  const leaseMs = GATEWAY_LIMITS.leaseMs.most;
  const held = await eventually(
    'the token holds the message',
    async () => (await receive(groupUrl(gateway, 'revoked'), token, { waitMs: 1_000, leaseMs }))[0] ?? null,
  );
  const extension = {
    operation: 'extend',
    topic: 'revoked',
    consumerGroup: 'revoked',
    receipts: [held.receipt],
    leaseMs,
  };
  const extendWithoutToken = async () => (await post(gateway.url + FORWARD_PATH, '', extension)).json;
  assert.deepEqual(await extendWithoutToken(), { count: 1 });

  taken(await ground.admin.call('tokenRevoke', { parameters: { name: 'revoked' } }), 'the revocation');
  const again = await receiveOne(gateway, 'revoked');
  assert.deepEqual([again.id, again.attempt], [held.id, held.attempt]);
  assert.deepEqual(await extendWithoutToken(), { count: 0 });
  assert.equal((await send()).status, 401);
});

test('it serves TLS, and names what is wrong with its options', long('operations'), async (t) => {
  const { directory } = ground.tier;
  issue(directory, 'ca');
  issue(directory, 'node', 'ca');
  const files = [
    '--certificate-file',
    join(directory, 'node.pem'),
    '--key-file',
    join(directory, 'node.key'),
  ];
  const secure = await startGateway(ground.tier, ...files);
  t.after(() => secure.process.kill());
  const status = await new Promise((resolve, reject) => {
    get(
      `${secure.url}/healthz`,
      { ca: readFileSync(join(directory, 'ca.pem')), servername: 'node' },
      (response) => resolve(response.resume().statusCode),
    ).once('error', reject);
  });
  assert.equal(status, 200);
  for (const [options, wanted] of [
    [files.slice(0, 2), /needs both/],
    [['--listen', new URL(secure.url).host], /EADDRINUSE/],
    [['--brokers-file', join(directory, 'node.key')], /node\.key is not JSON\n$/],
  ] as const) {
    const { code, stderr } = await runPollux(['gateway', ...options]);
    assert.deepEqual([code, wanted.test(stderr)], [2, true], stderr);
  }
});
