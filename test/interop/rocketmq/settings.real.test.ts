/** The check of running brokers, on pairs with ACL 2.0 whose users or settings are changed while they run. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Advice, adviceFor, type SetUp } from '../../../src/core/broker-config/advised.ts';
import { NEEDED_DEFAULTS } from '../../../src/core/broker-config/unprotected.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { DETAIL_LIMITS } from '../../../src/governance/topics/details.ts';
import { ADMIN_REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../support/eventually.ts';
import { long } from '../../support/long.ts';
import { connectAs, giveMqadminItsAccount } from './acl-tables.ts';
import { type Broker, propertiesOf } from './broker.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround, type Settings } from './ground.ts';
import { pollux } from './near/ground.ts';
import type { Row } from './row.ts';
import { testRows } from './row-tests.ts';
import { doctorOutput } from './rows/limits.ts';
import { ADMIN, accountIn, NODES, SECOND_ACL } from './rows/secured.ts';

type Pair = { readonly master: Broker; readonly slave: Broker };
type Progress = (line: string) => void;

const SET_UP: SetUp = {
  release: 550,
  hasPlugIn: true,
  brokersByIdc: [1, 1],
  onShortage: 'degrade',
  nodes: 3,
};
const SHOP = { accessKey: 'shop', secretKey: 'the-secret-key-of-the-shop' };

const pairWithAcl =
  (hasPlugIn: boolean) =>
  (directory: string): GroundPlan => ({
    sets: [{ name: 'set-a', version: 'newest', idcs: ['idc-a', 'idc-b'], settings: SECOND_ACL, hasPlugIn }],
    configuration: { rocketmq: { brokers: { account: accountIn(directory) } } },
    startsBrokers: true,
    // A Java client adds its zone to a request after it has signed it, and the broker then refuses the signature.
    client: { properties: { 'rocketmq.zone': '' } },
  });

async function updateConfig({ address }: Broker, settings: Settings): Promise<void> {
  const body = Buffer.from(propertiesOf(settings));
  const answer = await connectAs(ADMIN)(address, (broker) =>
    broker.ask({ code: ADMIN_REQUEST.updateBrokerConfig, body }),
  );
  assert.ok(answer.ok, JSON.stringify(answer));
}

async function mqadmin(
  ground: RocketmqGround,
  { address }: Broker,
  command: string,
  ...words: string[]
): Promise<void> {
  const printed = await ground.agents[CLIENT_IDC].mqadmin(
    command,
    '-n',
    ground.nameServers,
    '-b',
    address,
    ...words,
  );
  assert.match(printed, /success/);
}

const createUser = (ground: RocketmqGround, broker: Broker, { accessKey, secretKey }: typeof SHOP) =>
  mqadmin(ground, broker, 'createUser', '-u', accessKey, '-p', secretKey, '-t', 'Normal');

const allow = (ground: RocketmqGround, broker: Broker, user: string, resource: string, actions: string) =>
  mqadmin(ground, broker, 'createAcl', '-s', `User:${user}`, '-r', resource, '-a', actions, '-d', 'Allow');

/** Waits, because a node reuses what it has read for some seconds. No output may hold a password. */
async function says(
  what: string,
  output: () => Promise<string>,
  isRight: (text: string) => void,
): Promise<string> {
  let text = '';
  await eventually(what, async () => {
    await sleep(DETAIL_LIMITS.keptMs / 2);
    text = await output();
    isRight(text);
    return true;
  });
  for (const { secretKey } of [ADMIN, NODES, SHOP])
    assert.ok(!text.includes(secretKey), 'a password is shown');
  return text;
}

const doctorSays = (ground: RocketmqGround, ...lines: RegExp[]): Promise<string> =>
  says(
    `doctor says ${lines[0]}`,
    () => doctorOutput(ground),
    (text) => {
      for (const line of lines) assert.match(text, line);
    },
  );

const ALL_WELL = /^ok +broker settings .* 2 RocketMQ brokers/m;

/** The nodes' account gets only these actions on the cluster. */
async function startPair(ground: RocketmqGround, actions: string): Promise<Pair> {
  giveMqadminItsAccount(ground);
  await ground.repair();
  for (const broker of ground.brokers) {
    await createUser(ground, broker, NODES);
    await allow(ground, broker, NODES.accessKey, `Cluster:${CLUSTER}`, actions);
  }
  await ground.whole('set-a');
  const master = await ground.master('set-a');
  const slave = must(
    ground.brokers.find((broker) => broker !== master),
    'the set has two brokers',
  );
  return { master, slave };
}

