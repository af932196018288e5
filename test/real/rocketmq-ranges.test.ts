/**
 * Strangers at the RocketMQ listener of real nodes: which addresses they can make a node connect to, and which requests
 * of operators they can send. Every registered address is a loopback port at which this test listens.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { after, before, describe, it, type TestContext } from 'node:test';
import { statusAnswerSchema } from '../../src/contract/status.ts';
import { UNANSWERED_LIMITS } from '../../src/rocketmq/client/dial-backoff.ts';
import { REQUEST, RESPONSE } from '../../src/rocketmq/wire/codes.ts';
import { acceptedByController, BrokerCaller } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { logLinesOf, metricOf, metricsOf } from '../support/node-output.ts';
import { runPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { type RemotingClient, remotingClient } from '../support/remoting-client.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

const OPERATOR = '127.0.0.2';
const BROKER = '127.0.0.3';

let tier: Tier;
before(async () => {
  tier = await startTier();
});
after(() => tier.close());

/** Greets in another protocol, and counts who came. It lasts as long as the nodes that may dial it. */
async function otherService(host: string): Promise<{ readonly port: number; connections: number }> {
  const service = { port: await freePort(), connections: 0 };
  const server = createServer((socket) => {
    service.connections += 1;
    socket
      .on('error', () => undefined)
      .resume()
      .end('SSH-2.0-mock\r\n');
  });
  await once(server.listen(service.port, host).unref(), 'listening');
  return service;
}

async function clientOf(t: TestContext, from = '127.0.0.1'): Promise<RemotingClient> {
  const client = await remotingClient({ port: tier.nodes[0].rocketmqPort, from });
  t.after(() => client.close());
  return client;
}

/** The first broker of a set becomes its master at once, and the nodes then connect to it. */
async function registerMaster(client: RemotingClient, name: string, address: string): Promise<BrokerCaller> {
  const caller = new BrokerCaller(client, { cluster: 'C', name, address });
  const brokerId = await eventually('it has an id', () => caller.applyForId());
  await eventually('it is master', async () => (await caller.elect(brokerId)).fields.has('masterEpoch'));
  return caller;
}

const accessOf = async (): Promise<unknown> =>
  statusAnswerSchema.parse((await tier.call('GET', '/v1/status')).body).rocketmqAccess;

describe('without ranges', () => {
  it('the start, the status and the command line say that the settings are missing', async () => {
    assert.deepEqual(await accessOf(), { operatorRequests: 'open', brokerAddresses: 'open' });
    const [node] = tier.nodes;
    const warnings =
      /"warn".*(hosts of brokers in rocketmq.brokerRanges|set rocketmq.signatures with requiredFor: \[operators\])/;
    await eventually('both are logged', () => logLinesOf(node, warnings).length === 2);
    const { stdout } = await runPollux(['status', '--node', node.httpUrl]);
    assert.match(stdout, /mqadmin: +open to every address; rocketmq.signatures or operatorRanges/);
    assert.match(stdout, /SECURITY GAPS.*Any RocketMQ client may delete routes/s);
  });

  it('nodes slow down where no broker answers', async (t) => {
    const service = await otherService('127.0.0.1');
    const startedMs = performance.now();
    const client = await clientOf(t);
    const master = await registerMaster(
      client,
      'flooded',
      `127.0.0.1:${(await otherService('127.0.0.1')).port}`,
    );
    const slave = new BrokerCaller(client, { ...master.place, address: `127.0.0.1:${service.port}` });
    const brokerId = await slave.applyForId();
    await eventually('it is in sync', async () => {
      master.heartbeat(1);
      slave.heartbeat(brokerId);
      const wanted = { syncStateSet: [1, brokerId], syncStateSetEpoch: 1 };
      return (await master.alterSyncStateSet({ masterBrokerId: 1, masterEpoch: 1 }, wanted)).code === 0;
    });
    // For each such request all nodes probe the broker.
    const fields = { brokerName: 'flooded', brokerId, designateElect: true };
    for (let nth = 0; nth < 200; nth += 1) await client.ask(REQUEST.controllerElectMaster, { fields });
    const tookMs = performance.now() - startedMs;
    const most = Object.values(UNANSWERED_LIMITS).reduce(
      (sum, { burst, refillMs }) => sum + tier.nodes.length * (burst + tookMs / refillMs.first),
      0,
    );
    t.diagnostic(`200 requests caused ${service.connections} connections`);
    assert.ok(service.connections > 0 && service.connections <= most, `${service.connections} connections`);
  });

  it('metrics do not tell what listens at a registered address', async (t) => {
    const service = await otherService('127.0.0.1');
    await registerMaster(await clientOf(t), 'scanned', `127.0.0.1:${service.port}`);
    const failures = await eventually('a failure is counted', async () => {
      const lines = (await metricsOf(await tier.leader())).filter((line) =>
        /failures_total.*scanned"/.test(line),
      );
      return lines.length > 0 && lines;
    });
    for (const line of failures) assert.match(line, /outcome="silent"/);
  });
});

