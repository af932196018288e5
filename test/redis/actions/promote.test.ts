import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch, incarnation, replicaId } from '../../../src/core/primitives/identifiers.ts';
import type { ControlAction } from '../../../src/core/promotion/control.ts';
import { control, controlDone, managedGroup, reportOf } from '../../support/redis-group.ts';

const REVOKE = { kind: 'revoke', killClients: false, prepare: false } as const;

test('a fenced member becomes master, the others follow it without a full resync', async (t) => {
  const { driver, master, slaves, slaveTargets, masterTarget, memberIds } = await managedGroup(t);
  const [first, second] = slaveTargets;
  const [firstServer, secondServer] = slaves;
  assert.ok(first && second && firstServer && secondServer);
  const old = await reportOf(driver, masterTarget);
  assert.equal(old.connectedSlaves, 2);
  await master.kill();
  const [read, other] = await Promise.all([
    controlDone(driver, first, REVOKE),
    controlDone(driver, second, REVOKE),
  ]);
  const promote: ControlAction = {
    kind: 'promote',
    epoch: epoch(2),
    expectedIncarnation: read.incarnation,
    minimumOffset: read.offset,
    members: memberIds.slice(1),
    producer: { syncSetVersion: 2, timeFence: null },
  };
  const promoted = await controlDone(driver, first, promote);
  assert.equal(promoted.role, 'master');
  assert.notEqual(promoted.lineage, old.lineage);
  assert.equal(promoted.secondLineage, old.lineage);
  assert.equal(promoted.secondOffset, read.offset);
  await controlDone(driver, second, {
    kind: 'attach',
    expectedIncarnation: other.incarnation,
    masterAddress: first.address,
  });
  await reportOf(
    driver,
    second,
    (report) => report.follows?.linkUp === true && report.lineage === promoted.lineage,
  );
  const producer = firstServer.client({ username: 'w-2', password: 'any' });
  await producer.set('a', '1');
  assert.equal(await producer.wait(1, 5_000), 1);
  const onePartialResync = /sync_full:0\r\nsync_partial_ok:1\r/;
  assert.match(await firstServer.client().info('stats'), onePartialResync);

  const again = await controlDone(driver, first, promote);
  assert.equal(again.lineage, promoted.lineage, 'a repeated promotion starts no new lineage');
  await producer.set('a', '2');
  assert.equal(await producer.wait(1, 5_000), 1, 'nor is a producer cut off');
  assert.match(await firstServer.client().info('stats'), onePartialResync, 'nor a member');
});

test('the lineage of a first epoch is the one that its members get', async (t) => {
  const { driver, promoted, slaveTargets } = await managedGroup(t, { slaves: 1 });
  const [slave] = slaveTargets;
  assert.ok(slave);
  assert.equal((await reportOf(driver, slave)).lineage, promoted.lineage);
});

test('who followed the candidate before is cut off and cannot come back', async (t) => {
  const { driver, slaves, slaveTargets, memberIds } = await managedGroup(t);
  const [first, second] = slaveTargets;
  const [firstServer] = slaves;
  assert.ok(first && second && firstServer);
  const read = await controlDone(driver, first, REVOKE);
  const below = await controlDone(driver, second, REVOKE);
  await controlDone(driver, first, {
    kind: 'grant',
    expectedIncarnation: read.incarnation,
    members: memberIds.slice(1),
    producer: null,
  });
  await controlDone(driver, second, {
    kind: 'attach',
    expectedIncarnation: below.incarnation,
    masterAddress: first.address,
  });
  const promoted = await controlDone(driver, first, {
    kind: 'promote',
    epoch: epoch(2),
    expectedIncarnation: read.incarnation,
    minimumOffset: read.offset,
    members: [replicaId('somebody-else')],
    producer: { syncSetVersion: 2, timeFence: null },
  });
  assert.equal(promoted.connectedSlaves, 0);
  const producer = firstServer.client({ username: 'w-2', password: 'any' });
  await producer.set('a', '1');
  assert.equal(await producer.wait(1, 1_500), 0);
});

test('another process, a smaller offset or a server that is not fenced is a mismatch', async (t) => {
  const { driver, slaveTargets } = await managedGroup(t, { slaves: 1 });
  const [target] = slaveTargets;
  assert.ok(target);
  const running = await reportOf(driver, target);
  const promote = {
    kind: 'promote',
    epoch: epoch(2),
    expectedIncarnation: running.incarnation,
    minimumOffset: 0n,
    members: [],
    producer: { syncSetVersion: 2, timeFence: null },
  } as const;
  const detailOf = async (action: ControlAction): Promise<string> => {
    const outcome = await control(driver, target, action);
    assert.equal(outcome.kind === 'failed' && outcome.reason, 'mismatch');
    return outcome.kind === 'failed' ? outcome.detail : '';
  };
  assert.match(await detailOf(promote), /^notFenced: /);
  const revoked = await controlDone(driver, target, REVOKE);
  assert.match(
    await detailOf({ ...promote, expectedIncarnation: incarnation('other') }),
    /^otherIncarnation: /,
  );
  assert.match(await detailOf({ ...promote, minimumOffset: revoked.offset + 1n }), /^behind: /);
  assert.equal((await reportOf(driver, target)).role, 'slave');
});
