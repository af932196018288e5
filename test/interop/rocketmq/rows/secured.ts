/** Brokers with ACL or enforced TLS: the nodes get in, and a killed master is replaced. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { rightsOfNodesOn } from '../../../manual/rocketmq-rights.ts';
import { issue } from '../../../support/certificates.ts';
import { eventually } from '../../../support/eventually.ts';
import type { Sites } from '../../../support/sites.ts';
import type { Tier } from '../../../support/tier.ts';
import {
  CLIENT_IDC,
  CLUSTER,
  type GroundPlan,
  type RocketmqGround,
  type SetName,
  type SetPlan,
} from '../ground.ts';
import { VERSIONS } from '../jars.ts';
import { nearGround, pollux } from '../near/ground.ts';
import { STEPS } from '../near/steps.ts';
import type { Findings, Row } from '../row.ts';
import { doctorSays } from './limits.ts';
import { tell } from './near.ts';

const COUNT = 30;
/** The first command of a JVM also prints how its logging is set up. */
const SHOWN_CHARACTERS = 1_500;
export const NODES = { accessKey: 'pollux-nodes', secretKey: 'the-secret-key-of-the-nodes' };
export const ADMIN = { accessKey: 'administrator', secretKey: 'the-secret-key-of-mqadmin' };
const UNKNOWN_ACCOUNT = "does not know the nodes' account. Add it with mqadmin createUser";
/** What producers and readers send. The row's client has no account. */
const CLIENT_CODES = '10,11,30,31,34,35,310';

function written(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

export const accountIn = (directory: string, { accessKey, secretKey } = NODES) => ({
  accessKey,
  secretKey: { file: written(join(directory, accessKey), secretKey) },
});

const pair = (name: SetName, version: SetPlan['version'], settings = {}, properties = {}): SetPlan => ({
  name,
  version,
  idcs: ['idc-a', 'idc-b'],
  settings: { totalReplicas: 2, minInSyncReplicas: 1, ...settings },
  properties,
});

const withHook = (set: SetPlan): SetPlan => ({ ...set, hasHook: true });

const statusesOf = async (tier: Tier): Promise<string> =>
  JSON.stringify(
    await Promise.all(tier.nodes.map((node) => tier.call('GET', '/v1/status', undefined, node))),
  );

const logsOf = ({ nodes }: Tier): string =>
  nodes.map(({ logFile }) => readFileSync(logFile, 'utf8')).join('');

/** The controller would also do without an answer, so a new master alone does not show that the nodes get in. */
async function awaitAccess(tier: Tier, set: SetName): Promise<void> {
  const answered = new RegExp(`^pollux_broker_answer_seconds_count\\{[^}]*${set}[^}]*\\} [1-9]`, 'm');
  for (const node of tier.nodes)
    await eventually(`${set} answers ${node.name}`, async () =>
      answered.test(String((await tier.call('GET', '/metrics', undefined, node)).body)),
    );
}

/** Every broker has a topic with the name of its set. */
async function killMaster(ground: RocketmqGround, set: SetPlan, findings: Findings): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  const { name } = set;
  const { taken, last } = await agent.send(`${name}-before`, name, { count: COUNT });
  findings.expect(taken === COUNT, `${name}: ${taken} of ${COUNT} were taken, the last with ${last}`);
  const master = await ground.master(name);
  const killedMs = Date.now();
  await master.kill();
  await eventually(`${name} has another master`, async () => (await ground.master(name)) !== master);
  findings.figure(`${VERSIONS[set.version]} has another master after`, Date.now() - killedMs, 'ms');
  await eventually(
    `${name} takes messages again`,
    async () => (await agent.send(`${name}-after`, name, { count: 1 })).taken === 1,
  );
  const held = (await agent.read(name)).get(`${name}-before`)?.size ?? 0;
  findings.expect(held === taken, `${name}: ${taken - held} with SEND_OK are gone`);
}

async function killMasters(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { pollux } = ground.tier;
  for (const { name } of ground.sets) await ground.whole(name);
  if (pollux !== null) for (const { name } of ground.sets) await awaitAccess(pollux, name);
  // The hook has a connection of its own to the nodes, which needs the broker's TLS settings and account.
  if (pollux !== null && ground.sets.every(({ hasHook }) => hasHook))
    await doctorSays(ground, /ok +rate limits +enforced by (\d) of \1/);
  const refusals = (): number =>
    pollux === null ? 0 : logsOf(pollux).split(/roleRefused|nodeAlert.raised.*brokerAccess/).length;
  const before = refusals();
  for (const set of ground.sets) await killMaster(ground, set, findings);
  findings.expect(refusals() === before, 'a broker refused a node during the failover');
  if (pollux !== null) findings.expect(!logsOf(pollux).includes(NODES.secretKey), 'a log has the secret key');
}

const WITH_FIRST_ACL = pair('set-b', 'older', { aclEnable: true });

