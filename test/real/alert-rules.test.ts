/**
 * The shipped Prometheus rules, run by the real `promtool` on the series that real nodes give while groups and broker sets
 * take no writes. Also: the alerts of these nodes pass a change of leader.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { alertListAnswerSchema } from '../../src/contract/alerts.ts';
import { RESPONSE } from '../../src/rocketmq/wire/codes.ts';
import { ScriptedBroker } from '../rocketmq/client/scripted-broker.ts';
import { acceptedByController, BrokerCaller, CONTROLLER_ELECTION } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround } from '../support/ground.ts';
import { type InputSeries, passesPromtool } from '../support/promtool.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { type Condition, repeatOn } from '../support/repeat-on.ts';
import type { TierNode } from '../support/tier.ts';

const HEARTBEAT_MS = 200;
/** Longer than every critical rule waits. */
const HELD_MINUTES = 3;

let ground: Ground;
/** The node that is never restarted: the scripted brokers do not connect again. */
let follower: TierNode;
const closers: (() => unknown)[] = [];

before(async () => {
  const layout = ['stopped', 'short', 'full', 'well'].map((group) => ({
    group,
    sites: ['idc-a', 'idc-b'] as const,
  }));
  ground = await prepareGround({ layout, policy: 'cross-idc', onShortage: 'block' });
});

after(async () => {
  await Promise.all(closers.map((close) => close()));
  await ground.close();
});

const server = (id: string): RedisServer =>
  ground.groups.flatMap(({ servers }) => servers).find((one) => one.id === id)?.redis ?? assert.fail(id);

/** The series of one node with the labels that Prometheus adds, each held at its value. */
async function scrape(node: TierNode): Promise<InputSeries[]> {
  const page = node.isRunning() ? await (await fetch(`${node.httpUrl}/metrics`)).text() : '';
  const lines = `${page}\nup ${Number(node.isRunning())}`.matchAll(/^(pollux_\w+|up)(?:\{(.*)\})? (\S+)$/gm);
  return [...lines].map(([, name, labels, value]) => ({
    series: `${name}{job="pollux",instance="${node.name}",${labels ?? ''}}`,
    values: `${value}x${HELD_MINUTES}`,
  }));
}

/** Waits until exactly these critical rules would fire, if the nodes' present series lasted. */
const criticalRulesAre = (...expected: readonly string[]): Promise<true> =>
  eventually('the critical rules fire', async () => {
    const check = {
      expr: 'count by (alertname, group, broker_set, name) (ALERTS{alertstate="firing", severity="critical"})',
      eval_time: `${HELD_MINUTES}m`,
      exp_samples: expected.map((labels) => ({ labels: `{${labels}}`, value: 1 })),
    };
    const series = (await Promise.all(ground.tier.nodes.map(scrape))).flat();
    return passesPromtool('alerts.yml', { input_series: series, promql_expr_test: [check] });
  });

/** A broker that answers probes, and sends heartbeats to every node once `beat` is called. */
async function startBroker(name: string, brokerId: number, zone: string, isControllerMode: boolean) {
  const state = { brokerId, name, isMaster: brokerId === 0, isControllerMode, epochs: [], maxOffset: 1_000n };
  const broker = await ScriptedBroker.start(state);
  const clients = await Promise.all(
    ground.tier.nodes.map((node) => remotingClient({ port: node.rocketmqPort })),
  );
  const callers = clients.map(
    (client) => new BrokerCaller(client, { cluster: 'C', name, address: broker.address, zone }),
  );
  let ticker: NodeJS.Timeout | undefined;
  const kill = async (): Promise<void> => {
    clearInterval(ticker);
    for (const client of clients) client.close();
    await broker.kill();
  };
  closers.push(kill);
  const beat = (): void => {
    ticker = setInterval(() => {
      for (const caller of callers) caller.heartbeat(brokerId, { epoch: broker.model.epoch });
    }, HEARTBEAT_MS);
  };
  return { callers, caller: callers[0] ?? assert.fail(), beat, kill };
}

