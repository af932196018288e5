/**
 * The commands of docs/guides/rocketmq-security.md as printed, on each release of RocketMQ that pollux fails over; and a slave
 * without the plug-in that lacks ACL users, judged at the pager.
 */
import assert from 'node:assert/strict';
import { must } from '../../../src/core/primitives/assert.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { codeBlocksOf, readText } from '../../manual/markdown.ts';
import { eventually } from '../../support/eventually.ts';
import { long } from '../../support/long.ts';
import { startReceiver } from '../../support/webhook-receiver.ts';
import { connectAs, giveMqadminItsAccount, mqadmin, usersAt } from './acl-tables.ts';
import type { Broker } from './broker.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround } from './ground.ts';
import { RELEASE_ON_TRIAL, resolveBroker, VERSIONS } from './jars.ts';
import { pollux } from './near/ground.ts';
import type { Findings, Row } from './row.ts';
import { testRows } from './row-tests.ts';
import { accountIn, NODES, SECOND_ACL } from './rows/secured.ts';

const PAGE = readText('docs/guides/rocketmq-security.md');
const SET = 'set-a';
const RELEASES = {
  firstAcl: ['5.1.4', '5.2.0'],
  secondAcl: ['5.3.0', '5.3.1', '5.4.0', '5.5.0', '5.5.1'],
} as const;
const SHOP = { name: 'shop', secret: 'the-secret-of-the-shop' };

/** The fields of all requests together. A broker ignores those that a request does not have. */
const FIELDS = {
  topic: 'swept',
  defaultTopic: 'TBW102',
  readQueueNums: 1,
  writeQueueNums: 1,
  perm: 6,
  topicFilterType: 'SINGLE_TAG',
  order: false,
  consumerGroup: 'swept',
  group: 'swept',
  clientId: 'nobody',
  queueId: 0,
  offset: 0,
  commitOffset: 0,
  index: 0,
  count: 1,
  timestamp: 0,
  isForce: true,
  key: 'key',
  maxNum: 1,
  beginTimestamp: 0,
  endTimestamp: 1,
  // The short names of a send, which `src/governance/brokers/rocketmq/send-request.ts` explains.
  a: 'swept',
  b: 'swept',
  c: 'TBW102',
  d: 1,
  e: 0,
  f: 0,
  g: 0,
  h: 0,
};
const BODIES: Readonly<Record<string, string>> = {
  updateBrokerConfig: 'transactionTimeOut=6000\n',
  updateGroup: '{"groupName":"swept"}',
  sendMessage: 'swept',
};

/** Sends every kind of request that the governance worker knows, with the nodes' account. Only a refusal by the ACL counts. */
async function expectNoDenial(broker: Broker, findings: Findings): Promise<void> {
  const { updateTopic, sendMessage, deleteTopic, ...others } = ADMIN_REQUEST;
  const swept = await connectAs(NODES)(broker.address, async (connection) => {
    for (const [name, code] of Object.entries({ updateTopic, sendMessage, ...others, deleteTopic })) {
      const body = BODIES[name];
      const answer = await connection.ask({ code, fields: FIELDS, ...(body && { body: Buffer.from(body) }) });
      const said = answer.ok ? '' : answer.refusal.message;
      findings.expect(!/permission|account|AclException|No broker answers/i.test(said), said);
    }
    return accepted(null);
  });
  findings.expect(swept.ok, `${broker.name} does not answer`);
}

