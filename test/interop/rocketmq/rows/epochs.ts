/**
 * What RocketMQ's epoch files get wrong. After an epoch without messages, an old master and its successor write under
 * one epoch. And a master that restarts in its own epoch moves the start of that epoch.
 */

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { brokerSetHistoryAnswerSchema } from '../../../../src/contract/broker-set-history.ts';
import { brokerSetDetailSchema } from '../../../../src/contract/broker-sets.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { sendRequest } from '../../../../src/governance/brokers/rocketmq/send-request.ts';
import { eventually } from '../../../support/eventually.ts';
import { type Broker, connectToBroker } from '../broker.ts';
import { CLIENT_IDC, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { polluxOf } from '../near/ground.ts';
import { FOR_QUICK_CLIENTS, WITHOUT_PROBES } from '../pollux-tier.ts';
import { replicationOf } from '../replication.ts';
import type { Findings, Row } from '../row.ts';
import { copiedTopics, createTopics, EVERYWHERE } from '../topics.ts';

const SET = 'set-a';
/** More than the old master's tail, which has one message. */
const MESSAGES = 20;

/** The survivor has to write alone, so that its log grows beyond the old master's. */
const pair = (hasPlugIn: boolean) => (): GroundPlan => ({
  sets: [
    {
      name: SET,
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      hasPlugIn,
      settings: { totalReplicas: 2, minInSyncReplicas: 1 },
    },
  ],
  configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES },
});

const storeOf = ({ directory }: RocketmqGround, { name }: Broker): string => join(directory, name);

/** The lines of the broker's epoch file, as `EPOCH-START`. */
const epochsOf = (ground: RocketmqGround, broker: Broker): readonly string[] =>
  readFileSync(join(storeOf(ground, broker), 'epochFileCheckpoint'), 'utf8').match(/^\d+-\d+$/gm) ?? [];

const slaveOf = ({ brokers }: RocketmqGround, master: Broker): Broker =>
  must(
    brokers.find((broker) => broker !== master),
    'the set has two brokers',
  );

async function moveTo(ground: RocketmqGround, broker: Broker): Promise<void> {
  await ground.electMaster(broker);
  await eventually(`${broker.name} is the master`, async () => (await ground.master(SET)) === broker);
  await ground.whole();
  await eventually(
    "the slave has copied its master's last epoch",
    () => epochsOf(ground, slaveOf(ground, broker)).at(-1) === epochsOf(ground, broker).at(-1),
  );
}

async function sendAll(ground: RocketmqGround, name: string): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  await eventually(
    'the producer has found the master',
    async () => (await agent.send('try', EVERYWHERE, { count: 1 })).taken === 1,
  );
  const { taken, last } = await agent.send(name, EVERYWHERE, { count: MESSAGES });
  if (taken !== MESSAGES) throw new Error(`the master answers ${last}`);
}

async function expectAll(ground: RocketmqGround, findings: Findings, name: string): Promise<void> {
  const held = await eventually('the topic is read', () => ground.agents[CLIENT_IDC].read(EVERYWHERE));
  const count = held.get(name)?.size ?? 0;
  findings.expect(count === MESSAGES, `${count} of ${MESSAGES} messages with SEND_OK are left`);
}

/** Sends without a route, which might already name the successor. The answer does not matter. */
async function storeMessageAt({ address }: Broker): Promise<void> {
  const send = {
    producerGroup: 'old',
    topic: EVERYWHERE,
    queue: 0,
    bornWallMs: Date.now(),
    properties: new Map(),
  };
  await connectToBroker(address, (broker) => broker.ask(sendRequest({ ...send, body: Buffer.from('tail') })));
}

/** Moves the idle master there and back, and then gives each broker messages of its own. Returns the old master. */
async function forkLogs(ground: RocketmqGround, findings: Findings): Promise<Broker> {
  await ground.whole();
  await createTopics(ground);
  await copiedTopics(ground);
  await sendAll(ground, 'first');
  const old = await ground.master(SET);
  const successor = slaveOf(ground, old);
  await moveTo(ground, successor);
  await moveTo(ground, old);
  const nodes = ground.tier.nodes.map(({ name }) => name);
  const logEnd = async () => (await replicationOf(old)).masterCommitLogMaxOffset;
  const before = await logEnd();
  await ground.sites.cut(old.name, [successor.name, ...nodes]);
  await storeMessageAt(old);
  await eventually('the old master has a tail', async () => (await logEnd()) > before);
  await eventually('the slave has become master', async () => (await replicationOf(successor)).master);
  await sendAll(ground, 'new');
  findings.figure("the old master's epochs", epochsOf(ground, old).join(' '));
  findings.figure("its successor's", epochsOf(ground, successor).join(' '));
  await ground.repair();
  return old;
}

