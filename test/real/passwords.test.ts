/** Users and passwords through the life of a group. Each test has servers of its own under one tier. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { runLine, type Said } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { post, receive, startGateway } from '../support/gateway.ts';
import { isWhole } from '../support/ground.ts';
import { serverFor } from '../support/redis-group.ts';
import { acceptedPasswords, callAs } from '../support/redis-logins.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { type Condition, ELECTION, repeatOn } from '../support/repeat-on.ts';
import { startTier, type Tier } from '../support/tier.ts';

const NOT_SETTLED: Condition = {
  because: 'the last change of the group was not over, or a slave was behind',
  pattern: /busy|notCaughtUp/,
};

const OLD = 'the-old-password';
const NEW = 'the "new" pässword';
const ADMIN = { username: 'admin', password: OLD };
const CONFIG = [
  'repl-diskless-sync-delay 0',
  `requirepass ${OLD}`,
  `masterauth ${OLD}`,
  `user admin on >${OLD} ~* &* +@all`,
];
const NEW_HASH = createHash('sha256').update(NEW).digest('hex');

let tier: Tier;

const pollux = (line: string): Promise<Said> =>
  runLine(line.split(' '), { env: { POLLUX_TOKEN: tier.token, POLLUX_NODES: tier.urls.join(','), NEW } });

/** On a busy machine the leader may just be another one, or a slave may be behind. */
const printed = (line: string): Promise<string> =>
  repeatOn([ELECTION, NOT_SETTLED], async () => {
    const { exit, stdout, stderr } = await pollux(line);
    assert.equal(exit, 0, stdout + stderr);
    return stdout;
  });

const groupOf = async (name: string) =>
  groupDetailSchema.parse((await tier.call('GET', `/v1/groups/${name}`)).body);
const whole = (name: string) => eventually(`${name} is whole`, async () => isWhole(await groupOf(name)));
const valid = (server: RedisServer, user = 'default') => acceptedPasswords(server, user, [OLD, NEW]);
const producerOf = async (name: string) => `w-${(await groupOf(name)).syncSets.at(-1)?.version}`;

async function serversOf(t: TestContext, name: string, ofMaster: readonly string[] = []) {
  const master = await serverFor(t, { config: [...CONFIG, ...ofMaster] });
  const slave = await serverFor(t, { config: CONFIG });
  const replicas = `--server ${master.address}@idc-a --server ${slave.address}@idc-b`;
  return { master, slave, add: `group add ${name} ${replicas} --on-shortage degrade --detection 5s` };
}

async function managed(t: TestContext, name: string) {
  const servers = await serversOf(t, name);
  await printed(servers.add);
  await whole(name);
  return servers;
}

async function restartMaster(name: string, master: RedisServer): Promise<void> {
  await master.kill();
  await eventually(
    'the slave is promoted',
    async () => (await groupOf(name)).master?.replica === `${name}-2`,
  );
  await master.start();
  await whole(name);
}

before(async () => {
  const password = { environment: 'OLD' };
  const redis = {
    steeringSecret: { file: 'steering-secret' },
    applicationPassword: password,
    admin: { username: 'admin', password },
  };
  tier = await startTier({ configuration: { redis }, environment: { OLD } });
});
after(() => tier?.close());

