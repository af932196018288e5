import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globalAgent } from 'node:https';
import { type TestContext, test } from 'node:test';
import { webhookSettingsOf, webhooksSection } from '../../../src/main/governance-settings/webhooks.ts';
import {
  callWebhook,
  parseAllowedHost,
  secretOf,
  signedHeaders,
} from '../../../src/worker/notifications/webhook-call.ts';
import { isSigned, startReceiver } from '../../support/webhook-receiver.ts';

const settingsOf = (section: object, peerSecret = 'one') =>
  webhookSettingsOf(webhooksSection.parse(section), peerSecret);
const secret = secretOf(settingsOf({}), 'main/billing');
const body = JSON.stringify({ type: 'alert.raised', timestamp: new Date(0), data: { name: 'größe' } });
const call = (url: string, section: object) =>
  callWebhook(url, { id: 'msg_1', body, secret }, settingsOf(section), 1_000);

async function receiverOf(t: TestContext, tls?: Parameters<typeof startReceiver>[0]) {
  const receiver = await startReceiver(tls);
  t.after(receiver.close);
  return receiver;
}

test("signs as the specification's reference libraries do", () => {
  const message = {
    id: 'msg_p5jXN8AQM9LWM0D4loKWxJek',
    body: '{"test": 2432232314}',
    secret: ['whsec', 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw'].join('_'),
  };
  assert.deepEqual(signedHeaders(message, 1_614_265_330_999), {
    'webhook-id': message.id,
    'webhook-timestamp': '1614265330',
    'webhook-signature': 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=',
  });
});

test('derives another secret for each application and each peer secret', () => {
  assert.match(secret, /^whsec_[\w+/]{43}=$/);
  assert.notEqual(secretOf(settingsOf({}), 'main/orders'), secret);
  assert.notEqual(secretOf(settingsOf({}, 'two'), 'main/billing'), secret);
});

test('matches whole host names, and ports if they are given', () => {
  const allows = (entry: string, url: string) => parseAllowedHost(entry)?.(new URL(url));
  assert.equal(allows('Hooks.test', 'https://hooks.TEST:8443/'), true);
  assert.equal(allows('hooks.test:443', 'https://hooks.test/'), true);
  assert.equal(allows('hooks.test:443', 'http://hooks.test/'), false);
  assert.equal(allows('hooks.test', 'https://hooks.test@other.test/'), false);
  assert.equal(allows('*.hooks.test', 'https://a.hooks.test/'), true);
  assert.equal(allows('*.hooks.test', 'https://myhooks.test/'), false);
  assert.equal(allows('[::1]', 'http://[0::1]:81/'), true);
  for (const entry of ['*', '', 'https://hooks.test', 'hooks.test/path', 'hooks.test:70000'])
    assert.equal(webhooksSection.safeParse({ allowedHosts: [entry] }).success, false, entry);
});

test('calls no host that is not allowed, not even after a redirect', async (t) => {
  const [allowed, other] = [await receiverOf(t), await receiverOf(t)];
  const section = { allowedHosts: [allowed.host] };
  for (const one of [{}, section])
    assert.equal(await call(other.url, one), `${other.host} is not in governance.webhooks.allowedHosts`);
  Object.assign(allowed.answer, { status: 307, location: other.url });
  assert.match((await call(allowed.url, section)) ?? '', /status 307, and redirects are not followed$/);
  assert.deepEqual([allowed.calls.length, other.calls.length], [1, 0]);
});

test('names only the host of a receiver that hangs or is down', async (t) => {
  const { answer, host, url, close } = await receiverOf(t);
  answer.status = null;
  assert.equal(
    await call(url, { allowedHosts: [host], timeoutMs: 100 }),
    `${host} did not answer within 100 ms`,
  );
  close();
  assert.equal(await call(url, { allowedHosts: [host] }), `the call of ${host} failed (ECONNREFUSED)`);
});

test('calls over HTTPS only if it trusts the certificate', async (t) => {
  const words =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj /CN=hook -addext subjectAltName=IP:127.0.0.1 -keyout -';
  const pem = execFileSync('openssl', words.split(' '), { stdio: 'pipe', encoding: 'utf8' });
  const { calls, host, url } = await receiverOf(t, { key: pem, cert: pem });
  assert.match((await call(url, { allowedHosts: [host] })) ?? '', /SELF_SIGNED/);
  globalAgent.options.ca = pem;
  assert.equal(await call(url, { allowedHosts: [host] }), null);
  assert.deepEqual(
    calls.map((one) => isSigned(one, secret)),
    [true],
  );
});