/** A set with fixed roles, whose master dies. */
async function loseFixedMaster(name: string): Promise<void> {
  const brokers = [await startBroker(name, 0, 'idc-a', false), await startBroker(name, 1, 'idc-b', false)];
  for (const [brokerId, { callers }] of brokers.entries())
    for (const caller of callers) await acceptedByController(() => caller.register({ brokerId }));
  await brokers[0]?.kill();
}

const BEFORE_FIRST_HEARTBEATS: Condition = {
  because: 'the leader had no heartbeat of a new broker yet',
  pattern: new RegExp(`"code":(${RESPONSE.controllerInvalidMaster}|${RESPONSE.controllerBrokerNotAlive})\\b`),
};

/** A set whose master keeps asking to drop its only remote slave, which the policy refuses. */
async function blockBrokerSet(name: string): Promise<void> {
  const master = await startBroker(name, 1, 'idc-a', true);
  const slave = await startBroker(name, 2, 'idc-b', true);
  for (const [at, { caller, beat }] of [master, slave].entries()) {
    await repeatOn([CONTROLLER_ELECTION], () => caller.applyForId());
    await acceptedByController(() => caller.registerToController(at + 1));
    beat();
    await caller.elect(at + 1);
  }
  const alter = (syncStateSet: readonly number[], syncStateSetEpoch: number) =>
    master.caller.alterSyncStateSet(
      { masterBrokerId: 1, masterEpoch: 1 },
      { syncStateSet, syncStateSetEpoch },
    );
  const addSlave = async () => {
    // A master that asks again counts as restarted, and gets a new epoch.
    if (!(await master.caller.replicaInfo()).fields.has('masterAddress')) await master.caller.elect(1);
    return alter([1, 2], 1);
  };
  await acceptedByController(addSlave, BEFORE_FIRST_HEARTBEATS);
  await operate(ground, `broker-set set ${name} --policy cross-idc --on-shortage block`);
  await slave.kill();
  const asking = setInterval(() => alter([1], 2).catch(() => undefined), 1_000);
  closers.push(() => clearInterval(asking));
}

async function fillMaster(group: string): Promise<void> {
  await operate(ground, `group align ${group} --set maxmemory=8mb`);
  const client = server(`${group}-1`).client();
  const value = 'x'.repeat(1 << 20);
  const writing = setInterval(() => client.rpush('filling', value).catch(() => undefined), HEARTBEAT_MS);
  closers.push(() => clearInterval(writing));
}

const WITHOUT_WRITES = [
  'alertname="PolluxGroupWithoutMaster", group="default/stopped"',
  'alertname="PolluxWritesBlocked", group="default/short"',
  'alertname="PolluxWritesBlocked", group="default/full"',
  'alertname="PolluxBrokerSetWithoutMaster", broker_set="C/fixed"',
  'alertname="PolluxBrokerSetWritesBlocked", broker_set="C/blocked"',
  'alertname="PolluxCriticalAlert", group="default/stopped", name="automaticStopped"',
  'alertname="PolluxCriticalAlert", group="default/short", name="shortage"',
  'alertname="PolluxCriticalAlert", group="default/full", name="masterFull"',
  'alertname="PolluxCriticalAlert", broker_set="C/blocked", name="shortage"',
  'alertname="PolluxCriticalAlert", broker_set="C/fixed", name="takesNoWrites"',
];

test('no critical rule fires for a tier that is well', () => criticalRulesAre().then(() => undefined));

test("an owner's alert has its own cause, although the leader was last scraped before it was raised", () => {
  const flow = 'job="pollux",application="main/shop",topic="orders",consumer_group="billing"';
  const input = [
    `pollux_flow_cause{${flow},instance="leader",cause="slow"}`,
    `pollux_alert{${flow},instance="follower",name="backlogTooLarge",silenced="false"}`,
    `pollux_alert_cause{${flow},instance="follower",name="backlogTooLarge",cause="stuck"}`,
  ];
  const labels = { job: 'pollux', application: 'main/shop', topic: 'orders', consumer_group: 'billing' };
  const annotations = {
    summary: 'main/shop has the alert backlogTooLarge, topic orders, consumer group billing.',
    description: '`pollux alerts` shows this alert with its figures and the next step.',
    cause: 'stuck',
  };
  const expected = { exp_labels: { ...labels, name: 'backlogTooLarge' }, exp_annotations: annotations };
  passesPromtool('alerts.yml', {
    input_series: input.map((series) => ({ series, values: '1x1' })),
    alert_rule_test: [{ eval_time: '1m', alertname: 'PolluxOwnerAlert', exp_alerts: [expected] }],
  });
});

