/** What clients and tools ask a name server. Most rows have brokers with fixed roles. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { hostAndPort } from '../../../../src/main/config-schema.ts';
import { REQUEST, type RequestCode } from '../../../../src/rocketmq/wire/codes.ts';
import { createRequest, fieldsOf, OUR_VERSION } from '../../../../src/rocketmq/wire/remoting-command.ts';
import { RawPeer } from '../../../rocketmq/wire/raw-peer.ts';
import { eventually } from '../../../support/eventually.ts';
import { Broker } from '../broker.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround, type TierNode } from '../ground.ts';
import { VERSIONS } from '../jars.ts';
import type { Findings, Row } from '../row.ts';

const COUNT = 40;
/** What client-go v2 says of itself. */
const GO_VERSION = 317;

/** The body of the answer, as it is on the wire. */
async function ask(
  { nameServer }: TierNode,
  code: RequestCode,
  topic = '',
  version = OUR_VERSION,
): Promise<string> {
  const peer = new RawPeer(connect(hostAndPort(nameServer)));
  try {
    peer.send({ ...createRequest({ code, opaque: 1, fields: fieldsOf({ topic }) }), version });
    return String((await peer.receives(1))[0]?.body);
  } finally {
    peer.socket.destroy();
  }
}

async function everyNodeSays(
  { tier }: RocketmqGround,
  text: string,
  code: RequestCode,
  topic = '',
): Promise<void> {
  for (const node of tier.nodes)
    await eventually(`${node.name} answers ${code} ${topic} with ${text}`, async () =>
      (await ask(node, code, topic)).includes(text),
    );
}

async function makeTopic(
  ground: RocketmqGround,
  topic: string,
  ...options: readonly string[]
): Promise<void> {
  const where = ['-n', ground.nameServers, '-c', CLUSTER, '-t', topic];
  const printed = await ground.agents[CLIENT_IDC].mqadmin(
    'updateTopic',
    ...where,
    '-r',
    '4',
    '-w',
    '4',
    ...options,
  );
  if (!printed.includes('success')) throw new Error(printed);
  await everyNodeSays(ground, 'brokerDatas', REQUEST.getRouteInfoByTopic, topic);
}

const masterAndSlave = (): GroundPlan => ({
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      fixedRoles: true,
      settings: { enableSlaveActingMaster: true, slaveReadEnable: true },
    },
  ],
  configuration: { rocketmq: { orderMessageEnable: true } },
  stock: {
    nameServer: { orderMessageEnable: true, supportActingMaster: true, notifyMinBrokerIdChanged: true },
  },
});

async function unquotedKeys({ tier, state }: RocketmqGround, findings: Findings): Promise<void> {
  const { ids, master } = await state('set-a');
  const entries = [...ids].map(([address, id]) => `${id === master?.id ? 0 : id}:"${address}"`);
  const unquoted = `"brokerAddrs":{${entries.sort().join(',')}}`;
  for (const node of tier.nodes) {
    const standard = await ask(node, REQUEST.getRouteInfoByTopic, CLUSTER);
    findings.expect(standard.includes('"brokerAddrs":{"0":'), `${node.name} tells a new client: ${standard}`);
    for (const code of [REQUEST.getRouteInfoByTopic, REQUEST.getBrokerClusterInfo]) {
      const body = await ask(node, code, CLUSTER, GO_VERSION);
      findings.expect(body.includes(unquoted), `${node.name} answers ${code} of an old client with ${body}`);
    }
  }
}

async function orderedTopic(ground: RocketmqGround, findings: Findings): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  const topic = 'in-one-queue';
  const about = ['-n', ground.nameServers, '-t', topic];
  await makeTopic(ground, topic);
  await agent.mqadmin('updateOrderConf', ...about, '-m', 'put', '-v', 'set-a:1');
  await everyNodeSays(ground, '"orderTopicConf":"set-a:1"', REQUEST.getRouteInfoByTopic, topic);
  await agent.send(topic, topic, { count: COUNT });
  const lengths = await eventually('the queues hold all messages', async () => {
    const status = await agent.mqadmin('topicStatus', ...about);
    const found = [...status.matchAll(/^set-a +\d+ +\d+ +(\d+)/gm)].map(([, length]) => Number(length));
    return found.reduce((sum, length) => sum + length, 0) === COUNT && found;
  });
  findings.expect(lengths[0] === COUNT, `the queues hold ${lengths.join(', ')}`);
  findings.figure('queues used', lengths.filter((length) => length > 0).length);
}