async function lastElection(ground: RocketmqGround) {
  const { body } = await polluxOf(ground).call('GET', '/v1/broker-set-history');
  return must(brokerSetHistoryAnswerSchema.parse(body).records[0], 'the set has had an election');
}

async function keptOut(ground: RocketmqGround, findings: Findings): Promise<void> {
  const old = await forkLogs(ground, findings);
  await eventually('the alert brokerDiverged', async () => {
    const { body } = await polluxOf(ground).call('GET', `/v1/broker-sets/${SET}`);
    if (brokerSetDetailSchema.parse(body).alerts.some(({ name }) => name === 'brokerDiverged')) return true;
    // A timeout shows the last error. The epoch files say whether RocketMQ could see the fork by itself.
    const files = ground.brokers.map((broker) => `${broker.name} has ${epochsOf(ground, broker).join(' ')}`);
    throw new Error(`${files.join(', ')}; the set is ${JSON.stringify(body)}`);
  });
  const { loss, tailBytes = '0' } = await lastElection(ground);
  findings.figure('tail', tailBytes, 'bytes');
  findings.expect(
    loss === 'unknown' && tailBytes !== '0',
    `the history says ${loss}, with a tail of ${tailBytes} bytes`,
  );
  const { haConnectionInfo } = await replicationOf(await ground.master(SET));
  findings.expect(haConnectionInfo.length === 0, 'the diverged broker replicates');
  // This is the alert's remedy.
  await old.kill();
  const store = storeOf(ground, old);
  for (const entry of readdirSync(store))
    if (entry !== 'brokerIdentity') rmSync(join(store, entry), { recursive: true });
  await old.start();
  await ground.whole();
  await copiedTopics(ground);
  await moveTo(ground, old);
  await expectAll(ground, findings, 'new');
}

async function truncated(ground: RocketmqGround, findings: Findings): Promise<void> {
  const old = await forkLogs(ground, findings);
  await ground.whole();
  findings.expect(
    (await lastElection(ground)).loss === 'none',
    'the history does not call the failover lossless',
  );
  await moveTo(ground, old);
  await expectAll(ground, findings, 'new');
}

async function restarted(ground: RocketmqGround, findings: Findings): Promise<void> {
  await ground.whole();
  await createTopics(ground);
  await sendAll(ground, 'kept');
  const master = await ground.master(SET);
  const before = epochsOf(ground, master).join(' ');
  const { nodes } = ground.tier;
  await Promise.all(nodes.map((node) => node.kill()));
  await master.kill();
  // Nodes that have never heard the master do not replace it.
  await ground.repair();
  await eventually(
    'the restart has led to an election',
    async () => (await lastElection(ground)).reason === 'masterBack',
  );
  await ground.whole();
  const after = epochsOf(ground, master).join(' ');
  findings.figure('epochs', `${before}, then ${after}`);
  findings.expect(after.startsWith(`${before} `), 'the master has rewritten its epoch');
  await expectAll(ground, findings, 'kept');
}

const stockPair = pair(false);

export const EPOCH_ROWS: readonly Row[] = [
  {
    name: 'epochs-empty-stock',
    what: 'after an epoch without messages, an old master with a tail is kept out until it starts with an empty log',
    at: 'pollux',
    ground: stockPair,
    run: keptOut,
  },
  {
    name: 'epochs-restart',
    what: 'a master that restarts before it is replaced gets a new epoch',
    at: 'pollux',
    ground: stockPair,
    run: restarted,
  },
  {
    name: 'epochs-empty-plug-in',
    what: 'after an epoch without messages, an old master with the plug-in truncates its tail and rejoins',
    at: 'pollux',
    ground: pair(true),
    run: truncated,
  },
];
