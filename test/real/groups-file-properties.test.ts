/**
 * Applies random files of groups to real servers, which earlier files and operators' commands have left in
 * random states. It checks four properties. An apply after a successful plan does what the plan listed. An
 * apply after a failed plan changes nothing. A second plan is empty. The plan of an exported file is empty.
 * Set GROUPS_SEED to generate other files.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { WRITE_POLICIES } from '../../src/contract/choices.ts';
import type { GroupDetail } from '../../src/contract/groups.ts';
import { seededRandom } from '../../src/core/primitives/seeded-random.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';

const SEED = Number(process.env['GROUPS_SEED'] ?? 1);
const ROUNDS = 40;
/** The first group carries a topic, so it cannot be released. */
const NAMES = ['orders', 'carts', 'stock'];
const MOST_SERVERS = 4;
const AUDITOR = { username: 'auditor', password: 'for-tests-only' };
/**
 * Each row has a setting's name, its value in a file, and the value that Redis then reports. The `maxmemory`
 * of the last row is too small for any server's data.
 */
const SETTINGS = [
  ['maxmemory', '200MB', '209715200'],
  ['maxmemory', 0, '0'],
  ['maxmemory-policy', 'volatile-lru', 'volatile-lru'],
  ['repl-backlog-size', '2m', '2000000'],
  ['lazyfree-lazy-expire', true, 'yes'],
  ['save', '', ''],
  ['maxmemory', '1kb', '1024'],
] as const;

type FileGroup = { servers: string[]; redis?: Record<string, unknown> } & Record<string, unknown>;
type Draft = { groups: Record<string, FileGroup>; options: string[]; token?: string };
type Answer = { groups: { group: string; changes: string[]; problems: string[] }[] };

const random = seededRandom(SEED);
const chance = (share: number): boolean => random.next() < share;
const pick = <Item>(items: readonly Item[]): Item => items[random.integer(0, items.length)] as Item;

let ground: Ground;
let scopedToken: string;
const servers = new Map<string, RedisServer>();
const CONFIG = [
  'repl-diskless-sync-delay 0',
  `user ${AUDITOR.username} on >${AUDITOR.password} +@connection +info +config|get`,
];

const pollux = (line: readonly string[], token = ground.tier.token) =>
  runLine([...line, '--timeout', '60'], {
    env: { POLLUX_NODES: ground.tier.urls.join(','), POLLUX_TOKEN: token },
  });

async function applyText(text: string, options: readonly string[], token?: string) {
  const file = join(ground.tier.directory, 'groups.yaml');
  writeFileSync(file, text);
  const { exit, stdout, stderr } = await pollux(['group', 'apply', file, '--json', ...options], token);
  const { groups = [] }: Partial<Answer> = JSON.parse(stdout);
  const changes = groups.flatMap((one) => one.changes.map((line) => `${one.group}: ${line}`));
  return {
    exit,
    changes,
    problems: groups.flatMap((one) => one.problems),
    said: `seed ${SEED}: ${text} ${options.join(' ')}\n${stdout}${stderr}`,
  };
}

const apply = ({ groups, options, token }: Draft, ...more: string[]) =>
  applyText(JSON.stringify({ groups }), [...options, ...more], token);

async function exported(): Promise<string> {
  const { exit, stdout, stderr } = await pollux(['group', 'export']);
  assert.equal(exit, 0, stderr);
  return stdout;
}

async function newServer(site = pick(['idc-a', 'idc-b'])): Promise<string> {
  const server = await startRedis({ config: CONFIG });
  servers.set(server.address, server);
  return `${server.address}@${site}`;
}

const placeOf = ({ endpoints, site }: GroupDetail['replicas'][number]): string =>
  `${endpoints.client}@${site}`;

async function settledGroups(): Promise<GroupDetail[]> {
  const { groups } = taken(await ground.admin.call('groupList', {}), 'the groups');
  const settled = (name: string) =>
    eventually(`${name} is in sync`, async () => {
      const group = await ground.group(name);
      // Wait only for the slaves to catch up, and not for full health, because a random policy may leave the
      // group degraded.
      const isSettled = group.syncSets.length === 1 && group.replicas.every(({ caughtUp }) => caughtUp);
      return isSettled ? group : assert.fail(JSON.stringify([group.policy, group.syncSets, group.alerts]));
    });
  return Promise.all(groups.map(({ name }) => settled(name)));
}

