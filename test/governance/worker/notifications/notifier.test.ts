/** The notifier with the real node side and the real rules of the state. Only Raft and the clock are replaced. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { type Alert, type AlertFinding, withCause } from '../../../../src/core/alerts/board.ts';
import { aboutGroup, aboutIdc } from '../../../../src/core/alerts/subject.ts';
import type { ClientRequest } from '../../../../src/core/leader/requests.ts';
import { nodeName, parseGroupKey, siteName } from '../../../../src/core/primitives/identifiers.ts';
import { PAGE_TIMES } from '../../../../src/core/primitives/paging-times.ts';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import { NOTIFICATION_LIMITS } from '../../../../src/core/state/applications/notifications.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { noticed, OPERATORS, type WebhookCall } from '../../../../src/governance/paging/notices.ts';
import { notificationCalls, StandbySide } from '../../../../src/governance/worker/node-side/notifications.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import { Deliveries } from '../../../../src/governance/worker/notifications/deliveries.ts';
import { WEBHOOK_LIMITS } from '../../../../src/governance/worker/notifications/limits.ts';
import { Notifier } from '../../../../src/governance/worker/notifications/notifier.ts';
import { alertOf } from '../../../support/alerts.ts';
import { type ChatName, startChat } from '../../../support/chat-services.ts';
import { eventually } from '../../../support/eventually.ts';
import { isSigned, startReceiver, webhookSettings } from '../../../support/webhook-receiver.ts';
import { alertFor, ledgerWith, silenceOf } from '../../applications/owner-fixture.ts';

const large = alertFor('billing', 'backlogTooLarge');
const gone = alertFor('billing', 'consumerGone');

async function rig(t: TestContext, allowedHosts = ['127.0.0.1'], operators: string | null = null) {
  const billing = await startReceiver();
  const shop = await startReceiver();
  t.after(() => [billing.close(), shop.close()]);
  const ledger = ledgerWith({ billing: billing.url, shop: shop.url });
  const world = {
    nowMs: 0,
    alerts: [] as Alert[],
    recordsFail: false,
    failing: [] as string[],
    log: [] as string[],
  };
  const clock = { now: () => ({ monotonicMs: world.nowMs, wallMs: world.nowMs }) };
  const submit = async (request: ClientRequest) => {
    assert.equal(request.type, 'propose');
    const isLost = world.recordsFail && request.command.type === 'notice.delivered';
    return isLost ? refused('timedOut', '') : ledger.apply(request.command);
  };
  const status = () => ({ role: 'leader', term: 1 });
  const nodeApi = { state: () => ledger.store, alerts: () => world.alerts, status, submit };
  const elect = (): Notifier => {
    const side = {
      nodeApi: nodeApi as unknown as NodeSide['nodeApi'],
      clock,
      current: async () => accepted(null),
    };
    const ofOperators = { tellsOperators: operators !== null, nodeAlerts: () => [] };
    const node = {
      ...notificationCalls(side, ofOperators, new StandbySide(side, ofOperators)),
      raisedIds: async () => new Set<string>(),
      setAlerts: async (_: unknown, found: readonly AlertFinding[]) => {
        world.failing = found.map(({ message }) => message);
      },
      log: (...line: unknown[]) => world.log.push(JSON.stringify(line)),
    };
    return new Notifier({
      node: node as unknown as ConstructorParameters<typeof Notifier>[0]['node'],
      brokers: { clock, self: nodeName('a'), webhooks: webhookSettings({ allowedHosts, operators }) },
      applications: () => ({ all: [...ledger.store.applications.values()], ...ownershipOf([]) }),
    });
  };
  const leader = { notifier: elect() };
  /** Ticks until the condition holds, and lets `stepMs` pass before each tick. */
  const until = (condition: () => boolean, stepMs = 0) =>
    eventually(String(condition), async () => {
      world.nowMs += stepMs;
      await leader.notifier.tick(true);
      return condition();
    });
  const notices = () => [...ledger.store.notices.values()];
  const settled = () => until(() => notices().every(({ raised, cleared }) => !raised && !cleared));
  return { billing, shop, ledger, world, leader, elect, until, settled, notices };
}