test('no critical alert of an owner equals a warning in the labels that stock inhibit rules compare', () => {
  const input = ['critical', 'warning'].map(
    (severity) =>
      `pollux_alert{job="pollux",namespace="pollux",application="main/shop",severity="${severity}",silenced="false"}`,
  );
  const checks = ['namespace', 'cluster, service', 'dev, instance'].map((equal) => ({
    expr: `count(count by (${equal}) (ALERTS{alertname="PolluxOwnerAlert"}))`,
    eval_time: '1m',
    exp_samples: [{ labels: '{}', value: 2 }],
  }));
  passesPromtool('alerts.yml', {
    input_series: input.map((series) => ({ series, values: '1x1' })),
    promql_expr_test: checks,
  });
});

test('a page says what clients cannot do, then why, and then what to do', () => {
  const labels = { job: 'pollux', severity: 'critical', lost_idc: 'idc-a' };
  const lost = 'job="pollux",severity="critical",lost_idc="idc-a"';
  const input = [
    `pollux_alert_lost_idc{${lost},name="idcLost"}`,
    `pollux_alert_lost_idc{${lost},name="shortage",group="main/orders"}`,
    'pollux_alert_info{job="pollux",name="shortage",impact="No writes",meaning="No slaves",remedy="Start them."}',
  ];
  const expected = {
    PolluxCriticalAlert: {
      exp_labels: { ...labels, name: 'shortage', group: 'main/orders' },
      exp_annotations: {
        summary: 'main/orders: No writes. No slaves.',
        description:
          'Start them. `pollux alerts` shows the details of this alert, and the command that helps.',
      },
    },
    PolluxIdcLost: {
      exp_labels: labels,
      exp_annotations: {
        summary:
          'Clients cannot write to 1 of the groups. IDC idc-a is lost: none of its nodes and servers answers.',
        description: 'shortage: 1. `pollux alerts` says what each stopped group needs.',
      },
    },
  };
  passesPromtool('alerts.yml', {
    input_series: input.map((series) => ({ series, values: '1x1' })),
    alert_rule_test: Object.entries(expected).map(([alertname, alert]) => ({
      eval_time: '1m',
      alertname,
      exp_alerts: [alert],
    })),
  });
});

test('of the critical rules, only those about another failure lack the label by which a lost IDC inhibits them', () => {
  const critical = 'job="pollux",severity="critical"';
  const input = [
    `pollux_alert{${critical},name="idcLost",subject="idc"}`,
    `pollux_alert{${critical},name="shortage",subject="group",group="default/short"}`,
    `pollux_alert_lost_idc{${critical},name="idcLost",subject="idc",lost_idc="idc-a"}`,
    `pollux_alert_lost_idc{${critical},name="shortage",subject="group",group="default/short",lost_idc="idc-a"}`,
    'pollux_group_blocked{job="pollux",group="default/short"}',
    'pollux_group_blocked{job="pollux",group="default/full"}',
  ];
  const firing = [
    '{alertname="PolluxIdcLost", lost_idc="idc-a"}',
    '{alertname="PolluxCriticalAlert", lost_idc="idc-a", group="default/short"}',
    '{alertname="PolluxWritesBlocked", group="default/full"}',
  ];
  const check = {
    expr: 'count by (alertname, lost_idc, group) (ALERTS{alertstate="firing"})',
    eval_time: `${HELD_MINUTES}m`,
    exp_samples: firing.map((labels) => ({ labels, value: 1 })),
  };
  passesPromtool('alerts.yml', {
    input_series: input.map((series) => ({ series, values: `1x${HELD_MINUTES}` })),
    promql_expr_test: [check],
  });
});