describe('with ranges', () => {
  before(async () => {
    const setting = `rocketmq: { operatorRanges: [${OPERATOR}], brokerRanges: [${BROKER}/32] }\n`;
    for (const node of tier.nodes) {
      await node.kill();
      appendFileSync(node.configFile, setting);
    }
    await Promise.all(tier.nodes.map((node) => node.start()));
    await eventually('it is ready', async () => (await tier.call('GET', '/readyz')).status === 200);
  });

  it('no node connects outside brokerRanges, however the address is written', async (t) => {
    const outside = await otherService('127.0.0.1');
    const inside = await otherService(BROKER);
    const client = await clientOf(t, BROKER);
    for (const [nth, host] of ['127.0.0.1', 'localhost', '::ffff:127.0.0.1', '127.1'].entries()) {
      const address = `${host}:${outside.port}`;
      await registerMaster(client, `outside-${nth}`, address);
      const warning = new RegExp(`"${address}".*outside rocketmq.brokerRanges`);
      await eventually('it is logged', () => tier.nodes.some((node) => logLinesOf(node, warning).length > 0));
    }
    // This is no IP address to Node, so it is resolved like a name.
    await registerMaster(client, 'inside', `127.3:${inside.port}`);
    await eventually('an address in the ranges is dialled', () => inside.connections > 0);
    assert.equal(outside.connections, 0);
  });

  it("operators' requests are refused outside operatorRanges, and brokers and clients go on", async (t) => {
    assert.deepEqual(await accessOf(), { operatorRequests: 'limited', brokerAddresses: 'limited' });
    const stranger = await clientOf(t);
    const operator = await clientOf(t, OPERATOR);
    const address = `${BROKER}:${(await otherService(BROKER)).port}`;
    const broker = new BrokerCaller(await clientOf(t, BROKER), { cluster: 'C', name: 'kept', address });
    await acceptedByController(() => broker.register({ topics: ['orders', 'bills'] }));
    const fields = { topic: 'orders', brokerName: 'kept', namespace: 'n', key: 'k', designateElect: true };
    const codes = [
      REQUEST.putKvConfig,
      REQUEST.deleteKvConfig,
      REQUEST.wipeWritePermOfBroker,
      REQUEST.addWritePermOfBroker,
      REQUEST.registerTopicInNamesrv,
      REQUEST.deleteTopicInNamesrv,
      REQUEST.controllerElectMaster,
      REQUEST.cleanBrokerData,
    ];
    for (const code of codes) {
      const answer = await stranger.ask(code, { fields });
      assert.equal(answer.code, RESPONSE.noPermission, `${code}`);
      assert.match(
        answer.remark ?? '',
        /^127.0.0.1 may not .* outside rocketmq.operatorRanges of node pollux-a/,
      );
    }
    const route = async (): Promise<number> =>
      (await stranger.ask(REQUEST.getRouteInfoByTopic, { fields })).code;
    assert.equal(await route(), RESPONSE.success);
    await broker.elect(1);
    await (await clientOf(t, BROKER)).ask(REQUEST.registerTopicInNamesrv, { fields });
    for (const code of codes) await operator.ask(code, { fields });
    await eventually('the topic is gone', async () => (await route()) === RESPONSE.topicNotExist);
    assert.equal(
      await metricOf(tier.nodes[0], 'pollux_refused_logins_total{listener="rocketmq"}'),
      codes.length,
    );
  });
});
