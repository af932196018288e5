/** Which logins the driver offers to a real server, by the accounts that the leader names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ControlOutcome, ControlTarget } from '../../src/core/promotion/control.ts';
import { ownerLogin } from '../../src/redis/control-connection.ts';
import { control, controlDone, createTestDriver, serverFor, targetOf } from '../support/redis-group.ts';
import type { RedisServer } from '../support/redis-server.ts';

const PREPARE = { kind: 'revoke', killClients: false, prepare: true } as const;
const FENCE = { ...PREPARE, prepare: false } as const;
const REQUESTED = Number.MAX_SAFE_INTEGER;
const CONFIG = { config: ['requirepass right'] };

const own = (server: RedisServer, id: string, requestedUntilWallMs: number | null = null): ControlTarget => ({
  ...targetOf(server, id),
  accounts: { version: 2, fileVersion: 2, requestedUntilWallMs, upstreams: [] },
});
const said = (outcome: ControlOutcome): string => (outcome.kind === 'failed' ? outcome.detail : outcome.kind);

test("the operator's login prepares a server only during the request, and the server obeys under one id", async (t) => {
  const server = await serverFor(t, CONFIG);
  const driver = createTestDriver(t, { applicationPassword: 'right' });
  assert.match(said(await control(driver, own(server, 'a', 1), PREPARE)), /NOAUTH.*add it again/);
  await controlDone(driver, own(server, 'a', REQUESTED), PREPARE);
  assert.match(said(await control(driver, own(server, 'b'), FENCE)), /^notPrepared/);
  assert.match(
    said(await control(driver, own(server, 'b'), { kind: 'inspect' })),
    /group name and replica id/,
  );
});

test("outside of a request, the operator's login goes out only behind a certificate that is verified", () => {
  const owner = { username: 'admin', password: 'right' };
  const logins = [null, { rejectUnauthorized: false }, {}].map((tls) =>
    ownerLogin({ steeringSecret: '', owner, tls }, false),
  );
  assert.deepEqual(logins, [null, null, owner]);
});

test('a server of version 1 is not offered its password, unless an operator adds it', async (t) => {
  const server = await serverFor(t, CONFIG);
  const driver = createTestDriver(t, { applicationPassword: 'right' });
  await controlDone(driver, targetOf(server, 'a'), PREPARE);
  assert.match(said(await control(driver, own(server, 'a'), FENCE)), /^notPrepared/);
  const looked = await control(driver, own(server, 'a'), { kind: 'inspect', proveWritable: true });
  assert.deepEqual(looked.kind === 'inspected' && looked.inspection.problems, []);
  await controlDone(driver, own(server, 'a', REQUESTED), PREPARE);
  assert.match(said(await control(driver, targetOf(server, 'a'), FENCE)), /^notPrepared/);
});

test('a server that has lost its probe user is probed as its keeper', async (t) => {
  const server = await serverFor(t, { config: [...CONFIG.config, 'user admin on >right +@all'] });
  const driver = createTestDriver(t, { applicationPassword: 'right' });
  await controlDone(driver, own(server, 'a', REQUESTED), PREPARE);
  await server.client({ username: 'admin', password: 'right' }).call('ACL', 'DELUSER', 'pollux-probe');
  assert.equal((await driver.probeFresh(own(server, 'a'), 10_000)).outcome.kind, 'answered');
});