describe('a changed password', { concurrency: true }, () => {
  it('makes a gateway unhealthy, with an alert, until its file has it', async (t) => {
    const { master } = await managed(t, 'gated');
    await printed('topic add gated --queues gated=1');
    await printed('consumer-group add gated --topic gated');
    const file = join(tier.directory, 'brokers.json');
    writeFileSync(file, JSON.stringify({ password: OLD }));
    const gateway = await startGateway(tier, '--brokers-file', file);
    t.after(() => gateway.process.kill());
    const topicUrl = `${gateway.url}/v1/topics/gated`;
    const groupUrl = `${topicUrl}/consumer-groups/gated`;
    const sends = async () =>
      (await post(`${topicUrl}/messages`, tier.token, { body: 'order' })).status === 200;
    const health = async () => (await fetch(`${gateway.url}/healthz`)).text();
    const isAlerted = async () =>
      JSON.stringify((await tier.call('GET', '/v1/alerts')).body).includes('gatewayLockedOut');
    await eventually('the gateway sends', sends);

    await printed('group password change gated --from-env NEW --keep-old 0');
    writeFileSync(file, '{ "password": ');
    const producer = await producerOf('gated');
    await eventually(
      'the old password has ended',
      async () => !(await valid(master, producer)).includes(OLD),
    );
    // The consumer's refused connection makes the gateway try its login before the next routine check.
    assert.deepEqual(await receive(groupUrl, tier.token, {}), []);
    await eventually('the tier has an alert', isAlerted);
    assert.match(await health(), /brokers of gated refuse this gateway's login/);
    assert.equal((await fetch(`${gateway.url}/readyz`)).status, 200);

    writeFileSync(file, JSON.stringify({ password: NEW }));
    await eventually('the alert is cleared', async () => !(await isAlerted()));
    assert.equal(await health(), '{"ok":true}');
    await eventually('the gateway sends again', sends);
    await eventually('the gateway reads', async () => (await receive(groupUrl, tier.token, {})).length > 0);
    assert.doesNotMatch(gateway.process.printed(), new RegExp(`pässword|${OLD}`));
  });

  it('is valid beside the old one, then alone, also on a master that restarts', async (t) => {
    const { master, slave } = await managed(t, 'both');
    const said = await printed('group password change both --from-env NEW');
    assert.match(await printed('group password list both'), /^default +2 .*Z +- +both-1$/m);
    assert.match(
      said,
      /both-1: in memory, .*pollux group switchover both.*\n {2}both-2: in memory and in its file/,
    );
    for (const server of [master, slave]) assert.deepEqual(await valid(server), [OLD, NEW]);
    assert.deepEqual(await valid(master, await producerOf('both')), [OLD, NEW]);
    assert.deepEqual(
      [master, slave].map((server) => server.fileText().includes(NEW_HASH)),
      [false, true],
    );

    await printed('group password finish both');
    assert.deepEqual(await valid(master, await producerOf('both')), [NEW]);
    await restartMaster('both', master);
    for (const server of [master, slave]) assert.deepEqual(await valid(server), [NEW]);
    assert.deepEqual(await valid(slave, await producerOf('both')), [NEW]);
    await eventually('the old master has it in its file', () => master.fileText().includes(NEW_HASH));

    const backup = join(tier.directory, 'backup');
    await printed(`tier backup ${backup}`);
    const state = readFileSync(backup, 'utf8');
    assert.match(state, /formerPasswords/);
    const kept = [state, said, ...tier.nodes.map(({ logFile }) => readFileSync(logFile, 'utf8'))].join();
    assert.doesNotMatch(kept, new RegExp(`pässword|${NEW_HASH}|${OLD}`));
  });

  it('outlives a release, although the nodes are configured with the old one', async (t) => {
    const { master, slave } = await managed(t, 'released');
    for (const user of ['default', 'admin'])
      await printed(`group password change released --user ${user} --from-env NEW --keep-old 0`);
    await printed('group release released');
    for (const server of [master, slave]) {
      await eventually('its file is given back', () => !server.fileText().includes('pollux-keeper'));
      assert.match(server.fileText(), /^requirepass .*new/m);
      await server.kill();
      await server.start();
      assert.deepEqual([await valid(server), await valid(server, 'admin')], [[NEW], [NEW]]);
    }
    await eventually('the slave replicates', async () =>
      String(await callAs(slave, { ...ADMIN, password: NEW }, 'INFO')).includes('master_link_status:up'),
    );
  });

  it('is kept where somebody sets it by hand on all servers', async (t) => {
    const { master, slave } = await managed(t, 'manual');
    for (const server of [master, slave]) await server.client(ADMIN).config('SET', 'requirepass', NEW);
    await eventually('the slave has it in its file', () => slave.fileText().includes(NEW_HASH));
    await restartMaster('manual', master);
    assert.deepEqual(await valid(master), [NEW]);
    assert.deepEqual(await valid(slave, await producerOf('manual')), [NEW]);
  });
});

it('a user of the master alone refuses the group, or is carried over', async (t) => {
  const { slave, add } = await serversOf(t, 'carried', [
    `user shop on #${NEW_HASH} ~shop:* +@read (~log +get)`,
  ]);
  const plan = await pollux(`${add} --plan`);
  assert.equal(plan.exit, 1);
  assert.match(plan.stdout + plan.stderr, /carried-2.*user shop.*--align-settings/);
  assert.doesNotMatch((await pollux(`${add} --plan --json`)).stdout, new RegExp(`${NEW_HASH}|"v1\\.`));
  await printed(`${add} --align-settings`);
  await slave.kill();
  await slave.start();
  const shop = { username: 'shop', password: NEW };
  await eventually('the user is back', async () => (await callAs(slave, shop, 'GET log')) === null);
  await assert.rejects(callAs(slave, shop, 'GET other'), /NOPERM/);

  const unknown = await pollux('group password change carried --user nobody --from-env NEW');
  assert.match(unknown.stderr, /no such user.*\n.*\n {2}expected: admin, default, shop/);
  const mistaken = await pollux(`group password change carried ${OLD} --from-env NEW`);
  assert.match(mistaken.stderr, /Argument 2 is no group/);
});