async function compareUsers(
  ground: RocketmqGround,
  { master, slave }: Pair,
  progress: Progress,
): Promise<void> {
  const planSays = (line: RegExp, ...words: string[]): Promise<string> =>
    says(
      `a plan says ${line}`,
      () => pollux(ground, ...words, '--plan'),
      (text) => assert.match(text, line),
    );
  const evacuation = ['idc', 'evacuate', master.place.idc];

  await planSays(/could not compare those of set-a.*refuses request 3005/, ...evacuation);
  await doctorSays(ground, /advice +broker settings +ACL users were not compared on broker/);

  for (const broker of ground.brokers)
    await allow(ground, broker, NODES.accessKey, `Cluster:${CLUSTER}`, 'Get,Update');
  await createUser(ground, master, SHOP);
  await allow(ground, master, SHOP.accessKey, 'Topic:orders', 'Pub,Sub');
  const lacksUser = new RegExp(`\\(${slave.address}\\) lacks the ACL user shop`);
  progress(await planSays(lacksUser, ...evacuation));
  await planSays(lacksUser, 'drill', 'rotation');
  const slaveId = must((await ground.state('set-a')).ids.get(slave.address), 'the slave has an id');
  progress(await planSays(lacksUser, 'broker-set', 'elect', 'set-a', '--to', String(slaveId)));
  assert.equal(await ground.master('set-a'), master);
  await doctorSays(ground, lacksUser);

  await createUser(ground, slave, { ...SHOP, secretKey: 'a-mistyped-secret-key' });
  await planSays(/has another password for the ACL user shop/, ...evacuation);
  await mqadmin(ground, slave, 'updateUser', '-u', SHOP.accessKey, '-p', SHOP.secretKey);
  await allow(ground, slave, SHOP.accessKey, 'Topic:orders', 'Sub');
  await planSays(/lacks rights of the ACL user shop/, ...evacuation);
  await allow(ground, slave, SHOP.accessKey, 'Topic:orders', 'Sub,Pub');
  await says(
    'doctor is content',
    () => doctorOutput(ground),
    (text) => assert.doesNotMatch(text, /broker settings.*ACL user/),
  );
  await says(
    'the plan is content',
    () => pollux(ground, ...evacuation, '--plan'),
    (text) => assert.doesNotMatch(text, /ACL/),
  );
  for (const { logFile } of ground.tier.pollux?.nodes ?? [])
    assert.ok(!readFileSync(logFile, 'utf8').includes(SHOP.secretKey), 'a log has a password');
}

/** Under `block` a minimum of two is right, so a master with a minimum of one looks as it does after an emergency. */
async function lowerMinimum(ground: RocketmqGround, { master, slave }: Pair): Promise<void> {
  await pollux(ground, 'broker-set', 'set', 'set-a', '--on-shortage', 'block');
  await updateConfig(slave, { minInSyncReplicas: 2 });
  await doctorSays(ground, new RegExp(`updateBrokerConfig -b ${master.address} -k minInSyncReplicas -v 2`));
  await updateConfig(master, { minInSyncReplicas: 2 });
  await doctorSays(ground, ALL_WELL);
  await pollux(ground, 'broker-set', 'set', 'set-a', '--on-shortage', 'degrade');
  await updateConfig(master, { minInSyncReplicas: 1 });
}

function wrongValueOf({ value }: Advice, { nameServers }: RocketmqGround): string | number | boolean {
  if (value === null) return nameServers.split(';').slice(1).join(';');
  if (typeof value === 'string') return 'com.example.OtherPlugIn';
  return typeof value === 'number' ? value * 2 : !value;
}

async function spoilSettings(ground: RocketmqGround, { slave }: Pair, progress: Progress): Promise<void> {
  const isRefused = ({ name }: Advice): boolean => NEEDED_DEFAULTS.some((needed) => needed.name === name);
  for (const advice of adviceFor(SET_UP).filter(isRefused)) {
    const change = updateConfig(slave, { [advice.name]: wrongValueOf(advice, ground) });
    await assert.rejects(change, new RegExp(`needs ${advice.name}=`));
  }
  const checked = adviceFor(SET_UP).filter((advice) => advice.use !== 'unchecked' && !isRefused(advice));
  // The plug-in withdraws its mark without this setting, and the advice for the others would change with it.
  const endsPlugIn = ({ name }: Advice): boolean => name === 'allAckInSyncStateSet';
  await updateConfig(slave, { flushDiskType: 'SYNC_FLUSH' });
  for (const round of [checked.filter((advice) => !endsPlugIn(advice)), checked.filter(endsPlugIn)]) {
    await updateConfig(
      slave,
      Object.fromEntries(round.map((advice) => [advice.name, wrongValueOf(advice, ground)])),
    );
    const named = round.map((advice) => {
      const finding = `${advice.name} is ${wrongValueOf(advice, ground)} on broker \\d of set-a \\(${slave.address}\\)\\.`;
      return new RegExp(`^${advice.level} +broker settings +${finding}`, 'im');
    });
    progress(await doctorSays(ground, ...named, /differ in .*flushDiskType/));
  }
}

/** The plug-in would copy the users. */
const USERS: Row = {
  name: 'compared-users',
  what: 'plans and doctor name an ACL user that a slave without the plug-in lacks',
  at: 'pollux',
  ground: pairWithAcl(false),
  async run(ground, { progress }) {
    await compareUsers(ground, await startPair(ground, 'Update'), progress);
  },
};

const SETTINGS: Row = {
  name: 'settings',
  what: 'doctor names each wrong setting of a slave',
  at: 'pollux',
  ground: pairWithAcl(true),
  async run(ground, { progress }) {
    const pair = await startPair(ground, 'Get,Update');
    await doctorSays(ground, ALL_WELL);
    await lowerMinimum(ground, pair);
    await spoilSettings(ground, pair, progress);
  },
};

testRows([USERS, SETTINGS], () => long('rocketmq'));
