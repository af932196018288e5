/** Pairs with ACL 2.0, whose users are changed only at the master, and are judged at the slave and by a stock producer. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { must } from '../../../../src/core/primitives/assert.ts';
import type { BrokerAccount } from '../../../../src/rocketmq/client/broker-access.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { whyNoFormer } from '../../../real/former-build.ts';
import { eventually } from '../../../support/eventually.ts';
import { leftOutIf } from '../../../support/left-out.ts';
import { longFile } from '../../../support/long.ts';
import { connectAs, giveMqadminItsAccount, mqadmin, usersAt } from '../acl-tables.ts';
import type { Broker } from '../broker.ts';
import { buildFormerJar } from '../former-jar.ts';
import { type BrokerExtras, CLIENT_IDC, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { BROKER_HOOK, resolveBroker } from '../jars.ts';
import { pollux } from '../near/ground.ts';
import type { Row } from '../row.ts';
import { testRows } from '../row-tests.ts';
import { ADMIN, everythingSigned } from '../rows/secured.ts';

longFile('rocketmq');

const SET = 'set-a';
/** The first and the last release with ACL 2.0. They write JSON with different libraries. */
const [OLDEST, NEWEST] = ['5.3.0', '5.5.1'];
/** The commit of 0.6.0. */
const RELEASE_WITHOUT_COPY = '858cb532';
const SHOP = { accessKey: 'shop', secretKey: 'the-second-secret-of-the-shop' };

type Pair = { readonly ground: RocketmqGround; readonly master: Broker; readonly slave: Broker };

function pairPlan(directory: string, extras: BrokerExtras): GroundPlan {
  const { broker, nodes, client } = everythingSigned(directory);
  return {
    sets: [{ name: SET, version: 'newest', idcs: ['idc-a', 'idc-b'], settings: broker, ...extras }],
    configuration: nodes,
    startsBrokers: true,
    client: { properties: { ...client, 'agent.account': `${SHOP.accessKey}:${SHOP.secretKey}` } },
  };
}

const at = (ground: RocketmqGround, { address }: Broker, command: string): Promise<void> =>
  mqadmin(ground, `mqadmin ${command} -b ${address}`);

/** The users exist before the slave's first start, so the slave is like one with a new disk. */
async function startPair(ground: RocketmqGround): Promise<Pair> {
  const master = must(ground.brokers[0], 'the set has a master');
  const slave = must(ground.brokers[1], 'the set has a slave');
  giveMqadminItsAccount(ground);
  await master.start();
  await eventually('the set has its master', async () => (await ground.master(SET)) === master);
  for (const user of [SHOP.accessKey, 'deleted-early', 'deleted-late']) {
    await at(ground, master, `createUser -u ${user} -p first-secret -t Normal`);
    await at(
      ground,
      master,
      `createAcl -s User:${user} -r Topic:old*,Group:* -a Sub -d Allow -i 10.9.0.0/16`,
    );
  }
  await slave.start();
  await ground.whole();
  return { ground, master, slave };
}

async function expectSameUsers({ master, slave }: Pair): Promise<true> {
  assert.deepEqual(await usersAt(slave), await usersAt(master));
  return true;
}

async function changeAtMaster(pair: Pair, release: string): Promise<void> {
  // Up to 5.3.1, updateUser changes nothing.
  const newPassword =
    release === OLDEST
      ? ['deleteUser -u shop', `createUser -u shop -p ${SHOP.secretKey} -t Normal`]
      : [`updateUser -u shop -p ${SHOP.secretKey}`];
  for (const command of [
    ...newPassword,
    `updateAcl -s User:shop -r Topic:${SET} -a Pub -d Allow`,
    'deleteAcl -s User:shop -r Group:*',
    'updateUser -u deleted-late -s disable',
    'deleteAcl -s User:deleted-late',
    'deleteUser -u deleted-early',
  ]) {
    await at(pair.ground, pair.master, command);
    await eventually(`the slave has followed ${command}`, () => expectSameUsers(pair));
  }
}

