/** What real tiers cannot be made to do on demand. test/real/applications.test.ts has the rest. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { json, startFakeNode } from '../../sdk/fake-node.ts';
import { runLine, type World } from '../run-against.ts';

const CREATION = { kind: 'application', name: 'shop', action: 'create', fields: [], notes: [] };
const OWNER = { name: 'team', by: 'team', role: 'owner', expiresWallMs: null };
const REFUSAL = { code: 'limitReached', message: 'The tier is full.' };

/** A busy machine adds lines such as `planning, 1 s ...`. */
const withoutProgress = (stderr: string): string => stderr.replaceAll(/^.*, \d+ s \.\.\.\n/gm, '');

/** Three environments, each on a node of its own. The apply fails in `canary`. */
async function environments(t: TestContext, scope = ['default/shop'], ofProduction: object = CREATION) {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-apply-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const start = async (name: string) => {
    const node = await startFakeNode(({ url: { pathname: path } }) => {
      if (path === '/v1/caller') return json({ token: { ...OWNER, scope }, readsNeedToken: false });
      const isPlan = path.startsWith('/v1/application-plans');
      const outcome = name === 'canary' ? { outcome: 'failed', refusal: REFUSAL } : { outcome: 'done' };
      return json({
        cluster: 'default',
        application: 'shop',
        isPlan,
        changes: [{ ...(name === 'prod-eu' ? ofProduction : CREATION), ...(!isPlan && outcome) }],
      });
    });
    t.after(() => node.stop());
    return node;
  };
  const nodes = {
    test: await start('test'),
    canary: await start('canary'),
    'prod-eu': await start('prod-eu'),
  };
  const file = join(directory, 'shop.yaml');
  const sections = Object.entries(nodes).map(([name, { url }]) => `  ${name}: { nodes: ["${url}"] }\n`);
  writeFileSync(
    file,
    `name: shop\nowner: team\ncontact: mail\nclass: S1\nenvironments:\n${sections.join('')}`,
  );
  return { file, nodes };
}

test('a failure stops the later environments, and the exit code says that the work broke off', async (t) => {
  const { file, nodes } = await environments(t);
  const env = { POLLUX_NODES: nodes.test.url };
  const { exit, stderr } = await runLine(['apply', file], { env });
  assert.equal(exit, 4);
  assert.equal(
    withoutProgress(stderr),
    `pollux: environment canary (cluster default), application shop: limitReached: The tier is full.
pollux: test applied, canary failed, prod-eu skipped; the same command continues where this one stopped\n`,
  );
  assert.equal(
    nodes['prod-eu'].requests.some(({ url }) => url.pathname === '/v1/applications'),
    false,
  );
  const printed = JSON.parse((await runLine(['apply', file, '--json'], { env })).stdout);
  assert.deepEqual(
    [printed.error, printed.environments.map(({ state }: { state: string }) => state)],
    [REFUSAL, ['applied', 'failed', 'skipped']],
  );
});

test('the general token goes to no node that only the file names', async (t) => {
  const { file, nodes } = await environments(t);
  const env = { POLLUX_NODES: nodes.test.url, POLLUX_TOKEN: 'general', POLLUX_TOKEN_OF_PROD_EU: 'own' };
  await runLine(['apply', file], { env });
  assert.deepEqual(
    Object.values(nodes).map(({ requests }) =>
      [...new Set(requests.map(({ authorization }) => authorization))].filter(Boolean),
    ),
    [['Bearer general'], [], ['Bearer own']],
  );
});

test("the token of another application's owner changes no environment", async (t) => {
  const { file } = await environments(t, ['default/billing']);
  const { exit, stdout, stderr } = await runLine(['apply', file]);
  assert.equal(exit, 1);
  assert.match(
    stdout + stderr,
    /owner of default\/billing\) may not change default\/shop.*no environment was changed/s,
  );
});

test('at a terminal, a move that closes a topic needs a yes before any environment changes', async (t) => {
  const move = { ...CREATION, kind: 'topic', name: 'clicks', action: 'update', closesOn: 'events' };
  const { file, nodes } = await environments(t, undefined, {
    ...move,
    notes: ['Warning: it will be closed.'],
  });
  const applies = () => nodes.test.requests.filter(({ url }) => url.pathname === '/v1/applications').length;
  const run = async (world: World, ...options: string[]) => {
    const before = applies();
    const environments = ['--environment', 'test', '--environment', 'prod-eu'];
    const { exit, stderr } = await runLine(['apply', file, ...environments, ...options], world);
    const isAsked = /it will be closed\.\nClose clicks on events .*\? \[y\/N\] /.test(stderr);
    return { exit, isAsked, isApplied: applies() > before };
  };
  for (const typed of ['', 'n', 'yellow'])
    assert.deepEqual(await run({ typed }), { exit: 1, isAsked: true, isApplied: false });
  assert.deepEqual(await run({ typed: 'y' }), { exit: 0, isAsked: true, isApplied: true });
  for (const ofScript of [
    () => run({}),
    () => run({ typed: 'n' }, '--json'),
    () => run({ typed: 'n', env: { CI: 'true' } }),
  ])
    assert.deepEqual(await ofScript(), { exit: 0, isAsked: false, isApplied: true });
  assert.deepEqual(await run({ typed: 'n' }, '--plan'), { exit: 0, isAsked: false, isApplied: false });
  assert.equal((await runLine(['apply', file, '--environment', 'test'], { typed: 'n' })).exit, 0);
});

test('--detailed-exitcode applies nothing, and says whether an apply would change something', async (t) => {
  const { file, nodes } = await environments(t, undefined, { ...CREATION, kind: 'topic', action: 'keep' });
  const drifted = await runLine(['apply', file, '--detailed-exitcode']);
  assert.deepEqual([drifted.exit, withoutProgress(drifted.stderr)], [5, '']);
  assert.match(drifted.stdout, /2 changes planned; nothing was changed/);
  assert.ok(nodes.test.requests.every(({ url }) => url.pathname !== '/v1/applications'));
  assert.equal((await runLine(['apply', file, '--detailed-exitcode', '--environment', 'prod-eu'])).exit, 0);
});

test('an outcome of a later release does not count as applied', async (t) => {
  const { file, nodes } = await environments(t);
  nodes.test.answerWith(({ url: { pathname: path } }) => {
    if (path === '/v1/caller')
      return json({ token: { ...OWNER, scope: ['default/shop'] }, readsNeedToken: false });
    const isPlan = path.startsWith('/v1/application-plans');
    const changes = [{ ...CREATION, ...(!isPlan && { outcome: 'parked' }) }];
    return json({ cluster: 'default', application: 'shop', isPlan, changes });
  });
  const { exit, stdout, stderr } = await runLine(['apply', file], { env: { POLLUX_NODES: nodes.test.url } });
  assert.equal(exit, 4);
  assert.match(stdout, /create \(parked\)/);
  assert.match(stderr, /test outcome unknown, canary skipped/);
});
