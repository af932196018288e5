/** RocketMQ stores retries and due delayed messages without waiting for slaves. The plug-in keeps a failover from losing them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../../src/core/primitives/assert.ts';
import { RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../support/eventually.ts';
import { long } from '../../../support/long.ts';
import { remotingClient } from '../../../support/remoting-client.ts';
import { type Broker, REPLICATION_PORT } from '../broker.ts';
import { CLIENT_IDC, type RocketmqGround } from '../ground.ts';
import { pollux } from '../near/ground.ts';
import { FOR_QUICK_CLIENTS, WITHOUT_PROBES } from '../pollux-tier.ts';
import type { Findings, Row } from '../row.ts';
import { testRows } from '../row-tests.ts';

/** Every broker has a topic with the name of its set. */
const SET = 'set-a';
const CONSUMER_SEND_MSG_BACK = 36;
/** RocketMQ's delay level of ten seconds. */
const DELAY_LEVEL = 3;
const DELAYED = 5;
/** Long enough for the delay, and for the slave's next copy of the master's progress, which comes every 12 s. */
const STALL_MS = 28_000;

/** Returns the first message of the log as a consumer does whose handler has failed. True if the master accepts it. */
async function takesRetry({ host, address }: Broker): Promise<boolean> {
  const client = await remotingClient({ host: host.address, port: Number(address.split(':')[1]) });
  const fields = { offset: 0, group: 'retrying', delayLevel: 1, maxReconsumeTimes: 16 };
  const { code } = await client.ask(CONSUMER_SEND_MSG_BACK, { fields }).finally(client.close);
  return code === RESPONSE.success;
}

async function stallAndFailOver(
  ground: RocketmqGround,
  findings: Findings,
  hasPlugIn: boolean,
): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  const master = must(ground.brokers[0], 'the set has two brokers');
  const slave = must(ground.brokers[1], 'the set has two brokers');
  // The policy keeps the stalled slave in the sync state set.
  await pollux(ground, 'broker-set', 'set', SET, '--on-shortage', 'block');
  await agent.send('first', SET, { count: 1 });
  findings.expect(await takesRetry(master), 'a healthy set refuses a retry');
  await agent.ask('delayed', 'early', SET, DELAYED, DELAY_LEVEL);
  await ground.sites.cut(master.name, slave.name, { port: REPLICATION_PORT });
  const isTaken = await takesRetry(master);
  findings.expect(isTaken !== hasPlugIn, `a retry that no slave has was ${isTaken ? 'accepted' : 'refused'}`);
  await sleep(STALL_MS);

  await master.kill();
  await eventually('the slave is elected', async () => (await ground.master(SET)) === slave);
  await pollux(ground, 'broker-set', 'set', SET, '--on-shortage', 'degrade');
  await eventually('it takes writes', async () => (await agent.send('next', SET, { count: 1 })).taken === 1);
  // Messages of one delay level are delivered in order, so no earlier one can follow this one.
  await agent.ask('delayed', 'late', SET, 1, DELAY_LEVEL);
  await eventually('the last delayed message is delivered', async () => (await agent.read(SET)).has('late'));
  const delivered = (await agent.read(SET)).get('early')?.size ?? 0;
  findings.figure(`of ${DELAYED} delayed messages, the new master has delivered`, delivered);
  findings.expect(delivered === (hasPlugIn ? DELAYED : 0), `${delivered} delayed messages were delivered`);
}

const rowOf = (hasPlugIn: boolean): Row => ({
  name: hasPlugIn ? 'stalled-replication' : 'stalled-replication-stock',
  what: hasPlugIn ? 'no retry and no delayed message is lost' : 'without the plug-in, both are lost',
  at: 'pollux',
  ground: () => ({
    sets: [
      {
        name: SET,
        version: 'newest',
        idcs: ['idc-a', 'idc-b'],
        hasPlugIn,
        settings: { minInSyncReplicas: 1 },
      },
    ],
    configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES },
  }),
  run: (ground, findings) => stallAndFailOver(ground, findings, hasPlugIn),
});

testRows([rowOf(true), rowOf(false)], () => long('rocketmq'));