async function changeAtSlave(pair: Pair): Promise<void> {
  const { ground, master, slave } = pair;
  const again = `createUser -u shop -p ${SHOP.secretKey} -t Normal`;
  await at(ground, slave, again);
  await assert.rejects(at(ground, master, again), /existed/);
  await at(ground, slave, 'updateUser -u shop -p mistyped');
  await eventually("the slave has its master's password again", () => expectSameUsers(pair));
}

async function expectPasswordsGuarded({ master }: Pair): Promise<void> {
  const refusalOf = async (account: BrokerAccount): Promise<string> => {
    const request = { code: ADMIN_REQUEST.listUsers, fields: { polluxWantsAcl: true, polluxSlaveId: 2 } };
    const answer = await connectAs(account)(master.address, (broker) => broker.ask(request));
    return answer.ok ? 'it is answered' : answer.refusal.message;
  };
  assert.match(await refusalOf(SHOP), /has no permission to access Cluster/);
  assert.match(await refusalOf(ADMIN), /neither replicates from this request's host/);
}

async function deleteWhileSlaveIsDown({ ground, master, slave }: Pair): Promise<void> {
  await at(ground, slave, 'createUser -u only-at-slave -p its-secret -t Normal');
  await slave.stop();
  await eventually('the slave has left', async () => (await ground.state(SET)).inSync.length === 1);
  await at(ground, master, 'deleteUser -u deleted-late');
  await slave.start();
  await ground.whole();
  assert.deepEqual([...(await usersAt(slave)).keys()], [ADMIN.accessKey, 'only-at-slave', 'shop']);
}

async function failOver({ ground, master, slave }: Pair): Promise<void> {
  await master.kill();
  await eventually('the slave is the master', async () => (await ground.master(SET)) === slave);
  await eventually("the shop's producer is served", async () => {
    const { taken, last } = await ground.agents[CLIENT_IDC].send('shop', SET, { count: 1 });
    assert.equal(taken, 1, last);
    return true;
  });
}

const copyRow = (release: string): Row => ({
  name: `acl-copy-${release}`,
  what: 'a slave has the users of its master when it joins, follows each change, and serves them after a failover',
  at: 'pollux',
  ground: async (directory) => pairPlan(directory, { release: await resolveBroker(release) }),
  run: async (ground) => {
    const pair = await startPair(ground);
    await expectSameUsers(pair);
    await changeAtMaster(pair, release);
    await changeAtSlave(pair);
    await expectPasswordsGuarded(pair);
    await deleteWhileSlaveIsDown(pair);
    await failOver(pair);
    for (const broker of ground.brokers) assert.doesNotMatch(broker.log(), /pollux:.*secret/);
  },
});

async function replaceJar(ground: RocketmqGround, slave: Broker): Promise<void> {
  await slave.stop();
  await eventually('the slave has left', async () => (await ground.state(SET)).inSync.length === 1);
  rmSync(slave.libFolder, { recursive: true });
  cpSync(BROKER_HOOK, join(slave.libFolder, basename(BROKER_HOOK)));
  await slave.start();
  await ground.whole();
}

const UPGRADE: Row = {
  name: 'acl-upgrade',
  what: 'brokers with the jars of 0.6.0 and of this build follow each other, and a master without users destroys none',
  at: 'pollux',
  ground: async (directory) => pairPlan(directory, { formerJar: await buildFormerJar(RELEASE_WITHOUT_COPY) }),
  run: async (ground) => {
    const { master, slave } = await startPair(ground);
    const users = await usersAt(master);
    await replaceJar(ground, slave);
    const id = String((await ground.state(SET)).ids.get(slave.address));
    await pollux(ground, 'broker-set', 'elect', SET, '--to', id, '--unsafe');
    await eventually('the slave is the master', async () => (await ground.master(SET)) === slave);
    await ground.whole();
    await at(ground, slave, 'createUser -u newcomer -p its-secret -t Normal');
    await replaceJar(ground, master);
    const newcomer = must((await usersAt(slave)).get('newcomer'), 'it was created');
    assert.deepEqual(await usersAt(master), new Map(users).set('newcomer', newcomer));
  },
};

testRows([copyRow(OLDEST), copyRow(NEWEST), UPGRADE], (row) =>
  row === UPGRADE ? leftOutIf(whyNoFormer(RELEASE_WITHOUT_COPY)) : {},
);