async function unitTopics(ground: RocketmqGround): Promise<void> {
  await makeTopic(ground, 'of-a-unit', '-u', 'true');
  await makeTopic(ground, 'for-units', '-s', 'true');
  await everyNodeSays(ground, '"topicList":["of-a-unit"]', REQUEST.getUnitTopicList);
  await everyNodeSays(ground, '"topicList":["for-units"]', REQUEST.getHasUnitSubTopicList);
  await everyNodeSays(ground, '"topicList":["for-units"]', REQUEST.getHasUnitSubUnunitTopicList);
}

async function updateProperties({ agents, nameServers }: RocketmqGround, findings: Findings): Promise<void> {
  const update = (value: string): Promise<string> =>
    agents[CLIENT_IDC].mqadmin(
      'updateNamesrvConfig',
      '-n',
      nameServers,
      '-k',
      'orderMessageEnable',
      '-v',
      value,
    );
  const same = await update('true');
  const other = await update('false');
  findings.expect(same.includes('config success'), same);
  findings.expect(other.includes('set rocketmq.orderMessageEnable in the configuration file'), other);
}

/** An orderly consumer locks its queues at id 0. It starts only after the master has died. */
async function actingMaster(ground: RocketmqGround, findings: Findings): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  const topic = 'read-at-the-slave';
  const [master, slave] = ground.brokers;
  if (master === undefined || slave === undefined) throw new Error('the set has a master and a slave');
  const endOfLog = async ({ address }: Broker): Promise<string | undefined> =>
    /commitLogMaxOffset *: (\d+)/.exec(
      await agent.mqadmin('brokerStatus', '-n', ground.nameServers, '-b', address),
    )?.[1];
  await makeTopic(ground, topic);
  await agent.send(topic, topic, { count: COUNT, keys: 4 });
  await eventually('the slave has the topic', () => agent.ask('hasTopic', slave.address, topic));
  await eventually(
    'the slave has all messages',
    async () => ((await endOfLog(slave)) ?? '') === (await endOfLog(master)),
  );
  const killedMs = Date.now();
  await master.kill();
  await everyNodeSays(ground, `"brokerAddrs":{"0":"${slave.address}"}`, REQUEST.getRouteInfoByTopic, topic);
  findings.figure('the slave acts after', Date.now() - killedMs, 'ms');
  await everyNodeSays(ground, '"perm":4', REQUEST.getRouteInfoByTopic, topic);
  await agent.ask('consume', topic, topic, 'orderly');
  await eventually(
    'all is consumed in order',
    () => new Set(agent.gotBy(topic).map(({ n }) => n)).size === COUNT,
  );
  findings.figure('consumed', COUNT);
  // Only the handler of request 905 writes this line.
  await eventually('the slave has got request 905', () =>
    /min broker id changed, prev \d+, new 1/.test(slave.log()),
  );
  await master.start();
  await everyNodeSays(
    ground,
    `{"0":"${master.address}","1":"${slave.address}"}`,
    REQUEST.getRouteInfoByTopic,
    topic,
  );
  await everyNodeSays(ground, '"perm":6', REQUEST.getRouteInfoByTopic, topic);
}

