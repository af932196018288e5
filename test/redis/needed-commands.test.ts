/** Real servers with commands renamed or forbidden. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { epoch } from '../../src/core/primitives/identifiers.ts';
import { differencesOf, gapOf } from '../../src/core/promotion/server-differences.ts';
import { NEEDED_COMMANDS, OPTIONAL_COMMANDS } from '../../src/redis/needed-commands.ts';
import type { RedisDriverOptions } from '../../src/redis/redis-driver.ts';
import { eventually } from '../support/eventually.ts';
import {
  control,
  controlDone,
  createTestDriver,
  managedGroup,
  serverFor,
  targetOf,
} from '../support/redis-group.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

const NEEDED = NEEDED_COMMANDS.map(([name = '']) => name);
const OPTIONAL = OPTIONAL_COMMANDS.map(({ command: [name = ''] }) => name);
const without = (...names: readonly string[]): string[] => names.map((name) => `rename-command ${name} ""`);

async function commandsOfAServer(t: TestContext): Promise<string[]> {
  const listed = (await (await serverFor(t)).client().call('COMMAND', 'LIST')) as string[];
  return listed.filter((name) => !name.includes('|')).map((name) => name.toUpperCase());
}

async function findingsOn(
  t: TestContext,
  config: readonly string[],
  options: Partial<RedisDriverOptions> = {},
): Promise<string> {
  const server = await serverFor(t, { config });
  const outcome = await control(createTestDriver(t, options), targetOf(server, 'a'), { kind: 'inspect' });
  if (outcome.kind === 'failed') return outcome.detail;
  assert.ok(outcome.kind === 'inspected');
  const { problems, warnings = [] } = outcome.inspection;
  return [...problems, ...warnings].map(({ code, message }) => `${code}: ${message}`).join('\n');
}

test('every command that the source of the driver names is listed as needed or optional', async (t) => {
  const known = await commandsOfAServer(t);
  const files = (await walkFiles(repositoryRoot, 'src/redis')).filter((file) =>
    /(?<!needed-commands)\.ts$/.test(file),
  );
  const source = files.map((file) => readFileSync(join(repositoryRoot, file), 'utf8')).join('');
  // TYPE begins a filter of CLIENT LIST.
  const named = known.filter((name) => name !== 'TYPE' && new RegExp(`\\[\\s*'${name}'`).test(source));
  assert.ok(named.includes('REPLICAOF'));
  assert.deepEqual(
    named.filter((name) => ![...NEEDED, ...OPTIONAL].includes(name)),
    [],
  );
});

test('servers that know only the needed commands are prepared, followed, checked, moved and released', async (t) => {
  const config = without(...(await commandsOfAServer(t)).filter((name) => !NEEDED.includes(name)));
  const warned = [...(await findingsOn(t, config)).matchAll(/^(\w+): it does not know (\w+)/gm)];
  assert.deepEqual(
    warned.map(([, code, name]) => [code, name]),
    OPTIONAL.map((name) => ['optionalCommandMissing', name]),
  );
  const {
    driver,
    masterTarget,
    slaveTargets: [slave],
  } = await managedGroup(t, { slaves: 1, config });
  assert.ok(slave !== undefined);
  const revoke = { kind: 'revoke', killClients: true, prepare: false } as const;
  await controlDone(driver, masterTarget, { kind: 'pauseWrites', forMs: 1_000 });
  await controlDone(driver, masterTarget, revoke);
  const { incarnation: expectedIncarnation, offset: minimumOffset } = await controlDone(
    driver,
    slave,
    revoke,
  );
  const master = { members: [], producer: { syncSetVersion: 2, timeFence: null } };
  await controlDone(driver, slave, {
    kind: 'promote',
    epoch: epoch(2),
    expectedIncarnation,
    minimumOffset,
    ...master,
  });
  const checked = await control(driver, slave, {
    kind: 'check',
    expectedIncarnation,
    master,
    writeFile: false,
  });
  assert.deepEqual(checked.kind === 'checked' ? checked.check.findings : checked, []);
  assert.equal((await control(driver, slave, { kind: 'release' })).kind, 'done');
});

test('preflight names each needed command that is renamed, and repeats no password', async (t) => {
  for (const name of NEEDED) {
    const config = [`rename-command ${name} other-name`, 'requirepass sesame'];
    const found = await findingsOn(t, config, { applicationPassword: 'sesame' });
    assert.match(found, new RegExp(`^commandMissing: it does not know ${name}, which .* rename-command`));
    assert.doesNotMatch(found, /sesame/);
  }
});

test('a managed service is named as one, whether it removes dry runs or forbids them', async (t) => {
  for (const lines of [[], without('ACL'), ['user default on nopass ~* +@all -acl']]) {
    const found = await findingsOn(t, [...without('CONFIG', 'REPLICAOF', 'PSYNC'), ...lines]);
    assert.match(found, /^managedService: it does not know REPLICAOF, CONFIG, .*PSYNC.*--watch-only/);
  }
  assert.match(
    await findingsOn(t, ['user default on nopass ~* +@all -@admin']),
    /config\|get.*managed service.*--watch-only/,
  );
});

test("the operator's account needs the rights to prepare a server, and not those to control it", async (t) => {
  const lacking = (rules: string): Promise<string> =>
    findingsOn(t, [`user operator on nopass ~* &* +@all ${rules}`], {
      admin: { username: 'operator', password: 'any' },
    });
  assert.match(
    await lacking('-acl|setuser -config|rewrite'),
    /^commandForbidden: user operator may not run ACL SETUSER, CONFIG REWRITE,/,
  );
  assert.match(await lacking('-acl|dryrun'), /^commandForbidden: .* ACL DRYRUN,/);
  assert.doesNotMatch(await lacking('-replicaof'), /commandForbidden|missingPermission/);
});

test('a slave that lacks a write command of its master is named, and has a gap once it has dropped one', async (t) => {
  const master = await serverFor(t, { config: ['repl-diskless-sync-delay 0', ...without('FLUSHALL')] });
  const slave = await serverFor(t, {
    config: [`replicaof 127.0.0.1 ${master.port}`, 'rename-command XADD other', ...without('FLUSHALL')],
  });
  const driver = createTestDriver(t);
  const profileOf = async (server: typeof master) => {
    const outcome = await control(driver, targetOf(server, 'a'), { kind: 'inspect' });
    assert.ok(outcome.kind === 'inspected' && outcome.inspection.profile !== undefined);
    return outcome.inspection.profile;
  };
  const client = slave.client();
  await eventually('the slave has its link', async () => (await client.info()).includes('link_status:up'));
  const model = await profileOf(master);
  const before = await profileOf(slave);
  assert.deepEqual(
    differencesOf(model, before).map(({ what, cost }) => [what, cost]),
    [['XADD', 'data']],
  );
  assert.equal(gapOf(model, before), null);
  await master.client().pipeline().xadd('queue', '*', 'a', 'b').wait(1, 0).exec();
  assert.match(gapOf(model, await profileOf(slave)) ?? '', /rename-command has taken XADD from it/);
});
