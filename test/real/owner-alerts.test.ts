/** An owner's alert on real nodes: its labels, its webhook across an election, and its silence. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { OWNER_ALERTS } from '../../src/core/alerts/owner-alerts.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { startChat } from '../support/chat-services.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../support/eventually.ts';
import { operate, prepareGround, taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { type Condition, ELECTION, repeatOn } from '../support/repeat-on.ts';
import { isSigned, startReceiver } from '../support/webhook-receiver.ts';

longFile('operations');

/** An alert for the operators may have used the webhook's turn a moment before the test message. */
const WEBHOOK_JUST_CALLED: Condition = {
  because: 'a test message came too soon after another call of its webhook',
  pattern: /has just been called/,
};

const STREAM = streamKey('default', 'invoices', 0);
/** Nobody consumes in this test, which would raise these alerts too. */
const QUIET = { ageMs: null, productionIdleMs: null, consumptionIdleMs: null, consumerGoneMs: null };

test('an owner hears of an alert once, and of its end from the next leader', async (t) => {
  const receiver = await startReceiver();
  t.after(receiver.close);
  const ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
    tier: { configuration: { governance: { webhooks: { allowedHosts: [receiver.host] } } } },
  });
  t.after(() => ground.close());
  const { admin, tier } = ground;
  const apply = (backlog: number | null) =>
    repeatOn([ELECTION], async () => {
      const application = {
        ...({ name: 'billing', owner: 'team "billing"', contact: 'ann', class: 'S1' } as const),
        webhook: receiver.url,
        bounds: { ...QUIET, backlog },
        topics: [{ name: 'invoices', queues: { 'orders-a': 1 } }],
        consumerGroups: [{ name: 'mailer', topics: ['invoices'] }],
      };
      return taken(await admin.call('applicationApply', { body: { application } }), 'apply');
    });
  const metrics = async (): Promise<string> =>
    (await fetch(`${(await tier.leader()).httpUrl}/metrics`)).text();
  const labelled = (silenced: boolean) =>
    eventually('the alert has its labels', async () =>
      (await metrics()).includes(
        `application="default/billing",owner="team \\"billing\\"",class="S1",silenced="${silenced}"} 1`,
      ),
    );

  await apply(5);
  const added = await operate(
    ground,
    'silence add billing --alert backlogTooLarge --for 1h --reason migration',
  );
  const { master } = await ground.group('orders-a');
  const server = ground.groups[0]?.servers.find(({ id }) => id === master?.replica) ?? assert.fail();
  const redis = new Redis(server.redis.port, '127.0.0.1');
  t.after(() => redis.disconnect());
  await redis.xgroup('CREATE', STREAM, 'mailer', '0', 'MKSTREAM').catch(() => undefined);
  for (let count = 0; count < 20; count += 1) await redis.xadd(STREAM, '*', 'body', 'x');
  redis.disconnect();

  await labelled(true);
  // A follower may answer, and it gets the leader's alerts twice a second.
  await eventually('the alert is listed', async () =>
    /default\/billing backlogTooLarge .* silenced\)/.test(
      await operate(ground, 'alerts --application billing'),
    ),
  );
  assert.match(await operate(ground, 'alerts --owner others'), /^no alerts of the owner others/);
  assert.match(await operate(ground, 'silence list'), /default\/billing +backlogTooLarge .* migration/);
  assert.match(
    await metrics(),
    /^pollux_flow_backlog_messages\{application="default\/billing",.*"mailer"\} 20$/m,
  );
  for (const { name, httpUrl } of tier.nodes)
    await eventually(`${name} exports the alert's cause`, async () =>
      /^pollux_alert_cause\{name="backlogTooLarge",.*cause="noReader"\} 1$/m.test(
        await (await fetch(`${httpUrl}/metrics`)).text(),
      ),
    );
  await assert.rejects(
    operate(ground, 'silence add billing --alert backlog --for 1h --reason typo'),
    /Owners get no/,
  );
  assert.deepEqual(receiver.heard(), []);

  await operate(ground, /pollux (silence remove \w+)/.exec(added)?.[1] ?? '');
  await eventually('the webhook is called', () => receiver.calls.length > 0);
  await (await tier.leader()).kill();
  await labelled(false);
  await apply(null);
  // If the alert ends before the new leader's worker has started, the worker first waits for it to come back.
  await eventually(
    'the webhook hears of the end',
    () => receiver.heard().includes('alert.cleared backlogTooLarge'),
    OWNER_ALERTS.backlogTooLarge.recheckMs + ANSWER_TIMEOUT_MS,
  );
  // The leader may have died between the call and its record. The repeated call then has the same id.
  const told = new Map(receiver.calls.map(({ id, type }) => [id, type]));
  assert.deepEqual([...told.values()], ['alert.raised', 'alert.cleared']);
  const { secret } = taken(
    await admin.call('webhookSecret', { parameters: { application: 'billing' } }),
    'secret',
  );
  assert.ok(receiver.calls.every((call) => isSigned(call, secret)));
  const { httpUrl } = await tier.leader();
  assert.equal((await fetch(`${httpUrl}/v1/applications/billing/webhook-secret`)).status, 401);
});

test("a master that stays down reaches the operators' chat, and then the owner's", async (t) => {
  const operators = await startChat('slack');
  const owners = await startChat('dingtalk');
  t.after(() => [operators.close(), owners.close()]);
  process.env['OPERATORS_WEBHOOK'] = operators.url;
  const webhooks = {
    allowedHosts: [new URL(owners.url).host],
    operators: { environment: 'OPERATORS_WEBHOOK' },
  };
  const ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
    tier: { configuration: { governance: { webhooks } } },
  });
  t.after(() => ground.close());
  const apply = async (webhook: string) => {
    const application = {
      name: 'billing',
      owner: 'team',
      contact: 'ann',
      class: 'S4' as const,
      webhook,
      topics: [{ name: 'invoices', queues: { 'orders-a': 1 } }],
    };
    return JSON.stringify(
      taken(await ground.admin.call('applicationApply', { body: { application } }), 'apply'),
    );
  };
  assert.match(
    await apply(operators.url),
    /Warning: the webhook will not be called: .* is not in governance/,
  );
  await assert.rejects(operate(ground, 'application webhook-test billing'), /is not in governance/);
  assert.doesNotMatch(await apply(`${owners.url}wrong`), /Warning|SECa/);
  await assert.rejects(operate(ground, 'application webhook-test billing'), /sign not match/);
  await apply(owners.url);
  assert.match(
    await repeatOn([WEBHOOK_JUST_CALLED], () => operate(ground, 'application webhook-test')),
    /has accepted a test message in the format slack/,
  );

  for (const { redis } of ground.groups[0]?.servers ?? []) await redis.kill();
  await eventually('the operators hear', () =>
    /CRITICAL.*#\/groups\/default\/orders-a/.test(operators.taken.join()),
  );
  await eventually(
    'the owner hears',
    () => /invoices on orders-a/.test(owners.taken.join()),
    60_000 + ANSWER_TIMEOUT_MS,
  );
  t.diagnostic(owners.taken.join());
});