async function randomGroup(held: GroupDetail | undefined, options: string[]): Promise<FileGroup> {
  const group: FileGroup = { servers: [] };
  for (const server of held?.replicas ?? []) {
    if (!chance(server.role === 'master' ? 0.03 : 0.25)) group.servers.push(placeOf(server));
    else if (chance(0.75)) options.push('--remove-server', server.id);
  }
  while (group.servers.length < 2 || (group.servers.length < MOST_SERVERS && chance(0.15)))
    group.servers.push(await newServer());
  // A long detection time keeps a busy machine from causing a failover in the middle of an apply.
  if (held === undefined) group['detectionMs'] = 20_000;
  if (chance(0.4)) group['policy'] = pick(WRITE_POLICIES);
  if (chance(0.4)) group['onShortage'] = pick(['block', 'degrade']);
  if (chance(0.3)) group['cooldownMs'] = pick([0, 77_000]);
  if (chance(0.3)) group['owner'] = pick(['', 'team-shop', 'Slack #shop', 'no', '1.000']);
  if (chance(0.3)) group['labels'] = pick([{}, { class: 'gold' }, { class: '007', zone: 'Süd: 1' }]);
  if (chance(0.3)) group.redis = Object.fromEntries([pick(SETTINGS)]);
  return group;
}

async function randomDraft(held: readonly GroupDetail[]): Promise<Draft> {
  const draft: Draft = { groups: {}, options: [], ...(chance(0.1) && { token: scopedToken }) };
  for (const name of NAMES) {
    if (chance(0.7))
      draft.groups[name] = await randomGroup(
        held.find((one) => one.name === name),
        draft.options,
      );
    else if (chance(0.3)) draft.options.push('--remove-group', name);
  }
  return draft;
}

/**
 * Changes a group by a direct command, as an operator might in an incident, so that the group drifts from the
 * file.
 */
async function meddle({ name }: GroupDetail): Promise<void> {
  const line = pick([
    ['group', 'align', name, '--set', 'maxmemory=300mb'],
    ['group', 'set', name, '--on-shortage', 'degrade'],
  ]);
  const { exit, stderr } = await pollux(line);
  assert.equal(exit, 0, stderr);
}

/**
 * Asserts that the tier and the Redis servers match the file, and that everything which the file omits has
 * kept its former value.
 */
async function assertApplied({ groups, options }: Draft, former: readonly GroupDetail[]): Promise<void> {
  const present = await settledGroups();
  const names = new Set([
    ...Object.keys(groups),
    ...former.map(({ name }) => name).filter((name) => !options.includes(name)),
  ]);
  assert.deepEqual(new Set(present.map(({ name }) => name)), names);
  for (const group of present) {
    const stated = groups[group.name];
    const earlier = former.find(({ name }) => name === group.name);
    for (const field of ['policy', 'onShortage', 'cooldownMs', 'owner', 'labels'] as const)
      assert.deepEqual(group[field], stated?.[field] ?? (earlier ?? group)[field], field);
    const kept = (earlier?.replicas ?? []).filter(({ id }) => !options.includes(id)).map(placeOf);
    assert.deepEqual(new Set(group.replicas.map(placeOf)), new Set([...kept, ...(stated?.servers ?? [])]));
    for (const [name, , reported] of SETTINGS.filter(([name, value]) => stated?.redis?.[name] === value))
      for (const { endpoints } of group.replicas) {
        const client = servers.get(endpoints.client)?.client(AUDITOR) ?? assert.fail(endpoints.client);
        assert.equal(Object.values((await client.call('CONFIG', 'GET', name)) as object).at(-1), reported);
        client.disconnect();
      }
  }
}

/**
 * Checks the four properties that the top of this module lists for one file of groups, and returns its plan.
 */
async function tryFile(draft: Draft) {
  const former = await settledGroups();
  const formerExport = await exported();
  const plan = await apply(draft, '--plan');
  const applied = await apply(draft);
  assert.equal(applied.exit, plan.exit, `${plan.said}\n${applied.said}`);
  if (plan.exit !== 0) {
    assert.ok(plan.problems.length > 0, plan.said);
    assert.equal(await exported(), formerExport);
    return plan;
  }
  assert.deepEqual(applied.changes, plan.changes);
  await assertApplied(draft, former);
  const second = await apply(draft, '--plan');
  assert.deepEqual([second.exit, second.changes], [0, []], second.said);
  const ofExport = await applyText(await exported(), ['--detailed-exitcode']);
  assert.equal(ofExport.exit, 0, ofExport.said);
  return plan;
}