/**
 * Two rows start one set each: `controller-unreachable` the first, and `secured-acl-1` the second.
 * The account for all other clusters is one that these brokers do not know.
 */
export const guardedGround = (directory: string): GroundPlan => ({
  sets: [pair('set-a', 'newest'), WITH_FIRST_ACL],
  startsBrokers: true,
  configuration: {
    rocketmq: {
      brokers: { account: accountIn(directory, ADMIN) },
      clusters: [{ name: CLUSTER, account: accountIn(directory) }],
    },
  },
});

async function withFirstAcl(ground: RocketmqGround, findings: Findings): Promise<void> {
  const brokers = ground.brokers.filter(({ place }) => place.set === WITH_FIRST_ACL.name);
  // These brokers sign nothing that they send to each other.
  const hosts = [...brokers, ground.agents[CLIENT_IDC]].map(({ host }) => host.address);
  const accounts = [{ ...NODES, admin: false, defaultTopicPerm: 'DENY', defaultGroupPerm: 'DENY' }];
  for (const { home } of brokers)
    written(join(home, 'conf/plain_acl.yml'), stringify({ globalWhiteRemoteAddresses: hosts, accounts }));
  await Promise.all(brokers.map((broker) => broker.start()));
  await killMasters({ ...ground, sets: [WITH_FIRST_ACL] }, findings);
}