/** One address in front of a node, as a load balancer has it. A move ends the connections to the node before. */
async function virtualAddress(first: TierNode) {
  const scout = connect(hostAndPort(first.nameServer));
  await once(scout, 'connect');
  const host = scout.localAddress ?? '';
  scout.destroy();
  const answered = new Set<string | undefined>();
  const sockets = new Set<Socket>();
  let behind = first;
  const server = createServer((outer) => {
    const inner = connect(hostAndPort(behind.nameServer));
    for (const [from, to] of [
      [outer, inner],
      [inner, outer],
    ] as const) {
      sockets.add(from);
      from.on('error', () => undefined).on('close', () => to.destroy());
      from.pipe(to);
    }
    // Only a registration has this field; brokers ask other things too.
    outer.on('data', (piece: Buffer) => {
      if (piece.includes('haServerAddr')) inner.once('data', () => answered.add(outer.remoteAddress));
    });
  }).listen(0, host);
  await once(server, 'listening');
  const bound = server.address();
  const moveTo = (node: TierNode): void => {
    behind = node;
    answered.clear();
    for (const socket of sockets) socket.destroy();
    sockets.clear();
  };
  return {
    address: `${host}:${typeof bound === 'object' ? bound?.port : ''}`,
    /** How many brokers have registered since the last move. */
    registered: (): number => answered.size,
    moveTo,
    close: (): void => {
      server.close();
      moveTo(behind);
    },
  };
}

async function oneAddress(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { tier, sites, jars, directory } = ground;
  const leader = (await tier.leading?.()) ?? tier.nodes[0];
  if (leader === undefined) throw new Error('the tier has a node');
  const [first = leader, second = leader] = tier.nodes.filter((node) => node !== leader);
  const front = await virtualAddress(first);
  const brokers: Broker[] = [];
  const listed = async (): Promise<readonly Broker[]> => {
    const clusters = await ask(leader, REQUEST.getBrokerClusterInfo);
    return brokers.filter(({ address }) => clusters.includes(`"${address}"`));
  };
  const staysListed = async (when: string): Promise<void> => {
    let fewest = brokers.length;
    await eventually('the brokers have registered again', async () => {
      fewest = Math.min(fewest, (await listed()).length);
      await pause(100);
      return front.registered() === brokers.length;
    });
    findings.expect(
      fewest === brokers.length,
      `${brokers.length - fewest} living brokers were dropped ${when}`,
    );
  };
  try {
    for (const version of ['naming', 'older', 'middle', 'newest'] as const) {
      const place = { set: version, idc: CLIENT_IDC, version, fixedRoles: true, times: 'short' } as const;
      const host = await sites.host(CLIENT_IDC, version);
      brokers.push(
        new Broker(host, { ...place, nameServers: front.address, controllers: '' }, jars, directory),
      );
    }
    await Promise.all(brokers.map((broker) => broker.start()));
    await eventually('all brokers are listed', async () => (await listed()).length === brokers.length);
    front.moveTo(second);
    await staysListed('when the address moved');
    if (second !== leader) {
      await second.kill();
      front.moveTo(first);
      await staysListed('when their node died');
    }
    for (const broker of brokers) {
      const killedMs = Date.now();
      await broker.kill();
      // Well below the two minutes after which a silent broker expires anyway.
      await eventually(`${broker.name} is forgotten`, async () => !(await listed()).includes(broker), 60_000);
      findings.figure(`${VERSIONS[broker.place.version]} forgotten after`, Date.now() - killedMs, 'ms');
    }
  } finally {
    await Promise.all(brokers.map((broker) => broker.kill()));
    front.close();
  }
}

export const ROUTE_ROWS: readonly Row[] = [
  {
    ground: masterAndSlave,
    name: 'ordered-topic',
    what: 'a producer keeps to the one queue that `updateOrderConf` names',
    run: orderedTopic,
  },
  { ground: masterAndSlave, name: 'unit-topics', what: 'the three lists of unit topics', run: unitTopics },
  {
    ground: masterAndSlave,
    name: 'mqadmin updateNamesrvConfig',
    what: 'a value that applies is a success; another is told the key of the file',
    at: 'pollux',
    run: updateProperties,
  },
  {
    ground: masterAndSlave,
    name: 'acting-master',
    what: 'the master is killed; its slave is told, and serves an orderly consumer until the master is back',
    run: actingMaster,
  },
  {
    name: 'one-address',
    what: 'brokers behind one address stay when it moves or its node dies, and are forgotten when they die',
    ground: () => ({ sets: [] }),
    run: oneAddress,
  },
];

export const UNQUOTED_KEYS_ROW: Row = {
  name: 'unquoted-keys',
  what: 'a client of the version of client-go gets unquoted ids, a new one JSON',
  run: unquotedKeys,
};
