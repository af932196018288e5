import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ServerAccounts } from '../../src/core/state/groups/accounts.ts';
import { control, controlDone, createTestDriver, serverFor, targetOf } from '../support/redis-group.ts';
import { repositoryRoot } from '../support/repository.ts';

const PREPARE = { kind: 'revoke', killClients: false, prepare: true } as const;
const SHOP = 'user shop on >for-tests-only ~shop:* +@read (~cart:* +set)';

async function serverWith(t: TestContext, usersIn: ServerAccounts['usersIn'], config: readonly string[]) {
  const server = await serverFor(t, { config });
  const accounts = {
    version: 2,
    fileVersion: 2,
    requestedUntilWallMs: null,
    upstreams: [],
    usersIn,
  } as const;
  return { server, driver: createTestDriver(t), target: { ...targetOf(server, 'a'), accounts } };
}

test('users keep their own lines if the operator says so', async (t) => {
  const { server, driver, target } = await serverWith(t, 'main-file', [SHOP]);
  await controlDone(driver, target, PREPARE);
  assert.match(server.fileText(), /^user shop /m);
  assert.doesNotMatch(server.fileText(), /pollux-saved/);
});

test('saved users survive a second preparation, and come back with the fence after a restart', async (t) => {
  const { server, driver, target } = await serverWith(t, 'unknown', [SHOP]);
  for (let times = 0; times < 2; times++) {
    await controlDone(driver, target, PREPARE);
    assert.doesNotMatch(server.fileText(), /^user shop /m);
    await server.kill();
    await server.start();
  }
  const fenced = await control(driver, target, { ...PREPARE, prepare: false });
  assert.deepEqual(fenced.kind === 'done' && [fenced.includedUsers, fenced.wasUnfenced], [[], false]);
  assert.equal(await server.client().auth('shop', 'for-tests-only'), 'OK');
  assert.match(server.fileText(), /^user shop .*\(~cart:\* .*\+set\)/m);
});

test('a deposed leader stays out after its successor has written the file', async (t) => {
  const { server, driver, target } = await serverWith(t, 'unknown', [SHOP]);
  await controlDone(driver, target, PREPARE);
  await server.kill();
  await server.start();
  await controlDone(createTestDriver(t), target, { kind: 'restoreUsers' }, 2);
  assert.match(server.fileText(), /^user shop /m);
  const late = await control(createTestDriver(t), target, { ...PREPARE, prepare: false }, 1);
  assert.equal(late.kind === 'failed' && late.reason, 'superseded');
});

test('the break-glass page restores saved users without pollux', async (t) => {
  const server = await serverFor(t, { config: [SHOP.replace('shop', 'pollux-saved:shop')] });
  const page = readFileSync(join(repositoryRoot, 'docs/guides/break-glass.md'), 'utf8');
  const block = /```sh users\n([^`]*)```/.exec(page)?.[1];
  execFileSync('bash', ['-c', `SERVERS=${server.port}; by_hand() { redis-cli -p "$@"; }; ${block}`]);
  assert.deepEqual(await server.client().call('ACL', 'USERS'), ['default', 'shop']);
  assert.equal(await server.client().auth('shop', 'for-tests-only'), 'OK');
});

test('a default that is said to be included is refused before its file is written', async (t) => {
  const { server, driver, target } = await serverWith(t, 'include', [
    'user default on nopass ~* &* +@all -keys',
  ]);
  const text = server.fileText();
  const looked = await control(driver, target, { kind: 'inspect', proveWritable: true });
  assert.equal(looked.kind === 'inspected' && looked.inspection.problems[0]?.code, 'defaultMayBeIncluded');
  assert.equal(server.fileText(), text);
});

test('a server without users of its own gets no warning about them', async (t) => {
  const { driver, target } = await serverWith(t, 'unknown', []);
  const looked = await control(driver, target, { kind: 'inspect' });
  assert.ok(looked.kind === 'inspected');
  assert.doesNotMatch(JSON.stringify(looked.inspection.warnings ?? []), /MayBeIncluded/);
});
