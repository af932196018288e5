import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { signedHeaders } from '../../../../src/governance/worker/notifications/formats.ts';
import {
  callWebhook,
  parseAllowedHost,
  secretOf,
  targetOf,
} from '../../../../src/governance/worker/notifications/webhook-call.ts';
import { webhooksSection } from '../../../../src/main/governance-settings/webhooks.ts';
import { startReceiver, webhookSettings } from '../../../support/webhook-receiver.ts';

const secret = secretOf(webhookSettings(), 'main/billing');
const notice = {
  id: '1',
  application: 'main/billing',
  alertId: 'a',
  name: 'größe',
  severity: 'warning',
  subject: {},
  message: '',
  sinceWallMs: 0,
  raised: null,
  cleared: null,
};

async function call(url: string, section: Parameters<typeof webhookSettings>[0]): Promise<string | null> {
  const settings = webhookSettings(section);
  const target = targetOf(notice.application, url, settings);
  const message = {
    calls: [{ event: 'raised', notice }],
    application: null,
    tierId: null,
    wallMs: 1_000,
  } as const;
  return target.ok
    ? ((await callWebhook(target.value, message, settings))?.reason ?? null)
    : target.refusal.message;
}

async function receiverOf(t: TestContext) {
  const receiver = await startReceiver();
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

test('derives another secret for each application and each root key', () => {
  assert.match(secret, /^whsec_[\w+/]{43}=$/);
  assert.notEqual(secretOf(webhookSettings(), 'main/orders'), secret);
  assert.notEqual(secretOf(webhookSettings({ rootKey: Buffer.from('two') }), 'main/billing'), secret);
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
  const allowed = await receiverOf(t);
  const other = await receiverOf(t);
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

test('recognises a service by its address, unless the URL names a format', () => {
  const formatOf = (url: string) => {
    const target = targetOf('operators', `https://${url}`, webhookSettings());
    return target.ok ? target.value.formatName : target.refusal.message;
  };
  for (const [url, expected] of Object.entries({
    'hooks.slack.com/services/T/B/x': /^slack/,
    'hooks.slack.com/triggers/T/1/x': /^standard/,
    'oapi.dingtalk.com/robot/send?access_token=x': /^dingtalk/,
    'qyapi.weixin.qq.com/cgi-bin/webhook/send?key=x': /^wecom/,
    'open.larksuite.com/open-apis/bot/v2/hook/x': /^feishu/,
    'a.b.environment.api.powerplatform.com:443/powerautomate/x': /^teams/,
    'a.b.environment.api.powerplatform.com/x#format=Standard': /^standard/,
    'events.eu.pagerduty.com/v2/enqueue#secret=x': /^pagerduty/,
    'events.pagerduty.com/v2/enqueue': /needs the integration key/,
    'hooks.test/#format=irc': /none of standard, slack/,
  }))
    assert.match(formatOf(url), expected, url);
});

test('names the proxy that refuses a plain HTTP call, hangs or is down', async (t) => {
  const proxy = await receiverOf(t);
  const environment = process.env;
  process.env = { HTTP_PROXY: `ann:100%@${proxy.host}` };
  t.after(() => {
    process.env = environment;
  });
  const failure = (timeoutMs = 60_000) =>
    call('http://hooks.test/a', { allowedHosts: ['hooks.test'], timeoutMs });
  const theProxy = `the proxy ${proxy.host}`;
  assert.equal(await failure(), null);
  assert.equal(proxy.calls[0]?.headers['proxy-authorization'], `Basic ${btoa('ann:100%')}`);
  proxy.answer.status = 403;
  assert.equal(await failure(), `${theProxy}, or hooks.test behind it, answered with status 403`);
  proxy.answer.status = 407;
  assert.equal(await failure(), `${theProxy} refused the connection to hooks.test with status 407`);
  proxy.answer.status = null;
  assert.equal(await failure(100), `${theProxy} did not answer the request for hooks.test (timed out)`);
  proxy.close();
  assert.equal(await failure(), `${theProxy} did not answer the request for hooks.test (ECONNREFUSED)`);
});