test('tells only the owner of a raised and a cleared alert, signed with its own secret', async (t) => {
  const { billing, shop, world, leader, settled, notices } = await rig(t);
  world.alerts = [large];
  await settled();
  world.alerts = [];
  await settled();
  assert.deepEqual(
    [billing.heard(), shop.heard()],
    [['alert.raised backlogTooLarge', 'alert.cleared backlogTooLarge'], []],
  );
  const secret = leader.notifier.views.webhookSecret({ application: 'main/billing' });
  assert.ok(billing.calls.every((call) => isSigned(call, secret)));
  assert.notEqual(billing.calls[0]?.id, billing.calls[1]?.id);
  assert.deepEqual(billing.calls[0]?.data, {
    id: large.id,
    name: 'backlogTooLarge',
    severity: large.severity,
    cluster: 'main',
    application: 'billing',
    owner: 'team-billing',
    contact: '',
    businessLine: '',
    class: 'S2',
    topic: 'orders',
    consumerGroup: 'readers',
    message: 'Why.',
    sinceWallMs: 7,
  });
  assert.deepEqual(notices(), []);
});

test('retries with the same id after a delay, raises webhookFails, and then delivers everything in order', async (t) => {
  const { billing, world, leader, until, settled } = await rig(t);
  billing.answer.status = 503;
  world.alerts = [large];
  await until(() => world.log.length === 1);
  world.alerts = [gone];
  for (let count = 0; count < 3; count += 1) await leader.notifier.tick(true);
  assert.deepEqual([billing.calls.length, world.failing], [1, []]);
  await until(() => world.failing.length === 1 && billing.calls.length > 1, 10_000);
  assert.match(world.failing[0] ?? '', /main\/billing fails: 127\.0\.0\.1:\d+ answered with status 503/);
  assert.doesNotMatch([...world.failing, ...world.log].join(), /credential/);
  billing.answer.status = 200;
  await until(() => world.failing.length === 0, 60_000);
  await settled();
  assert.equal(new Set(billing.calls.slice(0, -2).map(({ id, body }) => id + body)).size, 1);
  assert.deepEqual(billing.heard().slice(-3), [
    'alert.raised backlogTooLarge',
    'alert.cleared backlogTooLarge',
    'alert.raised consumerGone',
  ]);
});

test('a receiver that hangs delays no other', async (t) => {
  const { billing, shop, world, until } = await rig(t);
  billing.answer.status = null;
  world.alerts = [large];
  await until(() => billing.calls.length === 1);
  world.alerts = [alertFor('shop', 'consumerGone'), large];
  await until(() => shop.calls.length === 1);
  assert.deepEqual([billing.calls.length, world.log], [1, []]);
});

test('a new leader repeats no call, and clears an alert that it never saw only after the recheck time', async (t) => {
  const { billing, world, leader, elect, until, settled } = await rig(t);
  world.alerts = [gone, large];
  await settled();
  leader.notifier = elect();
  world.alerts = [];
  await settled();
  world.alerts = [{ ...gone, sinceWallMs: 99 }];
  await settled();
  assert.equal(billing.calls.length, 2);
  await until(() => billing.calls.length > 2, 60_000);
  assert.deepEqual(billing.heard().slice(2), ['alert.cleared backlogTooLarge']);
});

test('a call whose record was lost is repeated with the same id', async (t) => {
  const { billing, world, leader, elect, until } = await rig(t);
  Object.assign(world, { alerts: [large], recordsFail: true });
  await until(() => billing.calls.length > 0);
  leader.notifier = elect();
  await until(() => billing.calls.length > 2);
  assert.equal(new Set(billing.calls.map(({ id }) => id)).size, 1);
});

test('a silenced alert is told when the silence ends', async (t) => {
  const { billing, ledger, world, settled } = await rig(t);
  ledger.accept({ type: 'silence.add', silence: silenceOf({ alert: 'backlogTooLarge' }) });
  world.alerts = [gone, large];
  await settled();
  assert.deepEqual(billing.heard(), ['alert.raised consumerGone']);
  world.nowMs = 60_000;
  await settled();
  assert.deepEqual(billing.heard().slice(1), ['alert.raised backlogTooLarge']);
});

test('a host that is not allowed is an alert at once, and its queue stays bounded', async (t) => {
  const { billing, ledger, world, leader, notices } = await rig(t, []);
  await leader.notifier.tick(true);
  assert.match(world.failing[0] ?? '', /is not called: .* is not in governance.webhooks.allowedHosts/);
  for (let count = 0; count < 100; count += 1) {
    world.alerts = [alertFor('billing', 'consumerGone', `topic-${count}`)];
    await leader.notifier.tick(true);
  }
  assert.deepEqual([notices().length, billing.calls], [NOTIFICATION_LIMITS.missedPerApplication + 2, []]);
  ledger.store.applications.clear();
  await leader.notifier.tick(true);
  assert.deepEqual([notices(), world.failing], [[], []]);
});

