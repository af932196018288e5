/**
 * A tier of release 793f217 is upgraded node by node under traffic, taken back, and upgraded again, on the same data
 * directories. Nodes and a master are killed meanwhile. Once the upgrade is finished, the former release is refused.
 */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { UpgradeAnswer } from '../../src/contract/upgrade.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, prepareGround } from '../support/ground.ts';
import { LOOPBACK } from '../support/machine.ts';
import { polluxEntry, runPollux } from '../support/pollux-process.ts';
import { readBack } from '../support/read-back.ts';
import { PATIENT_CONSENSUS, startTier, type TierNode } from '../support/tier.ts';
import { startWriteLoad, type WriteLoad } from '../support/write-load.ts';
import { buildFormer, type FormerBuild, whyNoFormer } from './former-build.ts';
import { type Login, standIn, usersLetIn } from './stand-in.ts';

const FORMER = '793f217';
const GROUP = 'orders-a';
const ENOUGH = 10;
/** So few that every node writes snapshots which the other release reads. */
const ENTRIES_BEFORE_SNAPSHOT = 100;

const why = whyNoFormer(FORMER);
if (why !== null) process.stdout.write(`LEFT OUT: upgrades of a released tier, because ${why}\n`);
const testUpgrade = (name: string, body: () => Promise<void>): void => {
  if (why === null) test(name, body);
  else test(`${name} (LEFT OUT, see above)`, () => undefined);
};

let former: FormerBuild;
let ground: Ground;
let load: WriteLoad;
let changes: Changes;
/** The program that each node starts next; the former one where nothing is said. */
const programs = new Map<string, string>();

type Changes = {
  /** Names of topics and keys whose change was answered as committed. */
  readonly topics: string[];
  readonly keys: string[];
  stop(): Promise<void>;
};

/** One change of the tier's own state after the other, by whichever node answers. */
function startChanges({ admin }: Ground): Changes {
  const topics: string[] = [];
  const keys: string[] = [];
  let goesOn = true;
  const loop = (async () => {
    for (let number = 0; goesOn; number += 1) {
      const key = `key-${number}`;
      const set = await admin.call('keyValueSet', { body: { key, value: `value ${number}` } });
      if (set.ok) keys.push(key);
      const name = `topic-${number}`;
      const queues = [{ group: GROUP, readQueues: 1, writeQueues: 1 }];
      const added = await admin.call('topicAdd', { body: { name, queues } });
      if (added.ok) topics.push(name);
      await new Promise((turn) => setTimeout(turn, 20));
    }
  })();
  return {
    topics,
    keys,
    stop: async () => {
      goesOn = false;
      await loop;
    },
  };
}

const machineFor = async (_site: string, name: string) => ({
  ...LOOPBACK,
  command: (line: readonly string[]) =>
    line.map((word) => (word === polluxEntry ? (programs.get(name) ?? former.entry) : word)),
});

before(async () => {
  if (why !== null) return;
  former = buildFormer(FORMER);
  const consensus = { ...PATIENT_CONSENSUS, entriesBeforeSnapshot: ENTRIES_BEFORE_SNAPSHOT };
  ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
    tier: { machineFor, configuration: { consensus } },
  });
  load = startWriteLoad(ground.tier.urls);
  changes = startChanges(ground);
});

after(async () => {
  await changes?.stop();
  await load?.stop();
  await ground?.close();
  former?.remove();
});

/** Everybody who writes has that many more writes acknowledged from now on. */
async function allWriteOn(): Promise<void> {
  const counts = (): readonly number[] => [
    ...load.idcs.map(({ acknowledged }) => acknowledged.size),
    changes.keys.length,
    changes.topics.length,
  ];
  const from = counts();
  await eventually(`${ENOUGH} more acknowledged writes of everybody`, () =>
    counts().every((count, at) => count >= (from[at] ?? 0) + ENOUGH),
  );
}

const isReady = (node: TierNode) => async (): Promise<boolean> =>
  (await ground.tier.call('GET', '/readyz', undefined, node)).status === 200;

async function replace(node: TierNode, program: string, end: 'stop' | 'kill' = 'stop'): Promise<void> {
  await node[end]();
  programs.set(node.name, program);
  await node.start();
  await eventually(`${node.name} is current again`, isReady(node));
  await allWriteOn();
}

