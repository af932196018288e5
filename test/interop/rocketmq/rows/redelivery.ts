/** Messages that stock consumers get again, by a retry or a rewind, and that a search finds again without the broker's index. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { flowEndpoints } from '../../../../src/contract/flows.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { sum } from '../../../../src/core/primitives/lists.ts';
import { readOffsets } from '../../../../src/governance/brokers/rocketmq/requests.ts';
import { eventually } from '../../../support/eventually.ts';
import { runPollux } from '../../../support/pollux-process.ts';
import { type Broker, connectToBroker } from '../broker.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { pollux, polluxOf } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';
import { copiedTopics, createTopics, EVERYWHERE, ORDERED, topicOf } from '../topics.ts';

const SET = 'set-a';
const MESSAGES = 300;

const setOfThree = (): GroundPlan => ({
  sets: [{ name: SET, version: 'newest', idcs: ['idc-a', 'idc-b', 'idc-a'] }],
});

async function prepare(ground: RocketmqGround): Promise<void> {
  await ground.whole();
  await createTopics(ground);
  await copiedTopics(ground);
}

const slavesOf = async (ground: RocketmqGround): Promise<Broker[]> => {
  const master = await ground.master(SET);
  return ground.brokers.filter((broker) => broker !== master);
};

async function moveMaster(ground: RocketmqGround, to: Broker): Promise<void> {
  const id = must((await ground.state(SET)).ids.get(to.address), 'each broker has an id');
  await pollux(ground, 'broker-set', 'elect', SET, '--to', String(id));
  await ground.whole();
}

async function flowOf(ground: RocketmqGround, topic: string, group: string) {
  const path = `/v1/flow?cluster=${CLUSTER}&topic=${topic}&consumerGroup=${group}`;
  return flowEndpoints.flowGet.answer.parse((await polluxOf(ground).call('GET', path)).body);
}

async function retries(ground: RocketmqGround, findings: Findings): Promise<void> {
  await prepare(ground);
  const agent = ground.agents[CLIENT_IDC];
  await agent.join('billing', {
    group: 'billing',
    topic: EVERYWHERE,
    style: 'failsOnce',
    allocation: 'stock',
  });
  await agent.ask('produce', 'shop', EVERYWHERE, 200);
  const beganMs = Date.now();
  await eventually('the retries are the cause, and their topic has a figure', async () => {
    const flow = await flowOf(ground, EVERYWHERE, 'billing');
    assert.ok(flow.isRetrying && flow.retries?.due !== null, flow.causeText);
    assert.ok((flow.retries?.failedShare ?? 0) >= 0.4, flow.causeText);
    return agent.gotBy('billing').length > 0;
  });
  findings.figure('named after', Math.round((Date.now() - beganMs) / 1_000), 's');
  const printed = await pollux(
    ground,
    'flows',
    EVERYWHERE,
    '--consumer-group',
    'billing',
    '--cluster',
    CLUSTER,
  );
  findings.progress(printed);
  assert.match(printed, /cause: +retrying failed messages.*retries: +\d+ % of attempts fail/s);
  await agent.ask('halt', 'shop');
  await agent.ask('close', 'billing');
}

async function rewinds(ground: RocketmqGround, findings: Findings): Promise<void> {
  await prepare(ground);
  const agent = ground.agents[CLIENT_IDC];
  const topic = topicOf(SET);
  const allHave = (messages: number, brokers = ground.brokers) =>
    eventually(`all brokers have offsets of ${messages} messages`, async () => {
      for (const { address } of brokers) {
        const read = await connectToBroker(address, readOffsets);
        const offsets = read.ok ? read.value.offsetTable.get(`${topic}@replay`) : undefined;
        if (offsets === undefined || sum([...offsets.values()]) !== messages) return false;
      }
      return true;
    });
  const readsAll = async (member: string): Promise<void> => {
    await agent.join(member, { group: 'replay', topic, style: 'together', allocation: 'stock' });
    await eventually(
      `${member} gets every message`,
      () => new Set(agent.gotBy(member).map(({ n }) => n)).size === MESSAGES,
    );
    await allHave(MESSAGES, [await ground.master(SET)]);
    await agent.ask('close', member);
  };
  const rewind = () =>
    agent.mqadmin('resetOffsetByTime', '-n', ground.nameServers, '-g', 'replay', '-t', topic, '-s', '1');
  await agent.send('history', topic, { count: MESSAGES });
  await readsAll('first');
  await allHave(MESSAGES);

  await rewind();
  const rewoundMs = Date.now();
  await allHave(0);
  findings.figure('slaves have the rewind after', Date.now() - rewoundMs, 'ms');
  const former = await ground.master(SET);
  await former.kill();
  await eventually('another master is elected', async () => (await ground.master(SET)) !== former);
  findings.figure('successor in', (await ground.master(SET)).host.site);
  await readsAll('after-failover');
  await former.start();
  await ground.whole();
  await allHave(MESSAGES);

  await rewind();
  await moveMaster(ground, former);
  await readsAll('after-move');
  const alerts = JSON.stringify((await polluxOf(ground).call('GET', '/v1/alerts')).body);
  findings.expect(!alerts.includes('rewindUndone'), `a rewind that survived is reported: ${alerts}`);
}

async function lostIndex(ground: RocketmqGround, findings: Findings): Promise<void> {
  await prepare(ground);
  await ground.agents[CLIENT_IDC].send('keyed', ORDERED, { count: 20, keys: 20 });
  const slave = must((await slavesOf(ground))[0], 'the set has slaves');
  // A crash has the same effect only once the log has several files, because a broker indexes the last one again.
  await slave.stop();
  rmSync(join(ground.directory, slave.name, 'index'), { recursive: true });
  await slave.start();
  await ground.whole();
  await moveMaster(ground, slave);
  // The witness reads no messages.
  const { nodes, token } = polluxOf(ground);
  const { stdout, stderr } = await runPollux(
    ['message', 'find', '7', '--topic', ORDERED, '--cluster', CLUSTER],
    {
      POLLUX_NODES: nodes[0].httpUrl,
      POLLUX_TOKEN: token,
    },
  );
  const printed = stdout + stderr;
  findings.progress(printed);
  findings.expect(printed.includes('keyed 7'), `the message is not found: ${printed}`);
  findings.expect(
    printed.includes('lacks messages that its queues have'),
    `the gap is not named: ${printed}`,
  );
}

export const REDELIVERY_ROWS: readonly Row[] = [
  {
    name: 'retries',
    what: 'a stock group that fails every message once is not shown as keeping up',
    at: 'pollux',
    ground: setOfThree,
    run: retries,
  },
  {
    name: 'mqadmin-rewind',
    what: 'a rewind by mqadmin survives a planned move and a failover',
    at: 'pollux',
    ground: setOfThree,
    run: rewinds,
  },
  {
    name: 'lost-index',
    what: "a search finds a key that the master's index has lost",
    at: 'pollux',
    ground: setOfThree,
    run: lostIndex,
  },
];