const AUTH = 'org.apache.rocketmq.auth';
export const SECOND_ACL = {
  authenticationEnabled: true,
  authenticationProvider: `${AUTH}.authentication.provider.DefaultAuthenticationProvider`,
  authenticationMetadataProvider: `${AUTH}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authenticationWhitelist: CLIENT_CODES,
  authorizationEnabled: true,
  authorizationProvider: `${AUTH}.authorization.provider.DefaultAuthorizationProvider`,
  authorizationMetadataProvider: `${AUTH}.authorization.provider.LocalAuthorizationMetadataProvider`,
  authorizationWhitelist: CLIENT_CODES,
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
};

/** The brokers and `mqadmin` sign with one account, as ACL 2.0 is usually set up. */
const signaturesIn = (directory: string, requiredFor: readonly string[]) => ({
  requiredFor,
  accounts: [{ ...accountIn(directory, ADMIN), role: 'admin' }],
});

/** The settings of brokers, nodes and clients under ACL 2.0, where all three sign with the administrator's account. */
export const everythingSigned = (directory: string) => ({
  broker: { ...SECOND_ACL, authenticationWhitelist: '', authorizationWhitelist: '' },
  nodes: {
    rocketmq: {
      brokers: { account: accountIn(directory, ADMIN) },
      signatures: signaturesIn(directory, ['operators', 'brokers']),
    },
  },
  client: { 'rocketmq.zone': '', 'agent.account': `${ADMIN.accessKey}:${ADMIN.secretKey}` },
});

const secondAclGround = (directory: string): GroundPlan => ({
  sets: [pair('set-a', 'newest', SECOND_ACL), pair('set-b', 'middle', SECOND_ACL)].map(withHook),
  startsBrokers: true,
  configuration: {
    rocketmq: {
      brokers: { account: accountIn(directory) },
      signatures: signaturesIn(directory, ['operators', 'brokers']),
    },
  },
  // A Java client adds its zone to a request after it has signed it, and the broker then refuses the signature.
  client: { properties: { 'rocketmq.zone': '' } },
});

/** The account is made while the brokers run, with the commands of docs/guides/rocketmq-security.md. */
async function makeAccount(ground: RocketmqGround, resources: string, actions: string): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  const { pollux } = ground.tier;
  written(join(ground.directory, `${agent.host.name}-home/conf/tools.yml`), stringify(ADMIN));
  await ground.repair();
  if (pollux !== null)
    await eventually('an alert names the account', async () =>
      (await statusesOf(pollux)).includes(UNKNOWN_ACCOUNT),
    );
  for (const { address } of ground.brokers)
    for (const [command = '', ...words] of [
      ['createUser', '-u', NODES.accessKey, '-p', NODES.secretKey, '-t', 'Normal'],
      ['createAcl', '-s', `User:${NODES.accessKey}`, '-r', resources, '-a', actions, '-d', 'Allow'],
    ]) {
      const printed = await agent.mqadmin(command, '-n', ground.nameServers, '-b', address, ...words);
      if (!printed.includes('success'))
        throw new Error(`${command} at ${address}: ${printed.slice(-SHOWN_CHARACTERS)}`);
    }
  if (pollux !== null)
    await eventually('the alert ends', async () => !(await statusesOf(pollux)).includes(UNKNOWN_ACCOUNT));
}

async function withSecondAcl(ground: RocketmqGround, findings: Findings): Promise<void> {
  await makeAccount(ground, `Cluster:${CLUSTER}`, 'Update');
  await killMasters(ground, findings);
}

async function nearWithAclGround(directory: string, sites: Sites): Promise<GroundPlan> {
  const sets = (['a', 'b'] as const).map(
    (side): SetPlan => ({
      ...pair(`set-${side}`, 'newest', SECOND_ACL, { 'tls.server.mode': 'permissive' }),
      idcs: [`idc-${side}`],
    }),
  );
  const signatures = signaturesIn(directory, ['operators', 'brokers', 'clients']);
  const rocketmq = {
    brokers: { account: accountIn(directory) },
    signatures,
    listenerTls: certificatesIn(directory).node,
  };
  const plan = await nearGround(sites, { pollMs: 1_000, sets, rocketmq, account: ADMIN });
  const properties = { ...plan.client?.properties, 'tls.enable': true };
  return { ...plan, client: { ...plan.client, properties }, startsBrokers: true };
}

async function nearWithAcl(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { resources, actions } = rightsOfNodesOn('docs/guides/rocketmq-security.md');
  await makeAccount(ground, resources.replace('CLUSTER', CLUSTER), actions);
  const group = {
    name: 'signs',
    members: [
      ['idc-a', 'library'],
      ['idc-b', 'library'],
    ],
  } as const;
  const listsAndPauses = async (): Promise<void> => {
    await eventually('the sample has both members', async () =>
      /set-a +0-3 +0-3\n.* set-b +0-3 +0-3/.test(
        await pollux(ground, 'topic', 'clients', '--queues', '--cluster', CLUSTER),
      ),
    );
    for (const command of ['add', 'pause', 'resume'])
      await pollux(ground, 'consumer-group', command, group.name, '--cluster', CLUSTER);
  };
  await tell(ground, findings, {
    topic: 'signed',
    groups: [group],
    steps: [STEPS.rule, { name: 'listed, paused and resumed', act: listsAndPauses }],
  });
  await eventually('the sample shows that all is read', () => pollux(ground, 'topic', 'remove', 'signed'));
}

/** One authority, and one certificate for the nodes and one for all Java programs. */
function certificatesIn(directory: string) {
  issue(directory, 'ca');
  const filesOf = (name: string) => {
    issue(directory, name, 'ca');
    return { certificateFile: join(directory, `${name}.pem`), keyFile: join(directory, `${name}.key`) };
  };
  return { caFile: join(directory, 'ca.pem'), node: filesOf('node'), java: filesOf('java') };
}

/** The settings with which Java programs and nodes enforce TLS, and verify each other. */
export function mutualTls(directory: string) {
  const { caFile, node, java } = certificatesIn(directory);
  const properties = {
    'tls.enable': true,
    'tls.test.mode.enable': false,
    'tls.server.mode': 'enforcing',
    'tls.server.need.client.auth': 'require',
    'tls.server.authClient': true,
    'tls.client.authServer': true,
    ...Object.fromEntries(
      ['server', 'client'].flatMap((side) => [
        [`tls.${side}.certPath`, java.certificateFile],
        [`tls.${side}.keyPath`, java.keyFile],
        [`tls.${side}.trustCertPath`, caFile],
      ]),
    ),
  };
  const listenerTls = { mode: 'enforcing', caFile, ...node };
  return { properties, listenerTls, tls: { caFile, ...node, serverName: 'java' } };
}

function mutualTlsGround(directory: string): GroundPlan {
  const { properties, listenerTls, tls } = mutualTls(directory);
  return {
    sets: [withHook(pair('set-a', 'newest', {}, properties))],
    configuration: { rocketmq: { listenerTls, brokers: { tls } } },
    stock: { properties },
    client: { properties },
  };
}

function testModeGround(directory: string): GroundPlan {
  const listenerTls = certificatesIn(directory).node;
  return {
    sets: [pair('set-a', 'older', {}, { 'tls.server.mode': 'enforcing' })],
    configuration: { rocketmq: { listenerTls, brokers: { tls: { verifyCertificate: false } } } },
    client: { properties: { 'tls.enable': true } },
  };
}

export const SECURED_ROWS: readonly Row[] = [
  {
    name: 'secured-acl-1',
    what: `a master of ${VERSIONS.older} with plain_acl.yml is killed; the nodes' account has no rights`,
    ground: guardedGround,
    run: withFirstAcl,
  },
  {
    name: 'secured-acl-2',
    what: `masters of ${VERSIONS.newest} and ${VERSIONS.middle} with authentication and authorization are killed`,
    ground: secondAclGround,
    run: withSecondAcl,
  },
  {
    name: 'secured-tls-mutual',
    what: 'a master is killed; brokers, nodes and the client enforce TLS and verify each other',
    ground: mutualTlsGround,
    run: killMasters,
  },
  {
    name: 'secured-tls-test-mode',
    what: `a master of ${VERSIONS.older} is killed that enforces TLS with a certificate of its own making`,
    ground: testModeGround,
    run: killMasters,
  },
];

export const NEAR_ACL_ROW: Row = {
  name: 'near-acl',
  what: 'clients with TLS and an account write and read near; the nodes check signatures, and have the rights of the manual',
  at: 'pollux',
  ground: nearWithAclGround,
  run: nearWithAcl,
};
