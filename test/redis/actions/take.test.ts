import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import type { DriverPort } from '../../../src/core/node/ports.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import type { ControlTarget } from '../../../src/core/promotion/control.ts';
import type { ServerIdentity } from '../../../src/core/promotion/identity.ts';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { control, controlDone, createTestDriver, serverFor, targetOf } from '../../support/redis-group.ts';
import type { RedisServer } from '../../support/redis-server.ts';

const IDENTIFY = { kind: 'identify', isRequested: false } as const;

const declared = (server: RedisServer): ControlTarget => ({
  ...targetOf(server, 'a'),
  accounts: {
    version: 2,
    fileVersion: 2,
    requestedUntilWallMs: null,
    upstreams: [],
    tier: { id: 'one', claim: null },
  },
});

async function identityOf(driver: DriverPort, server: RedisServer): Promise<ServerIdentity> {
  const outcome = await control(driver, declared(server), IDENTIFY);
  assert.ok(outcome.kind === 'identified', inspect(outcome));
  return outcome.identity;
}

const takeOf = ({ report }: ServerIdentity) =>
  ({
    kind: 'take',
    expectedIncarnation: report.incarnation,
    keepsRole: false,
    isRequested: false,
    formerNames: [],
  }) as const;

test('an open server gives no evidence until it is taken', async (t) => {
  const server = await serverFor(t);
  const driver = createTestDriver(t);
  const probed = async () => (await driver.probeFresh(declared(server), WAIT_LIMIT_MS)).outcome.kind;
  assert.equal(await probed(), 'refused');
  await controlDone(driver, declared(server), takeOf(await identityOf(driver, server)));
  assert.equal(await probed(), 'answered');
});

test('another process than the identified one is not touched', async (t) => {
  const server = await serverFor(t);
  const driver = createTestDriver(t);
  const take = takeOf(await identityOf(driver, server));
  await server.kill();
  await server.start();
  assert.match(inspect(await control(driver, declared(server), take)), /otherIncarnation/);
  assert.deepEqual(await server.client().call('ACL', 'USERS'), ['default']);
});

test('a server that cannot write its file is fenced all the same', async (t) => {
  const server = await serverFor(t, { withFile: false });
  const driver = createTestDriver(t);
  const take = takeOf(await identityOf(driver, server));
  assert.match(inspect(await control(driver, declared(server), take)), /noConfigFile/);
  await assert.rejects(server.client().set('k', '1'), /READONLY/);
});

test("the operator's password goes out unasked only where addresses are trusted", async (t) => {
  const server = await serverFor(t, { config: ['requirepass right'] });
  const wary = createTestDriver(t, { applicationPassword: 'right' });
  assert.match(inspect(await control(wary, declared(server), IDENTIFY)), /NOAUTH/);
  const trusting = createTestDriver(t, { applicationPassword: 'right', trustAddresses: true });
  const report = await controlDone(trusting, declared(server), takeOf(await identityOf(trusting, server)));
  assert.equal(report.role, 'slave');
});

for (const appendOnly of ['yes', 'no'])
  test(`keys from disk are not mistaken for first writes, with appendonly ${appendOnly}`, async (t) => {
    const server = await serverFor(t, { config: [`appendonly ${appendOnly}`, 'appendfsync always'] });
    const driver = createTestDriver(t);
    const { accounts: _open, ...target } = declared(server);
    await new Promise<void>((seen) => {
      driver.onObservation(({ outcome }) => outcome.kind === 'answered' && seen());
      driver.watch([
        { ...target, kind: 'redis', site: siteName('idc-a'), watchOnly: false, detectionMs: 1_000 },
      ]);
    });
    await server.client().set('k', '1');
    assert.equal((await identityOf(driver, server)).hasJustStartedEmpty, appendOnly === 'no');
    await server.client().save();
    await server.kill();
    await server.start();
    assert.equal((await identityOf(driver, server)).hasJustStartedEmpty, false);
  });