/** Runs the page's `mqadmin` lines of these subcommands, with this ground's values in place of the page's capitals. */
async function followPage(ground: RocketmqGround, subcommands: string): Promise<void> {
  const [master, slave] = ground.brokers;
  const callers = [
    ...ground.tier.nodes.map(({ nameServer }) => nameServer.replace(/:\d+$/, '')),
    ground.sites.callerAddress,
  ];
  const lines =
    PAGE.replaceAll('\\\n', '').match(new RegExp(`(?<=^    )mqadmin (${subcommands}) .*`, 'gm')) ?? [];
  if (lines.length !== subcommands.split('|').length) throw new Error(`the page lacks ${subcommands}`);
  for (const line of lines)
    await mqadmin(
      ground,
      line
        .replace('NAME-SERVER', ground.nameServers)
        .replaceAll('CLUSTER', CLUSTER)
        .replace('THE-SECRET-KEY', NODES.secretKey)
        .replace(/NODE-IP\S*/, callers.join())
        .replace('MASTER:10911', master?.address ?? '')
        .replace('NEW-BROKER:10911', slave?.address ?? ''),
    );
}

const alertsOf = (ground: RocketmqGround): Promise<string> => pollux(ground, 'alerts').catch(String);

const awaitAlert = (ground: RocketmqGround, pattern: RegExp): Promise<unknown> =>
  eventually(`an alert matches ${pattern}`, async () =>
    pattern.test((await alertsOf(ground)).replace(/\s+/g, ' ')),
  );

const awaitCleared = (ground: RocketmqGround, name: string): Promise<unknown> =>
  eventually(`${name} has cleared`, async () => !(await alertsOf(ground)).includes(name));

/** The users are created while only the master runs. So the slave is like one with a new disk. */
async function startWithBareSlave(ground: RocketmqGround): Promise<void> {
  const [master, slave] = ground.brokers;
  giveMqadminItsAccount(ground);
  await master?.start();
  await eventually('the master has registered', async () =>
    (await ground.agents[CLIENT_IDC].mqadmin('clusterList', '-n', ground.nameServers)).includes(SET),
  );
  await followPage(ground, 'createUser|createAcl');
  await mqadmin(
    ground,
    `mqadmin createUser -b ${master?.address} -u ${SHOP.name} -p ${SHOP.secret} -t Super`,
  );
  await slave?.start();
  await ground.whole();
}

async function secondAclPlan(release: string, directory: string, hasPlugIn: boolean): Promise<GroundPlan> {
  const settings = { ...SECOND_ACL, authenticationWhitelist: '', authorizationWhitelist: '' };
  return {
    sets: [
      {
        name: SET,
        version: 'newest',
        release: await resolveBroker(release),
        idcs: ['idc-a', 'idc-b'],
        // The survivor of a pair has to take writes, also without the plug-in.
        settings: { ...settings, minInSyncReplicas: 1 },
        hasPlugIn,
      },
    ],
    startsBrokers: true,
    configuration: { rocketmq: { brokers: { account: accountIn(directory) } } },
    client: { properties: { 'rocketmq.zone': '', 'agent.account': `${SHOP.name}:${SHOP.secret}` } },
  };
}

const secondAclRow = (release: string): Row => ({
  name: `rights-${release}`,
  what: "the manual's account may do all that the nodes do, and the plug-in gives a new broker its users",
  at: 'pollux',
  ground: (directory) => secondAclPlan(release, directory, true),
  run: async (ground, findings) => {
    await startWithBareSlave(ground);
    const [ofMaster, ofSlave] = await Promise.all(ground.brokers.map(usersAt));
    assert.deepEqual(ofSlave, ofMaster);
    await expectNoDenial(must(ground.brokers[0], 'the set has a master'), findings);
  },
});

const COPY_BY_HAND: Row = {
  name: 'users-without-plug-in',
  what: "the manual's commands give a new broker without the plug-in its users",
  at: 'pollux',
  ground: (directory) => secondAclPlan(VERSIONS.newest, directory, false),
  run: async (ground) => {
    await startWithBareSlave(ground);
    await awaitAlert(ground, /successorUnready.* may lack 3 ACL users.*mqadmin copyUser/);
    await followPage(ground, 'copyUser|copyAcl');
    await awaitCleared(ground, 'successorUnready');
  },
};

