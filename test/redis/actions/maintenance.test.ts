/** The guards of maintenance, against real servers. `test/real` has the whole course of links and readers. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import { epoch } from '../../../src/core/primitives/identifiers.ts';
import type { MaintenanceTask } from '../../../src/core/promotion/maintenance.ts';
import { deniedToPrograms } from '../../../src/core/promotion/programs.ts';
import { readerPurpose } from '../../../src/core/state/groups/readers.ts';
import type { DeclaredReader } from '../../../src/core/state/state.ts';
import { sealText } from '../../../src/redis/sealed-text.ts';
import { eventually } from '../../support/eventually.ts';
import {
  control,
  controlDone,
  createTestDriver,
  GROUP,
  managedGroup,
  reportOf,
  STEERING_SECRET,
  serverFor,
  targetOf,
} from '../../support/redis-group.ts';

const maintenance = (task: MaintenanceTask) => ({ kind: 'upkeep', task }) as const;
const sealed = (text: string): string => sealText(STEERING_SECRET, readerPurpose(GROUP), text);
const REVOKE = { kind: 'revoke', killClients: false, prepare: false } as const;
const BACKUP: DeclaredReader = {
  name: 'backup',
  role: 'stream',
  address: null,
  sealedPassword: sealed('secret'),
  sealedOrigin: null,
};

test('a reader stays at a slave through a grant, and has no user on any master', async (t) => {
  const { driver, master, masterTarget, slaves, slaveTargets } = await managedGroup(t, { slaves: 1 });
  const slave = must(slaves[0], 'a slave');
  const target = must(slaveTargets[0], 'a slave');
  const admit = maintenance({ kind: 'admitReaders', readers: [BACKUP] });
  for (const server of [masterTarget, target])
    assert.equal((await control(driver, server, admit)).kind, 'done');
  await assert.rejects(master.client().auth('pollux-reader-backup', 'secret'), /WRONGPASS/);
  await serverFor(t, {
    config: [`replicaof 127.0.0.1 ${slave.port}`, 'masteruser pollux-reader-backup', 'masterauth secret'],
  });
  const { incarnation } = await reportOf(driver, target, ({ connectedSlaves }) => connectedSlaves === 1);
  const terms = { expectedIncarnation: incarnation, members: [] };
  assert.ok(
    (await controlDone(driver, target, { kind: 'grant', ...terms, producer: null })).connectedSlaves > 0,
  );
  await controlDone(driver, target, REVOKE);
  await control(driver, target, admit);
  const producer = { syncSetVersion: 2, timeFence: null };
  await controlDone(driver, target, {
    kind: 'promote',
    ...terms,
    epoch: epoch(2),
    minimumOffset: 0n,
    producer,
  });
  await assert.rejects(slave.client().auth('pollux-reader-backup', 'secret'), /WRONGPASS/);
});

test("an unknown server at a reader's address is left alone", async (t) => {
  const driver = createTestDriver(t);
  const stranger = await serverFor(t);
  const other = await serverFor(t);
  const target = targetOf(stranger, 'reader');
  const client = stranger.client();
  const reader: DeclaredReader = {
    ...BACKUP,
    role: 'replica',
    sealedPassword: null,
    sealedOrigin: sealed('address=former:1'),
  };
  const point = maintenance({
    kind: 'pointReader',
    reader,
    sources: [targetOf(other, 'r1')],
    groupAddresses: [],
    lineages: [],
  });
  assert.match(JSON.stringify(await control(driver, target, point)), /it is a master/);
  await client.replicaof('127.0.0.1', other.port);
  assert.match(JSON.stringify(await control(driver, target, point)), /holds no data of this group/);
  await client.config('SET', 'masteruser', 'repl-other');
  assert.match(JSON.stringify(await control(driver, target, point)), /member of a managed group/);
});

test('a slave connects again with its login and without a snapshot, but not once it is fenced', async (t) => {
  const config = ['user admin on >secret +@all'];
  const { driver, master, masterTarget, slaves, slaveTargets } = await managedGroup(t, { slaves: 1, config });
  const target = must(slaveTargets[0], 'a slave');
  const slave = target.replica;
  await slaves[0]?.client({ username: 'admin', password: 'secret' }).config('SET', 'masterauth', 'wrong');
  await control(driver, masterTarget, maintenance({ kind: 'dropLink', slave }));
  const { incarnation } = await reportOf(driver, target, ({ follows }) => follows?.linkUp === false);
  const read = async () => {
    const outcome = await control(driver, masterTarget, maintenance({ kind: 'readLink', slave }));
    assert.ok(outcome.kind === 'linkRead');
    return outcome.end;
  };
  const before = await read();
  const reconnect = maintenance({
    kind: 'reconnect',
    expectedIncarnation: incarnation,
    upstreamAddress: master.address,
  });
  await control(driver, target, reconnect);
  const after = await eventually('the slave has reconnected', async () => {
    const link = await read();
    return link.connectionId !== null && link;
  });
  assert.deepEqual(
    [before.connectionId, after.login, after.fullResyncs],
    [null, 'valid', before.fullResyncs],
  );
  await controlDone(driver, target, REVOKE);
  assert.equal((await control(driver, target, reconnect)).kind, 'failed');
});

test('a denied handshake of a slave or a client library is no error of a program', async (t) => {
  const { driver, master, masterTarget } = await managedGroup(t, {
    slaves: 1,
    config: ['user own on nopass ~pollux:* +@stream'],
  });
  const denials = async (): Promise<number | undefined> => {
    const read = await control(
      driver,
      masterTarget,
      maintenance({ kind: 'readPrograms', withReceivers: false }),
    );
    return read.kind === 'programsRead' ? read.errors['NOPERM'] : assert.fail(read.kind);
  };
  const [before = 0, client] = [await denials(), master.client()];
  await assert.rejects(client.call('REPLCONF', 'listening-port', '1'), /NOPERM/);
  await assert.rejects(client.call('PSYNC', '?', '-1'), /NOPERM/);
  assert.equal(await denials(), before);
  await assert.rejects(client.call('CONFIG', 'REWRITE'), /NOPERM/);
  assert.equal(await denials(), before + 1);
  await client.call('AUTH', 'own', 'any');
  await assert.rejects(client.call('CLIENT', 'SETNAME', 'consumer'), /NOPERM/);
  assert.equal(await denials(), before + 1);
});

test("pollux's own inspection of a managed master is no error of a program", async (t) => {
  const { driver, masterTarget } = await managedGroup(t, { slaves: 1 });
  const read = async () => {
    const outcome = await control(
      driver,
      masterTarget,
      maintenance({ kind: 'readPrograms', withReceivers: false }),
    );
    return outcome.kind === 'programsRead' ? outcome : assert.fail(outcome.kind);
  };
  const before = await read();
  assert.equal(
    (await control(driver, masterTarget, { kind: 'inspect', proveWritable: false })).kind,
    'inspected',
  );
  const after = await read();
  assert.equal(after.errors['NOPERM'], before.errors['NOPERM']);
  assert.ok(after.denials.noPermission > before.denials.noPermission, 'the inspection was denied a command');
  // A server with a password has usually refused some logins long before.
  assert.equal(deniedToPrograms({ ...after.denials, noLogin: 500 }, { ...before.denials, noLogin: 500 }), 0);
});