async function upgradeSeenBy(node: TierNode): Promise<UpgradeAnswer> {
  const { status, body } = await ground.tier.call('GET', '/v1/upgrade', undefined, node);
  assert.equal(status, 200, JSON.stringify(body));
  return body as UpgradeAnswer;
}

const servers = () => ground.groups[0]?.servers ?? [];
const addresses = (): string[] => servers().map(({ redis }) => redis.address);

/** As 793f217 derives them. */
function formerLogins(): Login[] {
  const secret = readFileSync(join(ground.tier.directory, 'steering-secret'), 'utf8').trim();
  return ['pollux-keeper', 'pollux-probe', ...servers().map(({ id }) => `repl-${id}`)].map((username) => ({
    username,
    password: createHmac('sha256', secret).update(`pollux-redis-user:${username}`).digest('hex'),
  }));
}

const finish = () =>
  runPollux(['upgrade', 'finish'], {
    POLLUX_NODES: ground.tier.urls[0] ?? '',
    POLLUX_TOKEN: ground.tier.token,
  });

testUpgrade('nodes are replaced one by one, and the master is lost meanwhile', async () => {
  const [first, second, third] = ground.tier.nodes;
  await allWriteOn();
  await replace(first, polluxEntry);
  const seen = await upgradeSeenBy(first);
  assert.deepEqual([seen.featureLevel, seen.finished], [0, false]);
  assert.match(seen.nextStep, /older release runs on pollux-b, pollux-w/);
  const refused = await finish();
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /memberOutdated/);

  await replace(second, polluxEntry, 'kill');
  const master = ground.groups[0]?.servers.find(({ id }) => id === `${GROUP}-1`);
  assert.ok(master);
  await master.redis.kill();
  await eventually('another master reigns', async () => {
    const group = await ground.group(GROUP);
    return group.phase.kind === 'active' && group.master?.replica !== master.id;
  });
  await allWriteOn();
  await master.redis.start();
  await replace(third, polluxEntry);
  await eventually('the group is whole', async () => isWhole(await ground.group(GROUP)));
});

testUpgrade(
  'until the upgrade is finished, each node goes back to the release that it came from',
  async () => {
    const [first, second, third] = ground.tier.nodes;
    await replace(third, former.entry, 'kill');
    await replace(first, former.entry);
    await replace(second, former.entry);
  },
);

testUpgrade(
  'once it is finished, all nodes use the new level, and the former release is refused',
  async () => {
    const { tier } = ground;
    for (const node of tier.nodes) await replace(node, polluxEntry);
    await eventually('the first node is connected to all others', async () =>
      (await upgradeSeenBy(tier.nodes[0])).members.every(({ connected }) => connected),
    );
    assert.deepEqual(
      await usersLetIn(formerLogins(), addresses()).then((users) => users.length),
      4,
      'keeper, probe and two slaves',
    );
    const finished = await finish();
    assert.equal(finished.code, 0, finished.stderr);
    for (const node of tier.nodes)
      await eventually(`${node.name} has applied the command`, async () => {
        const { featureLevel, finished: isDone } = await upgradeSeenBy(node);
        return featureLevel === FEATURE_LEVEL && isDone;
      });
    assert.equal((await finish()).code, 0, 'said twice');

    const [first, back] = tier.nodes;
    await back.stop();
    // What the directory holds by now might end the former release before it says a word to the others.
    const aside = `${back.dataDirectory}-aside`;
    renameSync(back.dataDirectory, aside);
    programs.set(back.name, former.entry);
    const said = (node: TierNode): string => readFileSync(node.logFile, 'utf8');
    const from = said(back).length;
    await back.start();
    await eventually('the former release says why it is refused', () =>
      said(back).slice(from).includes('the two nodes speak different versions of the peer protocol'),
    );
    await eventually('the others say whom they refuse', () =>
      said(first).includes(`calls itself ${back.name}: the tier has finished its upgrade`),
    );
    assert.equal(await isReady(back)(), false);
    await back.stop();
    rmSync(back.dataDirectory, { recursive: true });
    renameSync(aside, back.dataDirectory);
    await replace(back, polluxEntry);
  },
);

const allNodesSay = (words: string): Promise<boolean> =>
  eventually(`all nodes say "${words}"`, async () =>
    (await Promise.all(ground.tier.nodes.map(upgradeSeenBy))).every(({ nextStep }) =>
      nextStep.includes(words),
    ),
  );

