/** The Java library in real clients, before a scripted name server and scripted brokers: what it does when a master falls silent. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { ADMIN_REQUEST, REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import type { RemotingCommand, ResponseParts } from '../../../../src/rocketmq/wire/remoting-command.ts';
import { bytesOf, ScriptedBroker } from '../../../rocketmq/client/scripted-broker.ts';
import { eventually, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import { LOOPBACK } from '../../../support/machine.ts';
import type { Host } from '../../../support/sites.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { Agent } from '../agent.ts';
import { VERSIONS } from '../jars.ts';

const CLIENT_REQUEST = { pull: 11, queryOffset: 14, heartbeat: 34, getMembers: 38, litePull: 361 } as const;
/** The end of every queue at the old master and at the new one, and the results of the new master's look-ups. */
const OFFSETS = { oldEnd: 100, newEnd: 500, byTime: 90, stored: 70 } as const;
const QUEUE = { own: '0', withoutOffset: '1', withOldOffset: '2' } as const;
/** It sorts after the id of the real client. */
const LOST_MEMBER = 'lost@1~pollux1~idc-a';

const HERE: Host = {
  ...LOOPBACK,
  site: 'idc-b',
  name: 'client',
  spawn: ([program = '', ...words], options = {}) => spawn(program, words, options),
};

const withBody = (text: string): ResponseParts => ({ code: RESPONSE.success, body: Buffer.from(text) });
const withOffset = (offset: number): ResponseParts => ({
  code: RESPONSE.success,
  fields: new Map([['offset', String(offset)]]),
});
const isPull = ({ code }: RemotingCommand): boolean =>
  code === CLIENT_REQUEST.pull || code === CLIENT_REQUEST.litePull;

/** The server holds every pull, as a broker does while no message arrives. */
async function serve(t: TestContext, answer: (request: RemotingCommand) => ResponseParts) {
  const setup = {
    name: 'set-a',
    brokerId: 1,
    isMaster: true,
    epochs: [],
    maxOffset: 0n,
    isControllerMode: true,
  };
  const server = await ScriptedBroker.start(setup);
  t.after(() => server.kill());
  server.script = (request, socket) => {
    if (!request.isOneWay && !isPull(request)) socket.write(bytesOf(request, answer(request)));
  };
  return server;
}

/** Like a real broker, it lists a client only after a heartbeat. */
function startBroker(
  t: TestContext,
  endOffset: number,
  members = new Set([LOST_MEMBER]),
): Promise<ScriptedBroker> {
  return serve(t, ({ code, fields, body }) => {
    switch (code) {
      case CLIENT_REQUEST.heartbeat:
        members.add(JSON.parse(String(body)).clientID);
        return { code: RESPONSE.success };
      case CLIENT_REQUEST.getMembers:
        if (members.size === 1) return { code: RESPONSE.systemError };
        return withBody(JSON.stringify({ consumerIdList: [...members] }));
      case CLIENT_REQUEST.queryOffset:
        return fields.get('queueId') === QUEUE.withOldOffset
          ? withOffset(OFFSETS.stored)
          : { code: RESPONSE.queryNotFound };
      case ADMIN_REQUEST.getMaxOffset:
        return withOffset(endOffset);
      case ADMIN_REQUEST.searchOffset:
        return withOffset(OFFSETS.byTime);
      default:
        return { code: RESPONSE.success };
    }
  });
}

const routeTo = ({ address }: ScriptedBroker): string =>
  JSON.stringify({
    brokerDatas: [{ cluster: 'C', brokerName: 'set-a', brokerAddrs: { 0: address } }],
    queueDatas: [{ brokerName: 'set-a', readQueueNums: 3, writeQueueNums: 3, perm: 6 }],
    filterServerTable: {},
  });

async function startAgent(t: TestContext, version: string, nameServers: string): Promise<Agent> {
  const jars = await fetchedJars();
  const directory = mkdtempSync(join(tmpdir(), 'pollux-library-'));
  const properties = {
    'com.rocketmq.remoting.client.connect.timeout': WAIT_LIMIT_MS,
  };
  const agent = await Agent.start(HERE, {
    jars,
    version,
    nameServers,
    directory,
    zone: HERE.site,
    properties,
  });
  t.after(async () => {
    await agent.end();
    rmSync(directory, { recursive: true });
  });
  return agent;
}

async function firstPulledOffset({ requests }: ScriptedBroker, queue: string): Promise<number> {
  const find = () => requests.find((one) => isPull(one) && one.fields.get('queueId') === queue) ?? null;
  return Number((await eventually(`queue ${queue} is pulled`, find)).fields.get('queueOffset'));
}

const CLIENTS = [
  [VERSIONS.naming, 'push'],
  [VERSIONS.older, 'push'],
  [VERSIONS.newest, 'push'],
  [VERSIONS.newest, 'pull'],
] as const;

describe('a member with the library leaves a silent master, and skips nothing', {
  concurrency: 2,
  ...NEEDS_JAVA,
}, () => {
  for (const [version, style] of CLIENTS)
    test(`a ${style} consumer of ${version}`, async (t) => {
      const oldMembers = new Set([LOST_MEMBER]);
      const oldMaster = await startBroker(t, OFFSETS.oldEnd, oldMembers);
      const newMaster = await startBroker(t, OFFSETS.newEnd);
      let tier = { master: oldMaster, owners: '0,1,1' };
      const nameServer = await serve(t, ({ code, fields }) => {
        if (code === REQUEST.assignQueues) return withBody(`${tier.owners}\n`);
        return fields.get('topic') === 'orders'
          ? withBody(routeTo(tier.master))
          : { code: RESPONSE.topicNotExist };
      });
      const agent = await startAgent(t, version, nameServer.address);
      const clientId = await agent.ask(
        'start',
        'survivor',
        'billing',
        'orders',
        style,
        'rare-timers',
        'install',
      );
      // A starting client can skip its first heartbeat.
      oldMembers.add(String(clientId));
      assert.equal(await firstPulledOffset(oldMaster, QUEUE.own), OFFSETS.oldEnd);
      // The client's only periodic heartbeat has then been sent.
      const questions = () => nameServer.requests.filter(({ code }) => code === REQUEST.assignQueues).length;
      await eventually('the library has refreshed its assignment', () => questions() > 1);

      const lostMs = Date.now();
      const hanging = [...oldMaster.sockets];
      oldMaster.stall();
      tier = { master: newMaster, owners: '0,0,0' };

      await eventually('the client ends its hanging pull', () => hanging.every(({ closed }) => closed));
      assert.ok((await firstPulledOffset(newMaster, QUEUE.own)) <= OFFSETS.oldEnd);
      assert.equal(await firstPulledOffset(newMaster, QUEUE.withOldOffset), OFFSETS.stored);
      assert.ok((await firstPulledOffset(newMaster, QUEUE.withoutOffset)) <= OFFSETS.oldEnd);
      for (const { code, fields } of newMaster.requests)
        if (code === ADMIN_REQUEST.searchOffset) assert.ok(Number(fields.get('timestamp')) < lostMs);
      t.diagnostic(`all queues were pulled after ${Date.now() - lostMs} ms`);
    });
});