/** Sets up a fake chat service, and points the webhooks of both applications at the same channel. */
async function chatRig(t: TestContext, name: ChatName) {
  const made = await rig(t);
  made.world.nowMs = 1_800_000_000_000;
  const chat = await startChat(name, () => made.world.nowMs);
  t.after(chat.close);
  const { applications } = made.ledger.store;
  for (const [key, one] of applications) applications.set(key, { ...one, webhook: chat.url });
  return { ...made, chat };
}

const REFUSALS: readonly (readonly [ChatName, RegExp])[] = [
  ['slack', /404 \(no_service\)/],
  ['mattermost', /400 \(web\.incoming_webhook\.general\.app_error\)/],
  ['rocketchat', /404 \(Invalid integration id/],
  ['dingtalk', /200 \(errcode 300005: token is not exist\)/],
  ['wecom', /200 \(errcode 93000/],
  ['feishu', /200 \(code 19001/],
  ['teams', /400 \(WorkflowTriggerIsNotEnabled\)/],
  ['pagerduty', /400 \(Invalid routing key\)/],
];

for (const [name, refusal] of REFUSALS) {
  test(`${name} takes long alerts with their links, and its refusal raises webhookFails`, async (t) => {
    const { chat, world, until, settled } = await chatRig(t, name);
    const count = name === 'pagerduty' ? 1 : 30;
    world.alerts = Array.from({ length: count }, (_, at) => ({
      ...alertFor('billing', 'consumerGone', `t${at}`),
      message: '订单'.repeat(500),
    }));
    await settled();
    assert.deepEqual([chat.taken.length, chat.refusals], [1, []]);
    assert.match(chat.taken.join(), /订单订?….*https:\/\/pollux.test\/#\/consumers\/main\/t\d+\/readers/);
    if (count > 1) assert.match(chat.taken.join(), /30 new alerts.*And 2\d more/);
    chat.isRevoked = true;
    world.alerts = [];
    await until(() => world.failing.length > 0, 20_000);
    assert.match(world.failing.join(), refusal);
    assert.doesNotMatch([...world.failing, ...world.log].join(), /credential|SECa/);
    chat.isRevoked = false;
    await until(() => chat.taken.length === 2, 20_000);
    assert.match(chat.taken[1] ?? '', /30 resolved|"event_action":"resolve"/);
  });

  test(`two applications that share a channel of ${name} stay within its rate`, async (t) => {
    const { chat, ledger, world, leader } = await chatRig(t, name);
    // A webhook test sends two events to PagerDuty, so the tests there have to be further apart.
    const stepMs = name === 'pagerduty' ? 1_000 : 400;
    for (let step = 0; step < 170; step += 1, world.nowMs += stepMs)
      for (const application of ledger.store.applications.values())
        await leader.notifier.views.webhookTest({ application, by: 'ann' });
    assert.deepEqual(chat.refusals, []);
    assert.ok(chat.taken.length >= 5);
  });
}

test("users' text mentions nobody and adds no link", async (t) => {
  const message = '<!channel> @all <at user_id="all"></at>\n[pay](https://evil.test) evil.test';
  for (const name of ['slack', 'mattermost', 'teams', 'dingtalk', 'wecom', 'feishu'] as const) {
    const { chat, world, settled } = await chatRig(t, name);
    world.alerts = [{ ...gone, message }];
    await settled();
    const interpreted = JSON.stringify(
      JSON.parse(chat.taken.join(), (_key, value) =>
        ['plain_text', 'TextRun'].includes(value?.type) ? null : value,
      ),
    );
    assert.match(chat.taken.join(), /channel.*pay/);
    assert.doesNotMatch(interpreted, /<!|<at|@|evil\.test|\]\(/, name);
  }
});

test("operators hear of what is critical at once, of a warning that lasts, and of no owner's bound", async (t) => {
  const receiver = await startReceiver();
  t.after(receiver.close);
  const { world, settled } = await rig(t, ['127.0.0.1'], receiver.url);
  const ofNode = (name: string, severity: Alert['severity']): Alert => ({
    ...gone,
    id: name,
    name,
    severity,
    subject: { kind: 'node', node: nodeName('b') },
  });
  world.alerts = [large, ofNode('nodeSilent', 'warning'), ofNode('nodeStalled', 'critical')];
  await settled();
  assert.deepEqual(receiver.heard(), ['alert.raised nodeStalled']);
  world.nowMs = 60_000;
  await settled();
  assert.deepEqual(receiver.heard().slice(1), ['alert.raised nodeSilent']);
});

test('resolved alerts never push a new one out of a chat message', async (t) => {
  const { chat, world, settled, until } = await chatRig(t, 'slack');
  world.alerts = Array.from({ length: 11 }, (_, at) => ({
    ...alertFor('billing', 'consumerGone', `t${at}`),
    severity: 'critical',
  }));
  await settled();
  world.alerts = [{ ...large, message: 'The new one.' }];
  await until(() => chat.taken.length === 2, 2_000);
  assert.match(chat.taken[1] ?? '', /1 new alert, 11 resolved.*The new one.*RESOLVED.*And 2 more/);
});

test('a lost IDC is one chat message with its consequences, and a consequence that outlasts it is told', async (t) => {
  let nowMs = (): number => 0;
  const chat = await startChat('slack', () => nowMs());
  t.after(chat.close);
  const { world, settled } = await rig(t, ['127.0.0.1'], chat.url);
  nowMs = () => world.nowMs;
  const messagesAt = async (atMs: number, alerts: Alert[]): Promise<number> => {
    world.nowMs = atMs;
    world.alerts = alerts;
    await settled();
    return chat.taken.length;
  };
  const shortage = alertOf('shortage', aboutGroup(parseGroupKey('main/orders')), 'Writes wait.', 0);
  const silent = alertOf('nodeSilent', { kind: 'node', node: nodeName('b') }, 'It is silent.', 1_500);
  const lost = alertOf('idcLost', aboutIdc(siteName('idc-b')), 'IDC idc-b is lost.', 4_000);
  const all = [lost, withCause(silent, lost.id), withCause(shortage, lost.id)];
  assert.equal(await messagesAt(1_000, [shortage]), 0);
  assert.equal(await messagesAt(3_000, [silent, shortage]), 0);
  assert.equal(await messagesAt(14_000, all), 1);
  assert.match(
    chat.taken.join(),
    /1 new alert.*idc-b is lost\.\\n↳ CRITICAL: Too few slaves .*\(main\/orders\)\\n↳ WARNING: The node .*\(b\)/,
  );
  assert.equal(await messagesAt(100_000, all), 1);
  assert.equal(await messagesAt(102_000, [shortage]), 1);
  assert.equal(await messagesAt(130_000, [shortage]), 2);
  assert.match(
    chat.taken[1] ?? '',
    /1 new alert, 1 resolved.*CRITICAL: main\/orders: Clients cannot write\. Writes wait/,
  );
});

test('a node that reaches the receiver again waits before it sends a lost IDC', async (t) => {
  const closed = await startReceiver();
  closed.close();
  const { world, until, leader } = await rig(t, ['127.0.0.1'], closed.url);
  world.alerts = [alertOf('idcLost', aboutIdc(siteName('idc-b')), 'IDC idc-b is lost.', 0)];
  world.nowMs = 20_000;
  await until(() => world.log.join().includes('webhook.failed'));
  const seen: string[] = [];
  const receiver = createServer((_request, response) => {
    seen.push('call');
    response.writeHead(204).end();
  });
  receiver.on('connection', (socket) => socket.on('close', () => seen.push('closed')));
  t.after(() => receiver.close());
  await once(receiver.listen(Number(new URL(closed.url).port), '127.0.0.1'), 'listening');
  world.nowMs += 1_000;
  await until(() => seen.length > 0);
  assert.deepEqual(seen, ['closed']);
  world.nowMs += PAGE_TIMES.reconnectedMs - 1;
  await leader.notifier.tick(true);
  assert.deepEqual(seen, ['closed']);
  await until(() => seen.includes('call'), 1);
});

test("a message of long alerts stays within Rocket.Chat's 5,000 characters", async (t) => {
  const { chat, world, until } = await chatRig(t, 'rocketchat');
  world.alerts = Array.from({ length: 10 }, (_, at) => ({
    ...alertFor('billing', 'consumerGone', `t${at}`),
    message: 'orders.paid.eu '.repeat(40),
  }));
  await until(() => chat.taken.length + chat.refusals.length > 0);
  assert.deepEqual(chat.refusals, []);
});

test('a chat that refuses a text gets a summary instead, and the next alert in full', async (t) => {
  const { chat, world, until } = await chatRig(t, 'dingtalk');
  chat.filter = { pattern: /casino/, answer: [200, { errcode: 430102, errmsg: '含有不合适的文本' }] };
  world.alerts = [alertFor('billing', 'consumerGone', 'casino')];
  await until(() => world.log.length === 1);
  world.alerts = [{ ...large, message: 'The next one.' }, ...world.alerts];
  await until(() => chat.taken.length === 2, 4_000);
  assert.match(chat.taken[0] ?? '', /1 new alert \(consumerGone\)\. This chat refused the full message/);
  assert.doesNotMatch(chat.taken[0] ?? '', /https/);
  assert.match(chat.taken[1] ?? '', /1 new alert.*The next one/);
  assert.equal(chat.refusals.length, 1);
});

test('a summary that is refused too is dropped, and webhookFails says so', async (t) => {
  const { chat, world, until, settled } = await chatRig(t, 'dingtalk');
  chat.filter = { pattern: /billing/, answer: [200, { errcode: 430104, errmsg: '含有不合适的内容' }] };
  world.alerts = [gone];
  await until(() => world.failing.length === 1, 4_000);
  await settled();
  assert.match(world.failing.join(), /refused a message for its content: .*430104/);
  assert.equal(chat.refusals.length, 2);
});

test('an event that PagerDuty finds invalid is sent once, holds back no other, and is reported for a time', async (t) => {
  const { chat, world, until } = await chatRig(t, 'pagerduty');
  chat.filter = { pattern: /consumerGone/, answer: [400, { status: 'invalid event' }] };
  world.alerts = [large, gone];
  await until(() => chat.taken.length === 1, 1_000);
  assert.match(chat.taken.join(), /backlogTooLarge/);
  assert.match(world.failing.join(), /400 \(invalid event\)\. That message is not sent again/);
  assert.match(world.log.join(), /webhook\.dropped.*consumerGone/);
  await until(() => world.failing.length === 0, WEBHOOK_LIMITS.droppedMs);
  assert.equal(chat.refusals.length, 1);
});

test('a receiver of the standard format rejects one call for good with status 422', async (t) => {
  const { billing, world, settled } = await rig(t);
  billing.answer.status = 422;
  world.alerts = [large, gone];
  await settled();
  assert.deepEqual(billing.heard(), ['alert.raised consumerGone', 'alert.raised backlogTooLarge']);
});

test('a receiver may reject the end of a page that it does not know, and no other call', async (t) => {
  const receiver = await startReceiver();
  t.after(receiver.close);
  receiver.answer.status = 404;
  const notice = { ...noticed(OPERATORS, large), id: 'page', raised: null, cleared: { order: 0, wallMs: 0 } };
  const calls = [true, false].map((mayBeUnknown) => ({ event: 'cleared', notice, mayBeUnknown }) as const);
  const clock = { now: () => ({ monotonicMs: 0, wallMs: 0 }) };
  const node = { log: () => undefined } as unknown as ConstructorParameters<typeof Deliveries>[0]['node'];
  const ports = { node, brokers: { clock, webhooks: webhookSettings() } };
  const done: WebhookCall[] = [];
  const deliveries = new Deliveries(ports, async (_, made) => calls.slice(done.push(...made)));
  await deliveries.serve(new Map([[OPERATORS, { webhook: receiver.url, application: null }]]), async () => ({
    tierId: null,
    calls: new Map([[OPERATORS, calls]]),
  }));
  await eventually('the second call has failed', () => deliveries.failures.has(OPERATORS));
  assert.deepEqual(done, calls.slice(0, 1));
});

test('the workflows at one host of Teams share a rate limit, and take turns at it', async (t) => {
  const { chat, ledger, world, leader, until } = await chatRig(t, 'teams');
  const { applications } = ledger.store;
  const billing = applications.get('main/billing') ?? assert.fail();
  applications.set('main/billing', { ...billing, webhook: chat.url.replace('credential', 'revoked') });
  world.alerts = [gone];
  await until(() => world.log.length === 1);
  const shop = applications.get('main/shop') ?? assert.fail();
  const tested = await leader.notifier.views.webhookTest({ application: shop, by: 'ann' });
  assert.equal(tested.ok || tested.refusal.code, 'limitReached');

  // After 13 s the rate limit allows one more call. It has to go to `shop`, although the retry of the revoked workflow
  // is due and older.
  world.alerts = [alertFor('shop', 'consumerGone'), gone];
  world.nowMs += 13_000;
  await until(() => chat.taken.length + chat.refusals.length === 2);
  assert.match(chat.taken.join(), /main\/shop/);
});
