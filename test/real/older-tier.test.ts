/**
 * A tier from before 0.6.0 cannot be upgraded one node at a time. These tests take the changelog's other way: all three
 * nodes are stopped, and started with this build. An application writes to the tier's Redis group meanwhile.
 */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { LAST_RELEASE } from '../released/releases.ts';
import { eventually } from '../support/eventually.ts';
import { declareTopic, type GroundServer, isWhole, operate, TOPIC } from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { polluxEntry, runPollux } from '../support/pollux-process.ts';
import { buildFormer, whyNoFormer } from './former-build.ts';
import { type Login, standIn, usersLetIn } from './stand-in.ts';
import { GROUP, UpgradedTier } from './upgraded-tier.ts';

const WRITTEN = 'written';
const WAIT_MS = 1_000;
const PAUSE_BETWEEN_WRITES_MS = 10;
/** Several rounds of every node. */
const LOGINS_OBSERVED = 30;
/** The ids of Stream entries that are years older than the default retention. */
const OLD_ENTRIES = ['1600000000000-0', '1600000000001-0', '1600000000002-0'];

/** Adds numbers to a set at one master, and remembers those that WAIT has confirmed for all its slaves. */
class Writer {
  readonly confirmed: string[] = [];
  readonly #writing: Promise<void>;
  #goesOn = true;

  constructor(master: GroundServer, slaves: number) {
    this.#writing = this.#write(master, slaves);
  }

  async #write({ id, redis }: GroundServer, slaves: number): Promise<void> {
    const client = redis.client();
    for (let number = 0; this.#goesOn; number += 1) {
      const member = `${id} ${number}`;
      const copies = await client
        .sadd(WRITTEN, member)
        .then(() => client.wait(slaves, WAIT_MS))
        .catch(() => 0);
      if (copies >= slaves) this.confirmed.push(member);
      await sleep(PAUSE_BETWEEN_WRITES_MS);
    }
    client.disconnect();
  }

  async writesOn(): Promise<void> {
    const before = this.confirmed.length;
    await eventually('further writes are confirmed', () => this.confirmed.length >= before + 3);
  }

  stop(): Promise<void> {
    this.#goesOn = false;
    return this.#writing;
  }
}

async function tierOf(t: TestContext, release: string) {
  const former = buildFormer(release);
  const tier = await UpgradedTier.start(former.entry);
  const writer = new Writer(await tier.master(), 2);
  t.after(() => writer.stop().finally(() => tier.close()));
  await writer.writesOn();
  return { former, tier, writer };
}

async function restartAllWithThisBuild({ nodes, programs }: UpgradedTier, writer: Writer): Promise<void> {
  await Promise.all(nodes.map((node) => node.stop()));
  await writer.writesOn();
  const checked = await runPollux(['serve', '--config', nodes[0].configFile, '--check']);
  assert.equal(checked.code, 0, checked.stderr);
  for (const { name } of nodes) programs.set(name, polluxEntry);
  await Promise.all(nodes.map((node) => node.start()));
}

const untilWhole = (tier: UpgradedTier): Promise<boolean> =>
  eventually('the group is whole', async () => isWhole(await tier.ground.group(GROUP)));

/** Kills the master under the writer, and leaves it dead. */
async function assertFailsOver(tier: UpgradedTier, writer: Writer): Promise<void> {
  await untilWhole(tier);
  await writer.writesOn();
  const master = await tier.master();
  await master.redis.kill();
  await writer.stop();
  await tier.untilReplaced(master);
  const successor = await tier.master();
  const kept = new Set(await successor.redis.client().smembers(WRITTEN));
  assert.deepEqual(
    writer.confirmed.filter((member) => !kept.has(member)),
    [],
  );
  const next = new Writer(successor, 1);
  await next.writesOn().finally(() => next.stop());
}

test(
  'a tier of 0.5.0 takes no single node of this build, comes up after a stop of all three, and fails over',
  leftOutIf(whyNoFormer('feeede52')),
  async (t) => {
    const { former, tier, writer } = await tierOf(t, 'feeede52');
    const [, , lone] = tier.nodes;
    const checked = await runPollux(['serve', '--config', lone.configFile, '--check']);
    assert.equal(checked.code, 2);
    assert.match(checked.stderr, /feature level 10.*Upgrade the tier to 0\.6\.0 first.*Or stop all nodes/);
    await lone.stop();
    tier.programs.set(lone.name, polluxEntry);
    await lone.start();
    await eventually('the node names the upgrade step', () =>
      /"msg":"[^"]*pollux-a[^"]*0\.6\.0/.test(readFileSync(lone.logFile, 'utf8')),
    );
    assert.equal(await tier.isReady(lone), false);
    await lone.stop();
    tier.programs.set(lone.name, former.entry);
    await lone.start();
    await eventually('the node works with 0.5.0 again', () => tier.isReady(lone));

    await restartAllWithThisBuild(tier, writer);
    await tier.untilLevel(BASE_LEVEL);
    await tier.finishUpgrade();
    await assertFailsOver(tier, writer);
  },
);

test('a node of this build finishes the pending upgrade of a tier that a node of 0.6.0 leads', {
  ...long('operations'),
  ...leftOutIf(whyNoFormer('feeede52')),
}, async (t) => {
  const { tier, writer } = await tierOf(t, 'feeede52');
  const [first, second, lone] = tier.nodes;
  const previous = buildFormer(LAST_RELEASE.commit);
  await Promise.all(tier.nodes.map((node) => node.stop()));
  for (const { name } of [first, second]) tier.programs.set(name, previous.entry);
  await Promise.all([first.start(), second.start()]);
  await eventually('a node of 0.6.0 leads', () => tier.isReady(first));
  const checked = await runPollux(['serve', '--config', first.configFile, '--check']);
  assert.match(checked.stderr, /Run `pollux tier upgrade finish` first/);

  tier.programs.set(lone.name, polluxEntry);
  await lone.start();
  await tier.untilLevel(BASE_LEVEL);
  await assertFailsOver(tier, writer);
});

