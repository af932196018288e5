/**
 * A master is cut off together with a producer, and is replaced. It then reaches its former slave before any node, and finds
 * their connection closed. Without the store plug-in, it then acknowledges the send that was waiting for that slave.
 */
import assert from 'node:assert/strict';
import { brokerSetDetailSchema } from '../../../../src/contract/broker-sets.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../support/eventually.ts';
import { CLIENT_IDC, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { polluxOf } from '../near/ground.ts';
import { FOR_QUICK_CLIENTS, WITHOUT_PROBES } from '../pollux-tier.ts';
import { replicationOf } from '../replication.ts';
import type { Findings, Row } from '../row.ts';
import { copiedTopics, createTopics, EVERYWHERE } from '../topics.ts';
import { acknowledged, allSend, type Flow, SEND_INTERVAL_MS } from '../traffic.ts';
import { doctorSays } from './limits.ts';

const SET = 'set-a';
/**
 * The send timeout of broker and producer. It is so long that exactly one send is still waiting when the link returns,
 * however slow the machine is.
 */
const SEND_WAITS_MS = 3_600_000;
const SETTING_ALERTS = ['brokerCreatesTopics', 'brokerAcknowledgesEarly', 'brokerDropsSlaves'];

const patientPair = (hasPlugIn: boolean) => (): GroundPlan => ({
  sets: [
    {
      name: SET,
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      hasPlugIn,
      settings: { totalReplicas: 2, slaveTimeout: SEND_WAITS_MS },
    },
  ],
  configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES },
  client: { properties: { 'agent.sendTimeoutMs': SEND_WAITS_MS } },
});

const hasOnlyAlert = (ground: RocketmqGround, wanted: string) =>
  eventually(`${wanted} is the only alert about the settings of ${SET}`, async () => {
    const { body } = await polluxOf(ground).call('GET', `/v1/broker-sets/${SET}`);
    const names = brokerSetDetailSchema.parse(body).alerts.map(({ name }) => name);
    assert.deepEqual(
      SETTING_ALERTS.filter((name) => names.includes(name)),
      [wanted],
    );
    return true;
  });

async function startProducer(ground: RocketmqGround, name: string): Promise<Flow> {
  await ground.whole();
  await createTopics(ground);
  await copiedTopics(ground);
  const flow = { name, topic: EVERYWHERE, agent: ground.agents[CLIENT_IDC] };
  await flow.agent.ask('produce', name, flow.topic, SEND_INTERVAL_MS);
  await allSend([flow]);
  return flow;
}

async function replaceMaster(ground: RocketmqGround, { agent, name }: Flow): Promise<void> {
  const { sites, brokers, tier } = ground;
  const master = await ground.master(SET);
  const slave = must(
    brokers.find((broker) => broker !== master),
    'the set has two brokers',
  );
  // Pause the producer first, because a send that is in flight when the cut begins might still reach the slave.
  await agent.ask('rest', name);
  try {
    const link = await sites.cut(master.name, slave.name);
    await sites.cut(agent.host.name, slave.name);
    await sites.cut(
      [master.name, agent.host.name],
      tier.nodes.map((node) => node.name),
    );
    const before = await replicationOf(master);
    await agent.ask('goOn', name);
    await eventually(
      'a send waits at the master',
      async () => (await replicationOf(master)).masterCommitLogMaxOffset > before.masterCommitLogMaxOffset,
    );
    await eventually('the slave has become master', async () => (await replicationOf(slave)).master);
    await link.heal();
    await eventually(
      "the old master finds its slave's connection closed",
      async () => (await replicationOf(master)).haConnectionInfo.length === 0,
    );
  } finally {
    await ground.repair();
  }
  await ground.whole();
}

async function countLost(flow: Flow, findings: Findings): Promise<number> {
  const held = (await flow.agent.read(flow.topic)).get(flow.name) ?? new Set();
  const lost = acknowledged(flow).filter(({ n }) => !held.has(n)).length;
  findings.figure('SEND_OK', acknowledged(flow).length);
  findings.figure('of them gone', lost);
  return lost;
}

async function withoutPlugIn(ground: RocketmqGround, findings: Findings): Promise<void> {
  const flow = await startProducer(ground, 'all-ack');
  await replaceMaster(ground, flow);
  const ifFixed = 'If this release of RocketMQ has fixed the fault, exempt it in the alert and the manual';
  await flow.agent
    .ask('halt', flow.name)
    .catch((error: unknown) => findings.wrong.push(`the send still waits (${String(error)}). ${ifFixed}`));
  findings.expect((await countLost(flow, findings)) > 0, `nothing was lost. ${ifFixed}`);
  await hasOnlyAlert(ground, 'brokerDropsSlaves');
  await doctorSays(ground, /problem +broker settings +Broker set set-a runs RocketMQ 5.4.0 or newer/i);
}

async function withPlugIn(ground: RocketmqGround, findings: Findings): Promise<void> {
  const flow = await startProducer(ground, 'plug-in');
  await replaceMaster(ground, flow);
  // The producer goes on only if the old master has answered the waiting send.
  await allSend([flow]);
  await flow.agent.ask('halt', flow.name);
  findings.expect((await countLost(flow, findings)) === 0, 'a message with SEND_OK is gone');
}

export const REPLACED_MASTER_ROWS: readonly Row[] = [
  {
    name: 'replaced-master-loses',
    what: 'without the plug-in it acknowledges a message that is then lost, and a warning names the risk',
    at: 'pollux',
    ground: patientPair(false),
    run: withoutPlugIn,
  },
  {
    name: 'replaced-master-refuses',
    what: 'with the plug-in it fails the waiting send, and loses nothing',
    at: 'pollux',
    ground: patientPair(true),
    run: withPlugIn,
  },
];