const firstAclRow = (release: string): Row => ({
  name: `rights-${release}`,
  what: "the manual's account in plain_acl.yml may do all that the nodes do",
  at: 'pollux',
  ground: async () => {
    const accounts = must(
      codeBlocksOf(PAGE).find(({ code }) => code.startsWith('accounts:')),
      'the page has a plain_acl.yml',
    );
    const files = { 'conf/plain_acl.yml': accounts.code.replace('THE-SECRET-KEY', NODES.secretKey) };
    const set = {
      name: SET,
      version: 'newest',
      idcs: ['idc-a'],
      settings: { aclEnable: true },
      files,
    } as const;
    return { sets: [{ ...set, release: await resolveBroker(release) }], startsBrokers: true };
  },
  run: async (ground, findings) => {
    const broker = must(ground.brokers[0], 'the set has a broker');
    await broker.start();
    await expectNoDenial(broker, findings);
  },
});

function lockoutRow(): Row {
  let pager: Awaited<ReturnType<typeof startReceiver>> | undefined;
  const heard = (type: string): boolean =>
    pager?.calls.some((call) => call.type === type && call.data['name'] === 'clientsLockedOut') === true;
  return {
    name: 'successor-lacks-users',
    what: "a slave without an application's user is a warning, and pages once it is the master",
    at: 'pollux',
    ground: async (directory, sites) => {
      pager = await startReceiver(undefined, sites.callerAddress);
      const plan = await secondAclPlan(VERSIONS.newest, directory, false);
      const governance = { webhooks: { operators: { environment: 'OPERATORS_WEBHOOK' } } };
      const configuration = { ...plan.configuration, governance };
      return { ...plan, configuration, environment: { OPERATORS_WEBHOOK: pager.url } };
    },
    run: async (ground, findings) => {
      const [master, slave] = ground.brokers;
      await startWithBareSlave(ground);
      // The operator does what the alerts about the nodes' own account ask for, and no more.
      for (const command of ['copyUser -u pollux-nodes', 'copyAcl -s User:pollux-nodes'])
        await mqadmin(ground, `mqadmin ${command} -f ${master?.address} -t ${slave?.address}`);
      await awaitAlert(ground, /successorUnready.* lacks 1 ACL user\. Copy the users with 'mqadmin copyUser/);
      const forecast = await pollux(ground, 'what-if', 'idc-a').catch(String);
      findings.expect(/lacks\s+1\s+ACL\s+user/.test(forecast), `what-if says: ${forecast}`);
      const id = String((await ground.state(SET)).ids.get(slave?.address ?? ''));
      const move = await pollux(ground, 'broker-set', 'elect', SET, '--to', id).catch(String);
      findings.expect(/Nothing was changed.*lacks\s+1\s+ACL\s+user/s.test(move), `elect says: ${move}`);

      const killedMs = Date.now();
      await master?.kill();
      await eventually('the operators are paged', () => heard('alert.raised'));
      findings.figure('paged after', Date.now() - killedMs, 'ms');
      const doctor = await pollux(ground, 'doctor').catch(String);
      findings.expect(/lacks\s+the\s+ACL\s+user\s+shop/.test(doctor), `doctor says: ${doctor}`);
      await mqadmin(
        ground,
        `mqadmin createUser -b ${slave?.address} -u ${SHOP.name} -p ${SHOP.secret} -t Super`,
      );
      await eventually('the page is resolved', () => heard('alert.cleared'));
      const { taken, last } = await ground.agents[CLIENT_IDC].send('shop', SET, { count: 1 });
      findings.expect(taken === 1, `the application is still refused: ${last}`);
      await pager?.close();
    },
  };
}

const LOCKOUT = lockoutRow();

testRows(
  RELEASE_ON_TRIAL === undefined
    ? [LOCKOUT, COPY_BY_HAND, ...RELEASES.firstAcl.map(firstAclRow), ...RELEASES.secondAcl.map(secondAclRow)]
    : [secondAclRow(RELEASE_ON_TRIAL)],
  (row) => (row === LOCKOUT ? {} : long('rocketmq')),
);