/** The users that 793f217 sets on the servers, with the passwords that it derives. */
function formerLogins({ ground, servers }: UpgradedTier): Login[] {
  const secret = readFileSync(join(ground.tier.directory, 'steering-secret'), 'utf8').trim();
  return ['pollux-keeper', 'pollux-probe', ...servers.map(({ id }) => `repl-${id}`)].map((username) => ({
    username,
    password: createHmac('sha256', secret).update(`pollux-redis-user:${username}`).digest('hex'),
  }));
}

const formerUsersLetIn = (tier: UpgradedTier): ReturnType<typeof usersLetIn> =>
  usersLetIn(
    formerLogins(tier),
    tier.servers.map(({ redis }) => redis.address),
  );

/** No node sends a password of 793f217 to whatever listens at the address of a dead server. */
async function assertFormerPasswordsUnsent(tier: UpgradedTier, dead: GroundServer): Promise<void> {
  const mock = await standIn(dead.redis.port);
  await eventually('nodes have tried their logins', () => mock.logins.length >= LOGINS_OBSERVED);
  await mock.close();
  const isSent = (login: Login): boolean => mock.logins.some(({ password }) => password === login.password);
  assert.deepEqual(formerLogins(tier).filter(isSent), []);
}

/** Leaves old entries in the topic's first queue, all of which its only consumer group has acknowledged. */
async function addAcknowledgedEntries(tier: UpgradedTier, topic: string): Promise<void> {
  const client = (await tier.master()).redis.client();
  const stream = streamKey('default', topic, 0);
  for (const id of OLD_ENTRIES) await client.xadd(stream, id, 'id', id, 'body', 'an order');
  await client.xgroup('CREATE', stream, 'billing', '0');
  await client.xreadgroup('GROUP', 'billing', 'reader', 'STREAMS', stream, '>');
  assert.equal(await client.xack(stream, 'billing', ...OLD_ENTRIES), OLD_ENTRIES.length);
}

async function entriesOf(tier: UpgradedTier, topic: string): Promise<number> {
  const client = (await tier.master()).redis.client();
  return client.xlen(streamKey('default', topic, 0)).finally(() => client.disconnect());
}

test('a tier of 793f217 waits for --keep-acknowledged, keeps its Streams, gets new passwords, and fails over', {
  ...long('operations'),
  ...leftOutIf(whyNoFormer('793f217')),
}, async (t) => {
  const { tier, writer } = await tierOf(t, '793f217');
  await addAcknowledgedEntries(tier, TOPIC);
  await restartAllWithThisBuild(tier, writer);
  await eventually('the tier asks for the option', async () => {
    const refused = await tier.pollux('tier', 'upgrade', 'finish');
    assert.equal(refused.code, 1);
    return refused.stderr.includes('--keep-acknowledged');
  });
  const waiting = await tier.upgradeSeenBy(tier.nodes[0]);
  assert.equal(waiting.featureLevel, 0);
  assert.match(waiting.nextStep, /--keep-acknowledged/);
  assert.match((await tier.pollux('topic', 'list')).stderr, /upgradeUnfinished/);
  assert.equal((await formerUsersLetIn(tier)).length, 4, 'keeper, probe and two slaves');

  await tier.finishUpgrade('--keep-acknowledged', 'forever');
  await eventually(
    'no server takes a former password',
    async () => (await formerUsersLetIn(tier)).length === 0,
  );
  // The same entries in a topic with the default retention show that the trimming runs.
  await declareTopic(tier.ground.admin, 'trimmed', [GROUP]);
  await addAcknowledgedEntries(tier, 'trimmed');
  await eventually('a new topic is trimmed', async () => (await entriesOf(tier, 'trimmed')) === 0);

  const master = await tier.master();
  await assertFailsOver(tier, writer);
  assert.equal(await entriesOf(tier, TOPIC), OLD_ENTRIES.length);
  // The file of the former master still has the former passwords.
  await master.redis.start();
  await untilWhole(tier);
  for (const node of tier.nodes)
    await eventually(`${node.name} knows of no former password`, async () =>
      (await tier.upgradeSeenBy(node)).nextStep.includes('Nothing:'),
    );
  assert.deepEqual(await formerUsersLetIn(tier), []);
  await master.redis.kill();
  await assertFormerPasswordsUnsent(tier, master);
});

test('a tier of 793f217 that is lost during its upgrade is restored, with new passwords', {
  ...long('operations'),
  ...leftOutIf(whyNoFormer('793f217')),
}, async (t) => {
  const { tier, writer } = await tierOf(t, '793f217');
  const { nodes, ground } = tier;
  const backup = join(ground.tier.directory, 'backup');
  await restartAllWithThisBuild(tier, writer);
  await eventually('the backup is taken', () => operate(ground, 'tier backup', backup));
  await Promise.all(nodes.map((node) => node.kill()));
  for (const { dataDirectory } of nodes) rmSync(dataDirectory, { recursive: true });
  await Promise.all(nodes.map((node) => node.start()));
  await tier.untilLevel(FEATURE_LEVEL);
  await operate(ground, 'tier restore --apply', backup);
  await untilWhole(tier);
  assert.deepEqual(await formerUsersLetIn(tier), []);
});
