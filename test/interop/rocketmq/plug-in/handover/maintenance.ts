/** Brokers are stopped and masters are moved, and applications with default settings notice nothing. */
import { must } from '../../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../../support/eventually.ts';
import { type ManualPager, startManualPager } from '../../../../support/manual-pager.ts';
import { giveMqadminItsAccount } from '../../acl-tables.ts';
import type { Broker } from '../../broker.ts';
import type { GroundPlanner, RocketmqGround, SetPlan } from '../../ground.ts';
import { pollux } from '../../near/ground.ts';
import type { Findings, Row } from '../../row.ts';
import { runRotation } from '../../rows/rotation.ts';
import { everythingSigned, mutualTls } from '../../rows/secured.ts';
import { type ApplicationPlan, Applications } from './applications.ts';

const KINDS = ['plain', 'async', 'batch', 'ordered', 'transaction', 'delayed', 'retried'];
const BOTH_RELEASES: readonly ApplicationPlan[] = [
  { version: 'naming', kinds: KINDS, styles: ['push', 'orderly'] },
  { version: 'newest', kinds: [...KINDS, 'timer'], styles: ['push', 'orderly', 'pop'] },
];

/** RocketMQ's own values, where the other tests have gentler ones. */
const DEFAULTS = {
  waitTimeMillsInSendQueue: 200,
  transactionOpBatchInterval: 3_000,
  transactionOpMsgMaxSize: 4_096,
};

/** The key of an ordered message selects among the queues of both sets. */
const pairAndSingle: GroundPlanner = () => ({
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      settings: { ...DEFAULTS, totalReplicas: 2, minInSyncReplicas: 1 },
    },
    {
      name: 'set-b',
      version: 'newest',
      idcs: ['idc-b'],
      settings: { totalReplicas: 1, minInSyncReplicas: 1 },
    },
  ],
});

async function stopMaster(ground: RocketmqGround, findings: Findings): Promise<void> {
  const applications = new Applications();
  try {
    await applications.start(ground, [
      {
        version: 'newest',
        kinds: ['plain', 'async', 'batch', 'ordered', 'transaction'],
        styles: ['orderly'],
      },
    ]);
    const stoppedMs = Date.now();
    const master = await ground.master('set-a');
    const exit = master.stop();
    await eventually('the master is replaced', async () => (await ground.master('set-a')) !== master);
    const shown = await pollux(ground, 'broker-set', 'show', 'set-a');
    // The broker exits early if its clients have just polled their routes.
    findings.expect(shown.includes(' stopping ') || !master.isRunning() || shown.includes('gone'), shown);
    await exit;
    findings.figure('the broker has exited after', Date.now() - stoppedMs, 'ms');
    await applications.judge('SIGTERM', findings);
    await applications.finish(findings);
  } finally {
    await applications.end();
  }
}

let pager: ManualPager | null = null;
let clientProperties = {};

/** Six brokers with TLS would saturate two cores. */
const securedSets: GroundPlanner = async (directory, sites) => {
  const { broker, nodes, client } = everythingSigned(directory);
  const { properties, listenerTls, tls } = mutualTls(directory);
  const settings = { ...broker, ...DEFAULTS, totalReplicas: 2, minInSyncReplicas: 1, timerWheelEnable: true };
  const set = (name: SetPlan['name'], idcs: SetPlan['idcs']): SetPlan => ({
    name,
    version: 'newest',
    idcs,
    settings,
    properties,
  });
  pager = await startManualPager([], sites.callerAddress);
  clientProperties = { ...client, ...properties, 'agent.pauseMs': 400 };
  const rocketmq = {
    ...nodes.rocketmq,
    listenerTls,
    brokers: { ...nodes.rocketmq.brokers, tls },
    clientPollMs: 30_000,
  };
  return {
    sets: [set('set-a', ['idc-a', 'idc-b']), set('set-b', ['idc-b', 'idc-a'])],
    environment: pager.tier.environment,
    configuration: { ...pager.tier.configuration, rocketmq },
    client: { properties: clientProperties },
  };
};

async function restart(ground: RocketmqGround, broker: Broker, findings: Findings): Promise<string> {
  const set = must(
    ground.sets.find(({ name }) => name === broker.place.set),
    'each broker is of a set',
  ).name;
  const step = `${(await ground.master(set)) === broker ? 'master' : 'slave'} ${broker.name}`;
  const stoppedMs = Date.now();
  await broker.stop();
  findings.figure(`${step} has exited after`, Date.now() - stoppedMs, 'ms');
  await broker.start();
  await ground.whole(set);
  return step;
}

async function restartAllAndRotate(ground: RocketmqGround, findings: Findings): Promise<void> {
  const applications = new Applications();
  const { pages, heard, close } = must(pager, 'the ground has started the pager');
  try {
    giveMqadminItsAccount(ground);
    await applications.start(ground, BOTH_RELEASES, clientProperties);
    for (const broker of ground.brokers)
      await applications.judge(await restart(ground, broker, findings), findings);
    await runRotation(ground, findings);
    await applications.judge('the drill', findings);
    await applications.finish(findings);
    await pollux(ground, 'application', 'webhook-test');
    findings.expect(heard().length > 0, 'the nodes do not call the webhook');
    findings.expect(pages().length === 0, `the operators were paged: ${pages().join('; ')}`);
  } finally {
    await applications.end();
    close();
  }
}

export const STOPPED_MASTER: Row = {
  name: 'stopped-master',
  what: 'a master gets SIGTERM; no send of a default producer fails, no transaction is delivered twice, and every key keeps its queue and its order',
  at: 'pollux',
  ground: pairAndSingle,
  run: stopMaster,
};

export const SECURED_MAINTENANCE: Row = {
  name: 'unnoticed-maintenance',
  what: 'with ACL and TLS, all brokers restart in turn and a drill follows; default clients of 4.9 and 5.5 notice nothing',
  at: 'pollux',
  alone: true,
  ground: securedSets,
  run: restartAllAndRotate,
};
