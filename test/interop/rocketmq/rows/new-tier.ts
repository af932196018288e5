/** Stock brokers, clients and `mqadmin` at a listener with the settings and the account of `pollux init --rocketmq`. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { eventually } from '../../../support/eventually.ts';
import { polluxEntry } from '../../../support/pollux-process.ts';
import { LAB_RANGE } from '../../../support/sites.ts';
import { Agent } from '../agent.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { VERSIONS } from '../jars.ts';
import type { Findings, Row } from '../row.ts';

const SET = 'set-a';
const TLS = { 'tls.enable': true };
const REFUSED = /CODE: 16 .*mqadmin reads its account from/;
const RELEASES = [VERSIONS.newest, VERSIONS.naming] as const;

/**
 * The nodes take their section `rocketmq` and their certificate from the output of `pollux init`. The hosts given to
 * that command are only placeholders.
 */
export function newTierGround(directory: string): GroundPlan {
  const out = join(directory, 'tier');
  const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
  execFileSync(process.execPath, [
    polluxEntry,
    'init',
    ...hosts,
    '--rocketmq',
    '--broker-ranges',
    LAB_RANGE,
    '--out',
    out,
  ]);
  const inFolder = (file: string): string => join(out, 'pollux-a', file);
  const text = readFileSync(inFolder('site.yaml'), 'utf8');
  const { rocketmq, tls } = parse(text.replaceAll(/(?<=[fF]ile: )[\w.-]+/g, inFolder));
  const listenerTls = { mode: tls.mode, certificateFile: tls.certificateFile, keyFile: tls.keyFile };
  const settings = {
    totalReplicas: 2,
    minInSyncReplicas: 1,
    // With this setting the broker registers a new topic with request 217. From any sender but a broker, that request
    // needs an operator's account.
    enableSingleTopicRegister: true,
    // Without its timer wheel, a broker of 5.5.0 throws a NullPointerException at deleteTopic.
    timerWheelEnable: true,
  };
  return {
    sets: [{ name: SET, version: 'newest', idcs: ['idc-a', 'idc-b'], settings, properties: TLS }],
    configuration: { rocketmq: { ...rocketmq, listenerTls } },
    client: { properties: TLS },
  };
}

/** Runs `use` with a JVM of each release, and the folder that stands for its `$ROCKETMQ_HOME/conf`. */
async function withEachRelease(
  { sites, jars, directory, nameServers }: RocketmqGround,
  use: (agent: Agent, version: string, conf: string) => Promise<void>,
): Promise<void> {
  for (const version of RELEASES) {
    const host = await sites.host(CLIENT_IDC, `mqadmin-${version[0]}`);
    const agent = await Agent.start(host, {
      jars,
      version,
      nameServers,
      directory,
      zone: '',
      properties: TLS,
    });
    await use(agent, version, join(directory, `${host.name}-home/conf`)).finally(() => agent.end());
  }
}

const routeOf = ({ agents, nameServers }: RocketmqGround, topic: string): Promise<string | null> =>
  agents[CLIENT_IDC].ask('route', nameServers, topic).then(JSON.stringify, () => null);

async function addTopic(ground: RocketmqGround, topic: string): Promise<void> {
  const where = ['-n', ground.nameServers, '-c', CLUSTER];
  await ground.agents[CLIENT_IDC].mqadmin('updateTopic', ...where, '-t', topic, '-r', '1', '-w', '1');
  for (const { name, nameServer } of ground.tier.nodes)
    await eventually(`${name} has a route of ${topic}`, () =>
      routeOf({ ...ground, nameServers: nameServer }, topic),
    );
}

async function operators(ground: RocketmqGround, findings: Findings): Promise<void> {
  const [{ controller = '' } = {}] = ground.tier.nodes;
  await addTopic(ground, 'kept');
  await withEachRelease(ground, async (agent, version, conf) => {
    const mqadmin = (line: string) => agent.mqadmin(...line.split(' '), '-n', ground.nameServers);
    const expect = async (line: string, printed: RegExp): Promise<void> => {
      const text = await mqadmin(line);
      findings.expect(printed.test(text), `${version}: ${line} printed ${text.slice(-600)}`);
    };
    const isWritable = async () => (await routeOf(ground, 'kept'))?.includes('"perm":6');
    const topic = `deleted-by-${version[0]}`;
    await addTopic(ground, topic);
    const changes = [
      `wipeWritePerm -b ${SET}`,
      'updateKvConfig -s space -k key -v value',
      `deleteTopic -c ${CLUSTER} -t ${topic}`,
    ];
    for (const line of changes) await expect(line, REFUSED);
    // RocketMQ ships this account in its tools.yml.
    writeFileSync(join(conf, 'tools.yml'), 'accessKey: rocketmq2\nsecretKey: 12345678\n');
    await expect(`wipeWritePerm -b ${SET}`, REFUSED);
    await expect('topicRoute -t kept', /"perm":\s*6/);

    copyFileSync(join(ground.directory, 'tier/tools.yml'), join(conf, 'tools.yml'));
    for (const line of changes) await expect(line, /^(?!.*CODE: 16).*(success|wipe write perm)/s);
    await eventually('the set takes no writes', async () => (await isWritable()) === false);
    await eventually('the route is gone', async () => (await routeOf(ground, topic)) === null);
    await mqadmin(`addWritePerm -b ${SET}`);
    await eventually('the set takes writes again', isWritable);
    if (version === VERSIONS.naming) return;

    const master = await ground.master(SET);
    const slave = ground.brokers.find((broker) => broker !== master) ?? master;
    findings.expect(REFUSED.test(await ground.electMaster(slave)), 'an unsigned electMaster is not refused');
    await eventually('the slave has the topic', () => agent.ask('hasTopic', slave.address, 'kept'));
    const id = (await ground.state(SET)).ids.get(slave.address);
    await expect(
      `electMaster -a ${controller} -c ${CLUSTER} -bn ${SET} -b ${id}`,
      new RegExp(`#BrokerMasterAddr\\s+${slave.address}`),
    );
    await eventually('the slave is the master', async () => (await ground.master(SET)) === slave);
    await ground.whole();
  });
  const refusals = (ground.tier.pollux?.nodes ?? [])
    .flatMap(({ logFile }) => readFileSync(logFile, 'utf8').split('\n'))
    .filter((line) => line.includes('login.refused'));
  for (const { name, host } of ground.brokers)
    findings.expect(!refusals.some((line) => line.includes(`"${host.address}"`)), `a node refused ${name}`);
}

export const NEW_TIER_ROW: Row = {
  name: 'new-tier-mqadmin',
  what: `mqadmin of ${RELEASES.join(' and ')} changes routes only with the account of pollux init; brokers need none`,
  at: 'pollux',
  ground: newTierGround,
  run: operators,
};
