import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { lineage } from '../../../src/core/primitives/identifiers.ts';
import type { ReleaseOrder } from '../../../src/core/state/groups/control-by-file.ts';
import { isPolluxUser } from '../../../src/redis/access-rules.ts';
import { eventually } from '../../support/eventually.ts';
import {
  control,
  controlDone,
  createTestDriver,
  managedGroup,
  serverFor,
  targetOf,
} from '../../support/redis-group.ts';

test('released servers are ordinary: no users of pollux, default may do everything, replication goes on', async (t) => {
  const { driver, master, slaves, masterTarget, slaveTargets } = await managedGroup(t, { slaves: 1 });
  const [slave] = slaves;
  const [slaveTarget] = slaveTargets;
  assert.ok(slave && slaveTarget);
  const release = { kind: 'release' } as const;
  const [masterReport] = await Promise.all([
    controlDone(driver, masterTarget, release),
    controlDone(driver, slaveTarget, release),
  ]);
  assert.equal(masterReport.role, 'master', 'a master stays one');
  for (const server of [master, slave]) {
    const client = server.client();
    const users = await client.call('ACL', 'USERS');
    assert.ok(Array.isArray(users));
    assert.deepEqual(
      users.filter((name) => isPolluxUser(String(name))),
      [],
    );
    assert.equal(await client.call('CONFIG', 'SET', 'maxmemory', '0'), 'OK');
  }
  assert.doesNotMatch(slave.fileText(), /user (pollux|repl-|ns-|w-)|min-replicas-to-write [1-9]/);
  assert.match(slave.fileText(), new RegExp(`replicaof 127.0.0.1 ${master.port}`));
  assert.doesNotMatch(master.fileText(), /user (pollux|repl-|ns-|w-)|min-replicas-to-write [1-9]|replicaof/);
  const writer = master.client();
  await writer.set('a', '1');
  await eventually('the slave has the write', async () => (await slave.client().get('a')) === '1');
  await controlDone(driver, masterTarget, release);
  for (const server of [master, slave]) {
    await server.kill();
    await server.start();
  }
  const roles = await Promise.all([master, slave].map((server) => server.client().info('replication')));
  assert.match(roles[0] ?? '', /role:master/, 'a restart keeps the role of each');
  assert.match(
    roles[1] ?? '',
    new RegExp(`role:slave\r?\nmaster_host:127.0.0.1\r?\nmaster_port:${master.port}`),
  );
});

const ADMIN = { username: 'operator', password: 'any' };
const OPERATOR = 'user operator on nopass ~* &* +@all';

/** One server, recorded and prepared. */
async function adopted(t: TestContext, config: readonly string[]) {
  const server = await serverFor(t, { config: [OPERATOR, ...config] });
  const driver = createTestDriver(t, { admin: ADMIN });
  const accounts = {
    version: 2,
    fileVersion: 2,
    requestedUntilWallMs: Number.MAX_VALUE,
    upstreams: [],
    usersIn: 'main-file',
  } as const;
  const target = { ...targetOf(server, 'a'), accounts };
  const ask = (name: string, ...words: string[]) => server.client(ADMIN).call(name, ...words);
  await ask('SET', 'key', 'value');
  const looked = await control(driver, target, { kind: 'inspect' });
  const asFound = looked.kind === 'inspected' ? looked.inspection.asFound : undefined;
  assert.ok(asFound);
  await controlDone(driver, target, { kind: 'revoke', killClients: false, prepare: true });
  const order: ReleaseOrder = { asFound, login: null, includedUsers: [], role: { kind: 'unchanged' } };
  return {
    server,
    driver,
    target,
    asFound,
    ask,
    release: (change: Partial<ReleaseOrder> = {}) =>
      controlDone(driver, target, { kind: 'release', order: { ...order, ...change } }),
    may: async (user: string, line: string) =>
      (await ask('ACL', 'DRYRUN', user, ...line.split(' '))) === 'OK',
  };
}

test('rights, passwords and users that the operator changed meanwhile stay', async (t) => {
  const { ask, may, release, server } = await adopted(t, [
    'user default on nopass ~* &* +@all -shutdown',
    'user demoted on >old ~* +@all',
  ]);
  await ask('ACL', 'SETUSER', 'default', '-flushall');
  await ask('ACL', 'SETUSER', 'demoted', '<old', '>new', '-@admin');
  await ask('ACL', 'SETUSER', 'newcomer', 'on', '+ping');
  await release();
  await server.kill();
  await server.start();
  for (const line of ['CONFIG GET save', 'PSYNC ? -1', 'ACL CAT'])
    assert.ok(await may('default', line), line);
  for (const line of ['FLUSHALL', 'SHUTDOWN']) assert.ok(!(await may('default', line)), line);
  assert.ok(!(await may('demoted', 'PSYNC ? -1')));
  assert.ok(await may('newcomer', 'PING'));
  assert.equal(await ask('AUTH', 'demoted', 'new'), 'OK');
});

test('without a record, a restricted default is not widened', async (t) => {
  for (const [rules, administrates] of [
    ['+get +ping', false],
    ['+@all -@dangerous', false],
    ['+@all -flushall', true],
  ] as const) {
    const { may, release } = await adopted(t, [`user default on nopass ~* ${rules}`]);
    await release({ asFound: null });
    assert.equal(await may('default', 'CONFIG GET save'), administrates, rules);
    assert.equal(await may('default', 'FLUSHALL'), false, rules);
    assert.ok(await may('operator', 'PSYNC ? -1'));
  }
});

test('slaves go on replicating where no known login may', async (t) => {
  const group = await managedGroup(t, {
    slaves: 1,
    driver: { admin: ADMIN },
    config: [OPERATOR, 'user default off'],
  });
  for (const target of [...group.slaveTargets, group.masterTarget])
    await controlDone(group.driver, target, { kind: 'release' });
  const master = group.master.client(ADMIN);
  await eventually('the slave logs in as the released user', async () =>
    String(await master.call('CLIENT', 'LIST', 'TYPE', 'replica')).includes('user=released-replica'),
  );
});

test('a replication password that was changed meanwhile replaces the recorded one', async (t) => {
  const { ask, asFound, driver, release, target } = await adopted(t, [
    'requirepass former',
    'masterauth former',
  ]);
  assert.doesNotMatch(JSON.stringify(asFound), /former|#[0-9a-f]{64}/);
  await ask('CONFIG', 'SET', 'requirepass', 'current');
  const chosen = await control(driver, target, {
    kind: 'chooseLogins',
    asFound,
    formerLogins: [asFound.login],
  });
  await release({ login: (chosen.kind === 'done' && chosen.logins?.[0]) || null });
  assert.match(JSON.stringify(await ask('CONFIG', 'GET', 'masterauth')), /"current"/);
});

test('a server with data of another lineage follows nobody', async (t) => {
  const [{ release }, master] = await Promise.all([adopted(t, []), serverFor(t)]);
  const report = await release({
    role: { kind: 'slave', masterAddress: master.address, lineage: lineage('another') },
  });
  assert.equal(report.follows?.address, '127.0.0.1:1');
});

test('an unfinished adoption makes a master again only of the process that was one', async (t) => {
  for (const restarts of [false, true]) {
    const {
      asFound: { incarnation, follows },
      release,
      server,
    } = await adopted(t, []);
    assert.ok(incarnation);
    if (restarts) await server.kill().then(() => server.start());
    const { role } = await release({ role: { kind: 'asFound', follows, incarnation } });
    assert.equal(role, restarts ? 'slave' : 'master');
  }
});
