/** A real slave whose master is declared as `localhost`. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import type { ControlTarget } from '../../src/core/promotion/control.ts';
import { control, controlDone, managedGroup, reportOf } from '../support/redis-group.ts';

async function namedMaster(t: TestContext) {
  const { driver, master, masterTarget, slaveTargets } = await managedGroup(t, { slaves: 1 });
  const plain = must(slaveTargets[0], 'a slave');
  const name = `localhost:${master.port}`;
  const { incarnation: expectedIncarnation } = await reportOf(driver, plain);
  const knowing = (resolved?: { ip: string; isCurrent: boolean }): ControlTarget => ({
    ...plain,
    accounts: {
      version: 1,
      fileVersion: 1,
      requestedUntilWallMs: null,
      upstreams: [{ replica: masterTarget.replica, address: name, resolved }],
    },
  });
  return {
    driver,
    master,
    masterTarget,
    name,
    knowing,
    /** The address that Redis itself shows. */
    followed: async () => (await reportOf(driver, plain)).follows?.address,
    linked: () => reportOf(driver, plain, ({ follows }) => follows?.linkUp === true),
    attach: (target: ControlTarget) =>
      controlDone(driver, target, { kind: 'attach', expectedIncarnation, masterAddress: name }),
    maintain: (target: ControlTarget, kind: 'followIp' | 'reconnect') =>
      control(driver, target, { kind: 'upkeep', task: { kind, expectedIncarnation, upstreamAddress: name } }),
  };
}

test('a slave is given only a current IP address, and is reported with the name', async (t) => {
  const { driver, master, name, knowing, followed, attach } = await namedMaster(t);
  const current = knowing({ ip: '127.0.0.1', isCurrent: true });
  await attach(knowing({ ip: '127.0.0.1', isCurrent: false }));
  assert.equal(await followed(), name);
  assert.equal((await attach(current)).follows?.address, name);
  assert.equal(await followed(), master.address);
  assert.equal((await reportOf(driver, current)).follows?.address, name);
});

test('a restored tier, which has no address on record, recognises the address at which it reaches the master', async (t) => {
  const { driver, masterTarget, name, knowing } = await namedMaster(t);
  await reportOf(driver, { ...masterTarget, address: name });
  assert.equal((await reportOf(driver, knowing())).follows?.address, name);
});

test('a slave that gets no link to the IP address is given the name', async (t) => {
  const { name, knowing, followed, attach, maintain } = await namedMaster(t);
  const wrong = knowing({ ip: '127.0.0.2', isCurrent: true });
  await attach(wrong);
  await maintain(wrong, 'reconnect');
  assert.equal(await followed(), name);
});

test('a slave that was fenced meanwhile is not moved to the IP address', async (t) => {
  const { driver, knowing, linked, maintain } = await namedMaster(t);
  const current = knowing({ ip: '127.0.0.1', isCurrent: true });
  await linked();
  assert.equal((await maintain(current, 'followIp')).kind, 'done');
  await controlDone(driver, current, { kind: 'revoke', killClients: false, prepare: false });
  assert.equal((await maintain(current, 'followIp')).kind, 'failed');
});
