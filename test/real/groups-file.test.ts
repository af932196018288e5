/**
 * Tests `pollux group apply`, and that a Redis user created by hand is noticed soon. The tier has so many
 * groups that its regular checks of a server are minutes apart.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround, taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';

longFile('operations');

const ROOT = { username: 'pollux-root', password: 'for-tests-only' };
const SITES = ['idc-a', 'idc-b', 'idc-b'];

let ground: Ground;
let servers: RedisServer[];

const places = (): string[] => servers.map(({ port }, at) => `127.0.0.1:${port}@${SITES[at]}`);

function apply(changes: object, options = ''): Promise<string> {
  const file = join(ground.tier.directory, 'groups.yaml');
  writeFileSync(
    file,
    JSON.stringify({
      groups: {
        carts: { servers: places(), use: 'queue', access: { passwordFile: 'password' }, ...changes },
      },
    }),
  );
  return operate(ground, `group apply${options}`, file);
}

before(async () => {
  ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  servers = await Promise.all(SITES.map(() => startRedis({ config: [`requirepass ${ROOT.password}`] })));
  writeFileSync(join(ground.tier.directory, 'password'), `${ROOT.password}\n`);
  for (let nth = 0; nth < 100; nth += 1) {
    const replicas = SITES.map((site, at) => ({
      site,
      endpoints: { client: `127.0.${at + 1}.${nth + 1}:1` },
    }));
    taken(
      await ground.admin.call('groupAdd', {
        query: { cluster: 'others' },
        body: { name: `filler-${nth}`, kind: 'http', replicas },
      }),
      'a group',
    );
  }
});
after(async () => {
  await ground?.close();
  await Promise.all(servers.map((server) => server.stop()));
});

test('a file declares a group and changes it, and a plan or a problem changes nothing', async () => {
  await assert.rejects(apply({ polcy: 'all' }), /groups.yaml:1:\d+: groups.carts.polcy: .*policy/);
  await assert.rejects(apply({ access: {} }), /cannot be inspected.*nothing was changed/s);
  assert.match(
    await apply({}, ' --plan'),
    /\+ group carts\n.*becomes the master.*left as they are: orders-a\n/s,
  );
  assert.match(await apply({}), /\+ group carts: done/);
  assert.match(await apply({}), /1 group in the file, 0 with differences/);
  assert.match(
    await apply({ servers: places().slice(0, 2) }),
    /not in the file, and stays.*--remove-server carts-3/,
  );
  await assert.rejects(apply({ redis: { maxmemory: '2 GB' } }), /redis.maxmemory: has to be a size/);
  assert.match(await apply({ cooldownMs: 0 }), /~ group carts: done\n +cooldownMs: 60000 -> 0/);
  assert.equal((await ground.group('carts')).cooldownMs, 0);
});

test('an apply does not undo the degrade that keeps writes flowing, until the operator confirms it', async () => {
  const [, ...remote] = servers;
  await Promise.all(remote.map((server) => server.kill()));
  await operate(ground, 'group set carts --on-shortage degrade');
  await eventually('the master acknowledges alone', async () => {
    const group = await ground.group('carts');
    return group.waitCount === 0 || assert.fail(JSON.stringify(group));
  });
  const refusal = await apply({}).then(assert.fail, String);
  assert.equal((await ground.group('carts')).onShortage, 'degrade');
  const [, confirmation = ''] = /would stop the group's writes.*first run: pollux (.*)/.exec(refusal) ?? [];
  await operate(ground, confirmation);
  assert.match(await apply({}), /0 with differences/);
  await Promise.all(remote.map((server) => server.start()));
  await eventually('the slaves are back', async () =>
    (await ground.group('carts')).replicas.every(({ caughtUp }) => caughtUp),
  );
});

test('a user made by hand is noticed within a minute, and stays on record when master and leader are lost', async (t) => {
  const [master = assert.fail()] = servers;
  const client = master.client(ROOT);
  const checks = async () => /cmdstat_acl\|list:calls=\d+/.exec(await client.info('commandstats'))?.[0];
  await eventually(
    'no check has come for longer than two counts are apart',
    async () => (await checks()) === (await sleep(25_000).then(checks)),
    120_000,
  );
  const startedMs = performance.now();
  await client.call('ACL', 'SETUSER', 'newapp', 'on', '>secret', '~*', '+@read');
  for (const { httpUrl } of ground.tier.nodes)
    await eventually(
      'both slaves are named',
      async () => {
        const alerts = await (await fetch(`${httpUrl}/v1/alerts`)).text();
        assert.equal(alerts.match(/user newapp is missing/g)?.length, 2, alerts);
      },
      60_000,
    );
  t.diagnostic(`noticed after ${Math.round(performance.now() - startedMs)} ms`);
  await Promise.all([(await ground.tier.leader()).kill(), master.kill()]);
  await eventually('the record names the user', async () =>
    /differed from the former master.*user newapp/.test(
      JSON.stringify(await ground.admin.call('historyList', { query: { group: 'carts' } })),
    ),
  );
});
