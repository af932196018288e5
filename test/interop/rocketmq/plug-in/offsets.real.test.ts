/** With the plug-in, a successor has the consumers' offsets without help from the nodes, even on RocketMQ 5.5.0, whose slaves copy none. */

import { must } from '../../../../src/core/primitives/assert.ts';
import { sum } from '../../../../src/core/primitives/lists.ts';
import { readOffsets } from '../../../../src/governance/brokers/rocketmq/requests.ts';
import { eventually } from '../../../support/eventually.ts';
import { longFile } from '../../../support/long.ts';
import { BROKER_PORT, type Broker, connectToBroker } from '../broker.ts';
import { CLIENT_IDC, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { pollux } from '../near/ground.ts';
import { FOR_QUICK_CLIENTS, WITHOUT_PROBES } from '../pollux-tier.ts';
import type { Findings } from '../row.ts';
import { testRows } from '../row-tests.ts';

longFile('rocketmq');

/** Every broker has a topic with the name of its set. */
const SET = 'set-a';
const GROUP = 'billing';
const MESSAGES = 50;

type Roles = { readonly master: Broker; readonly slave: Broker };

const pair = (): GroundPlan => ({
  sets: [
    {
      name: SET,
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      hasPlugIn: true,
      settings: { minInSyncReplicas: 1 },
    },
  ],
  configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES },
});

async function rolesOf(ground: RocketmqGround): Promise<Roles> {
  await ground.whole();
  const master = await ground.master(SET);
  const slave = ground.brokers.find((broker) => broker !== master);
  return { master, slave: must(slave, 'the set has two brokers') };
}

/** The nodes copy offsets too. Without a way to the slave, they cannot stand in for the plug-in. */
const hideFromNodes = ({ sites, tier }: RocketmqGround, slave: Broker) =>
  sites.cut(
    tier.nodes.map(({ name }) => name),
    slave.name,
    { port: BROKER_PORT },
  );

const hasCommitted = ({ name, address }: Broker, messages: number) =>
  eventually(`${name} has offsets of ${messages} messages`, async () => {
    const read = await connectToBroker(address, readOffsets);
    const offsets = read.ok ? read.value.offsetTable.get(`${SET}@${GROUP}`) : undefined;
    return offsets !== undefined && sum([...offsets.values()]) === messages;
  });

/** Runs a stock consumer until the group has handled the whole topic. Returns how many messages that consumer got. */
async function consume(ground: RocketmqGround, member: string, inTopic: number): Promise<number> {
  const agent = ground.agents[CLIENT_IDC];
  await agent.join(member, { group: GROUP, topic: SET, style: 'together', allocation: 'stock' });
  await eventually(`${member} gets a message`, () => agent.gotBy(member).length > 0);
  await hasCommitted(await ground.master(SET), inTopic);
  await agent.ask('close', member);
  return new Set(agent.gotBy(member).map(({ of, n }) => `${of}/${n}`)).size;
}

async function failOver(ground: RocketmqGround, { master, slave }: Roles): Promise<void> {
  await master.kill();
  await ground.sites.heal();
  await eventually('the slave is elected', async () => (await ground.master(SET)) === slave);
  await master.start();
}

const reset = (ground: RocketmqGround, timestamp: string): Promise<string> =>
  ground.agents[CLIENT_IDC].mqadmin(
    ...['resetOffsetByTime', '-n', ground.nameServers, '-g', GROUP, '-t', SET, '-s', timestamp],
  );

const rewind = (ground: RocketmqGround): Promise<string> => reset(ground, '1');

async function newGroupResumes(ground: RocketmqGround, findings: Findings): Promise<void> {
  const roles = await rolesOf(ground);
  await hideFromNodes(ground, roles.slave);
  await ground.agents[CLIENT_IDC].send('handled', SET, { count: MESSAGES });
  await consume(ground, 'first', MESSAGES);
  const committedMs = Date.now();
  await hasCommitted(roles.slave, MESSAGES);
  findings.figure("the slave has a new group's offsets after", Date.now() - committedMs, 'ms');
  await ground.agents[CLIENT_IDC].send('backlog', SET, { count: MESSAGES });
  await failOver(ground, roles);
  const got = await consume(ground, 'second', 2 * MESSAGES);
  findings.expect(got === MESSAGES, `the group got ${got} messages, and had a backlog of ${MESSAGES}`);
}

async function rewindSurvives(ground: RocketmqGround, findings: Findings): Promise<void> {
  const roles = await rolesOf(ground);
  await hideFromNodes(ground, roles.slave);
  await hasCommitted(roles.slave, 2 * MESSAGES);
  const printed = await rewind(ground);
  findings.expect(printed.includes('#queueId'), `mqadmin lists no new offsets: ${printed}`);
  await failOver(ground, roles);
  const got = await consume(ground, 'third', 2 * MESSAGES);
  findings.expect(got === 2 * MESSAGES, `after the rewind the group got ${got} messages`);
}

async function moveMaster(ground: RocketmqGround, to: Broker): Promise<void> {
  const id = must((await ground.state(SET)).ids.get(to.address), 'each broker has an id');
  await pollux(ground, 'broker-set', 'elect', SET, '--to', String(id));
  await eventually(`${to.name} is the master`, async () => (await rolesOf(ground)).master === to);
}

/** A master keeps a reset in memory until a consumer pulls. Here none does before the next master has moved the group on. */
async function rewindIsNotRepeated(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { master, slave } = await rolesOf(ground);
  await rewind(ground);
  await moveMaster(ground, slave);
  await reset(ground, 'now');
  await ground.agents[CLIENT_IDC].send('later', SET, { count: MESSAGES });
  await hasCommitted(master, 2 * MESSAGES);
  await moveMaster(ground, master);
  const got = await consume(ground, 'fourth', 3 * MESSAGES);
  findings.expect(got === MESSAGES, `back at the first master the group got ${got} messages`);
}

async function unconfirmedRewindFails(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { master, slave } = await rolesOf(ground);
  await hasCommitted(slave, 3 * MESSAGES);
  // Messages have another port, so the slave stays a member.
  await ground.sites.cut(slave.name, master.name, { port: BROKER_PORT });
  // The nodes still reach the slave, so their own rewind is complete.
  await pollux(ground, 'consumer-group', 'rewind', GROUP, '--to', 'earliest', '--topic', SET);
  await hasCommitted(slave, 0);
  const printed = await rewind(ground);
  findings.expect(printed.includes('its slaves have not confirmed the reset'), `mqadmin printed: ${printed}`);
}

testRows([
  {
    name: 'plug-in-offsets',
    what: "a new group's offsets and a rewind by mqadmin survive a failover that follows at once",
    at: 'pollux',
    ground: pair,
    run: async (ground, findings) => {
      await newGroupResumes(ground, findings);
      await rewindSurvives(ground, findings);
      await rewindIsNotRepeated(ground, findings);
      await unconfirmedRewindFails(ground, findings);
    },
  },
]);