before(async () => {
  ground = await prepareGround({
    layout: [{ group: 'orders', sites: ['idc-a', 'idc-b', 'idc-b'] }],
    onShortage: 'block',
    detectionMs: 20_000,
    redisConfig: CONFIG,
  });
  for (const { redis } of ground.groups[0]?.servers ?? []) servers.set(redis.address, redis);
  const file = join(ground.tier.directory, 'scoped.token');
  await pollux([
    'tier',
    'token',
    'add',
    'night-shift',
    '--role',
    'operator',
    '--scope',
    'orders',
    '--out',
    file,
  ]);
  scopedToken = readFileSync(file, 'utf8').trim();
});
after(async () => {
  await ground?.close();
  await Promise.all([...servers.values()].map((server) => server.stop()));
});

test('what is wrong only in combination is refused before the first change', async () => {
  const [master = '', ...slaves] = (await ground.group('orders')).replicas.map(placeOf);
  const orders = { servers: [master, ...slaves], cooldownMs: 1_000 };
  const carts = { servers: [await newServer('idc-a'), await newServer('idc-b')], detectionMs: 20_000 };
  const refuses = async (problem: RegExp, draft: Partial<Draft>): Promise<void> =>
    assert.match((await tryFile({ groups: {}, options: [], ...draft })).problems.join(), problem);
  const bothSlaves = ['--remove-server', 'orders-2', '--remove-server', 'orders-3'];

  await refuses(/has the same address/, { groups: { carts, stock: carts } });
  await refuses(/do not fit into maxmemory/, {
    groups: { carts: { ...carts, redis: { maxmemory: '1kb' } } },
  });
  await refuses(/detection time .* too short/, {
    groups: { carts, orders: { ...orders, detectionMs: 100 } },
  });
  await refuses(/cannot be met without orders-3/, {
    groups: { orders: { servers: [master] } },
    options: bothSlaves,
  });
  await refuses(/carries topic/, { groups: { carts }, options: ['--remove-group', 'orders'] });
  assert.equal((await tryFile({ groups: { carts }, options: [] })).exit, 0);
  await refuses(/does not include broker group default\/carts/, {
    groups: { orders, carts: { ...carts, cooldownMs: 1 } },
    token: scopedToken,
  });
  await refuses(/may not set `owner`/, {
    groups: { orders: { ...orders, owner: 'me', redis: { hz: 20 } } },
    token: scopedToken,
  });

  const otherCluster = await applyText(JSON.stringify({ cluster: 'staging', groups: { orders } }), [
    '--cluster',
    'default',
  ]);
  assert.match(otherCluster.said, /--cluster says default, and the file says staging/);
  assert.equal(
    (await apply({ groups: { orders: { servers: [master] } }, options: [] }, '--detailed-exitcode')).exit,
    5,
  );

  const replaced = { servers: [master, await newServer('idc-b'), await newServer('idc-b')] };
  assert.equal((await tryFile({ groups: { orders: replaced }, options: bothSlaves })).exit, 0);
});

test('random files are applied as they were planned, or not at all', long('operations'), async (t) => {
  const counts = { applied: 0, refused: 0, changes: 0 };
  for (let round = 0; round < ROUNDS; round += 1) {
    const held = await settledGroups();
    if (chance(0.25)) await meddle(pick(held));
    const { exit, changes } = await tryFile(await randomDraft(held));
    counts[exit === 0 ? 'applied' : 'refused'] += 1;
    counts.changes += exit === 0 ? changes.length : 0;
    const used = (await settledGroups()).flatMap(({ replicas }) =>
      replicas.map(({ endpoints }) => endpoints.client),
    );
    for (const [address, server] of servers)
      if (!used.includes(address) && server.isRunning()) await server.kill();
  }
  t.diagnostic(`seed ${SEED}: ${JSON.stringify(counts)}`);
  assert.ok(counts.applied >= ROUNDS / 3 && counts.changes > ROUNDS, JSON.stringify(counts));
});