test('a cut line fires one critical rule, and a group with another failure fires its own', () => {
  const critical = 'job="pollux",severity="critical"';
  const input = [
    `pollux_alert{${critical},name="idcsPartitioned",subject="idc"}`,
    `pollux_alert{${critical},name="shortage",subject="group",group="default/short"}`,
    'pollux_alert_cut_line{job="pollux",name="shortage",group="default/short"}',
    'pollux_alert_cut_line{job="pollux",name="shortage",broker_set="C/blocked"}',
    'pollux_broker_set_blocked{job="pollux",broker_set="C/blocked"}',
    'pollux_group_blocked{job="pollux",group="default/short"}',
    'pollux_group_blocked{job="pollux",group="default/full"}',
  ];
  const firing = [
    '{alertname="PolluxCriticalAlert", name="idcsPartitioned"}',
    '{alertname="PolluxWritesBlocked", group="default/full"}',
  ];
  const check = {
    expr: 'count by (alertname, name, group) (ALERTS{alertstate="firing"})',
    eval_time: `${HELD_MINUTES}m`,
    exp_samples: firing.map((labels) => ({ labels, value: 1 })),
  };
  passesPromtool('alerts.yml', {
    input_series: input.map((series) => ({ series, values: `1x${HELD_MINUTES}` })),
    promql_expr_test: [check],
  });
});

test('each group and broker set that takes no writes fires a critical rule with its name', async () => {
  await operate(ground, 'automation pause --group stopped --reason test');
  await Promise.all([fillMaster('full'), loseFixedMaster('fixed'), blockBrokerSet('blocked')]);
  await Promise.all([server('stopped-1').kill(), server('short-2').kill()]);
  await criticalRulesAre(...WITHOUT_WRITES);
  assert.match(
    await operate(ground, 'alerts --severity critical'),
    /^! default\/short shortage since .* \(critical\)$/m,
  );
});

test('a change of leader neither clears these alerts nor raises them anew', async () => {
  const leader = await ground.tier.leader();
  follower = ground.tier.nodes.find((node) => node !== leader) ?? assert.fail();
  const critical = async (): Promise<string[]> =>
    alertListAnswerSchema
      .parse((await ground.tier.call('GET', '/v1/alerts', undefined, follower)).body)
      .alerts.filter(({ severity, node }) => severity === 'critical' && node === undefined)
      .map(({ id, sinceWallMs }) => `${id} since ${sinceWallMs}`)
      .sort();
  const stream = await fetch(`${follower.httpUrl}/v1/alerts/events`);
  const before = await eventually("the follower has the leader's alerts", async () => {
    const alerts = await critical();
    assert.equal(alerts.length, 5, alerts.join());
    return alerts;
  });
  await leader.kill();
  await ground.tier.leader();
  await leader.start();
  let events = '';
  const isOver = new RegExp(`event: alertCleared\ndata: .*"id":"nodeSilent/node/${leader.name}"`);
  for await (const chunk of stream.body ?? assert.fail()) {
    events += Buffer.from(chunk).toString();
    if (isOver.test(events)) break;
  }
  assert.match(events, /event: alertRaised\ndata: .*"id":"nodeSilent\/node\//);
  assert.doesNotMatch(events, /"name":"(automaticStopped|shortage|masterFull)"/);
  assert.deepEqual(await critical(), before);
});

test('a tier whose voters are all at one site fires a critical rule', () => {
  const series = 'pollux_alert{job="pollux",name="oneSiteOnly",severity="critical",subject="node",node="a"}';
  const check = {
    expr: 'count by (alertname) (ALERTS{alertstate="firing", severity="critical"})',
    eval_time: `${HELD_MINUTES}m`,
    exp_samples: [{ labels: '{alertname="PolluxOneSiteOnly"}', value: 1 }],
  };
  passesPromtool('alerts.yml', {
    input_series: [{ series, values: `1x${HELD_MINUTES}` }],
    promql_expr_test: [check],
  });
});

test('without a majority, a group that loses its slave still fires a critical rule with its name', async () => {
  await Promise.all(ground.tier.nodes.filter((node) => node !== follower).map((node) => node.kill()));
  await server('well-2').kill();
  await criticalRulesAre(
    'alertname="PolluxNoMajority"',
    'alertname="PolluxWritesBlocked", group="default/well"',
    'alertname="PolluxWritesBlocked", group="default/short"',
    'alertname="PolluxGroupWithoutMaster", group="default/stopped"',
    'alertname="PolluxBrokerSetWithoutMaster", broker_set="C/fixed"',
  );
});