testUpgrade(
  'servers get new passwords while they run, also a master that restarts from its old file',
  async () => {
    const reigning = (await ground.group(GROUP)).master?.replica;
    const master = servers().find(({ id }) => id === reigning);
    assert.ok(master);
    await allNodesSay(`former passwords: ${master.id} of default/${GROUP}.`);
    assert.deepEqual(await usersLetIn(formerLogins(), addresses()), []);
    await allWriteOn();
    await master.redis.kill();
    await master.redis.start();
    await allNodesSay('Nothing:');
    await allWriteOn();

    await master.redis.kill();
    const mock = await standIn(master.redis.port);
    await eventually('nodes have tried their logins', () => mock.logins.length >= 3 * ENOUGH);
    await mock.close();
    const isSent = (login: Login): boolean => mock.logins.some(({ password }) => password === login.password);
    assert.deepEqual(formerLogins().filter(isSent), []);
    await master.redis.start();
    assert.deepEqual(await usersLetIn(formerLogins(), addresses()), []);
    await allWriteOn();
  },
);

testUpgrade('nothing that was acknowledged is missing, and all nodes hold the same', async () => {
  const { tier } = ground;
  await changes.stop();
  await load.stop();
  const kept = await readBack(ground);
  const acknowledged = load.acknowledged();
  assert.deepEqual(
    acknowledged.filter((id) => !kept.has(id)),
    [],
    `of ${acknowledged.length} writes`,
  );
  const held = async (node: TierNode): Promise<unknown> => {
    const pages = ['key-values?limit=10000', 'topics', 'groups', 'history', 'changes', 'consumer-groups'];
    const answers = pages.map(async (page) => {
      const { status, body } = await tier.call('GET', `/v1/${page}`, undefined, node);
      assert.equal(status, 200, page);
      // A node that took a snapshot lists by name, another one in the order in which things were declared.
      const [list] = Object.values(body as Record<string, readonly unknown[]>);
      return [page, list?.map((entry) => JSON.stringify(entry)).sort()];
    });
    return Object.fromEntries(await Promise.all(answers));
  };
  let states: readonly unknown[] = [];
  await eventually('all nodes hold the same', async () => {
    states = await Promise.all(tier.nodes.map(held));
    return states.every((state) => isDeepStrictEqual(state, states[0]));
  }).catch((error: unknown) => {
    assert.deepEqual(states.slice(1), [states[0], states[0]], String(error));
  });
  const whole = JSON.stringify(states[0]);
  const missing = [...changes.keys, ...changes.topics].filter((name) => !whole.includes(`\\"${name}\\"`));
  assert.deepEqual(missing, [], `of ${changes.keys.length} keys and ${changes.topics.length} topics`);
});

testUpgrade(
  'a tier that is lost in the middle of its upgrade is restored, and its servers get new passwords',
  async () => {
    await ground.close();
    programs.clear();
    ground = await prepareGround({
      layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
      tier: { machineFor },
    });
    const { nodes, directory, token } = ground.tier;
    const pollux = async (...line: readonly string[]): Promise<void> => {
      const { code, stderr } = await runPollux(line, { POLLUX_NODES: nodes[0].httpUrl, POLLUX_TOKEN: token });
      assert.equal(code, 0, stderr);
    };
    const backup = join(directory, 'backup');
    await Promise.all(nodes.map((node) => node.stop()));
    for (const { name } of nodes) programs.set(name, polluxEntry);
    await nodes[0].start();
    await pollux('backup', backup, '--allow-stale');
    await nodes[0].kill();
    for (const { dataDirectory } of nodes) rmSync(dataDirectory, { recursive: true });
    await Promise.all(nodes.map((node) => node.start()));
    await eventually(
      'the new tier is founded',
      async () => (await upgradeSeenBy(nodes[0])).featureLevel === FEATURE_LEVEL,
    );
    await pollux('restore', backup, '--apply');
    await eventually('the group is whole', async () => isWhole(await ground.group(GROUP)));
    assert.deepEqual(await usersLetIn(formerLogins(), addresses()), []);
  },
);

test('a new tier has nothing to go back to, and uses all that its nodes know at once', async () => {
  const tier = await startTier();
  try {
    for (const node of tier.nodes)
      await eventually(`${node.name} uses it`, async () => {
        const { body } = await tier.call('GET', '/v1/upgrade', undefined, node);
        return (body as UpgradeAnswer).featureLevel === FEATURE_LEVEL;
      });
  } finally {
    await tier.close();
  }
});
