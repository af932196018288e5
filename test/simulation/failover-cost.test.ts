/**
 * Pins the work between a fault and a group's first write. A count does not depend on the machine, so work that is added
 * to this path fails here, whereas a benchmark would hide it in its noise.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { REPORT_COMMAND } from '../../src/redis/info-report.ts';
import { TracedTier, type Work } from './brokers/traced-tier.ts';
import { SITES } from './world/places.ts';

/** The fewest masters whose silence makes their site count as lost. */
const GROUPS = 8;
const FAR_ROUND_TRIP_MS = 30;

const isProbe = ({ name }: Work): boolean =>
  name.startsWith(REPORT_COMMAND.join(' ')) || name === 'INFO replication' || name === 'PING';

const controlCommandsIn = (work: readonly Work[]): number =>
  work.filter((one) => one.kind === 'command' && !isProbe(one)).length;

/** How often each name of this kind occurs for one group. What happens less than once a group is left out. */
function perGroup(work: readonly Work[], kind: Work['kind'], groups: number): Record<string, number> {
  const counts = new Map<string, number>();
  for (const one of work) if (one.kind === kind) counts.set(one.name, (counts.get(one.name) ?? 0) + 1);
  const frequent = [...counts].filter(([, count]) => count >= groups);
  return Object.fromEntries(frequent.map(([name, count]) => [name, Math.floor(count / groups)]));
}

const timeOf = (work: readonly Work[], prefix: string): number =>
  must(
    work.find(({ name }) => name.startsWith(prefix)),
    `${prefix} is part of the work`,
  ).atMs;

const roundTrips = (work: readonly Work[], from: string, to: string): number =>
  Math.round((timeOf(work, to) - timeOf(work, from)) / FAR_ROUND_TRIP_MS);

/** A new leader also logs in at each slave (7 commands), and does the dry runs of the needed commands (12). */
for (const { leaderSite, commands } of [
  { leaderSite: 'idc-b', commands: 29 },
  { leaderSite: 'idc-a', commands: 48 },
]) {
  test(`the work for each group when idc-a is lost, with the leader in ${leaderSite}`, async () => {
    const traced = await TracedTier.start({
      groups: GROUPS,
      sites: ['idc-a', 'idc-b'],
      leaderSite,
      roundTripMs: 2,
    });
    const { world } = traced.life;
    const all = await traced.workAfter(() => {
      world.network.cut([SITES.a], [SITES.b, SITES.witness]);
      world.network.cut([SITES.b, SITES.witness], [SITES.a]);
    });
    const work = all.filter(({ node }) => node === 'pollux-b');
    const atSlaves = work.filter(({ site }) => site === 'idc-b');
    assert.equal(controlCommandsIn(atSlaves), GROUPS * commands);
    assert.deepEqual(perGroup(work, 'commit', GROUPS), {
      'group.raiseFloor': 1,
      'group.fence': 1,
      'group.promote': 1,
      'group.activate': 1,
    });
    assert.deepEqual(perGroup(work, 'event', GROUPS), { routesChanged: 4, groupPhase: 3, alertRaised: 1 });
    assert.deepEqual(perGroup(work, 'log', GROUPS), {
      'master.suspected': 1,
      'master.judged': 1,
      'failover.fencing': 1,
      'group.fencing': 1,
      'control action done': 2,
      'failover.promoting': 1,
      'group.promoting': 1,
      'group.active': 1,
      'alert.raised': 1,
    });
    const connections = work.filter(({ kind }) => kind === 'connection');
    assert.equal(connections.filter(({ site }) => site === 'idc-b').length, 0);
    // A periodic dial may fall into the same tick as one suspicion, but not into that of each group.
    const suspicions = work.filter(({ name }) => name === 'master.suspected');
    const dials = connections.filter(({ atMs }) => suspicions.some((suspicion) => suspicion.atMs === atMs));
    assert.ok(dials.length < GROUPS, 'a confirmation dials nothing');
  });
}

test('a large tier that loses idc-a replaces each master once, and spends little on the groups that are done', async () => {
  const groups = LIMITS.groupsOfSmallTier + 1;
  const traced = await TracedTier.start({
    groups,
    sites: ['idc-a', 'idc-b'],
    leaderSite: 'idc-b',
    roundTripMs: FAR_ROUND_TRIP_MS,
  });
  const { world, tier, committed } = traced.life;
  const work = await traced.workAfter(() => {
    world.network.cut([SITES.a], [SITES.b, SITES.witness]);
    world.network.cut([SITES.b, SITES.witness], [SITES.a]);
  });
  const ofLeader = work.filter(({ node }) => node === 'pollux-b').map(({ name }) => name);
  assert.equal(ofLeader.filter((name) => name === 'group.fence').length, groups);

  await world.run(2_000);
  const later = await traced.workWithin(1_000);
  for (const node of ['pollux-b', 'pollux-w']) {
    const fullProbes = later.filter(
      (one) => one.node === node && one.name.startsWith(REPORT_COMMAND.join(' ')),
    );
    assert.ok(fullProbes.length <= groups * 1.5, `${node} sends ${fullProbes.length} full probes a second`);
  }
  await world.run(2_000);
  const states = tier.groups.map(({ key }) => must(committed.of(key), 'the group is declared').now);
  assert.deepEqual(
    new Set(states.map(({ epoch, syncSets }) => `${epoch} ${syncSets.length}`)),
    new Set(['2 1']),
  );
});

test('the round trips when a master is killed, and its slaves are far from the leader', async () => {
  const traced = await TracedTier.start({
    groups: 1,
    sites: ['idc-a', 'idc-b', 'idc-b'],
    leaderSite: 'idc-a',
    roundTripMs: FAR_ROUND_TRIP_MS,
  });
  const master = must(traced.life.tier.groups[0]?.servers[0], 'the group has a master');
  const all = await traced.workAfter(() => master.kill());
  const work = all.filter(({ node }) => node === 'pollux-a');
  assert.deepEqual(
    {
      confirm: roundTrips(work, 'master.suspected', 'master.judged'),
      commitFence: roundTrips(work, 'master.judged', 'group.fence'),
      fence: roundTrips(work, 'group.fence', 'failover.promoting'),
      commitPromote: roundTrips(work, 'failover.promoting', 'group.promote'),
      checkCandidate: roundTrips(work, 'group.promote', 'REPLICAOF NO ONE'),
      promoteAndCommit: roundTrips(work, 'REPLICAOF NO ONE', 'group.activate'),
      checkSlave: roundTrips(work, 'group.activate', 'CONFIG SET masteruser repl-'),
    },
    {
      confirm: 2,
      commitFence: 1,
      fence: 1,
      commitPromote: 1,
      checkCandidate: 0,
      promoteAndCommit: 2,
      checkSlave: 0,
    },
  );
});

test('the work of a planned move into the other IDC', async () => {
  const traced = await TracedTier.start({
    groups: 1,
    sites: ['idc-a', 'idc-a', 'idc-b'],
    leaderSite: 'idc-a',
    roundTripMs: FAR_ROUND_TRIP_MS,
  });
  const { key, declaration } = must(traced.life.tier.groups[0], 'there is a group');
  const to = must(declaration.replicas.at(-1), 'the group has a server in idc-b').id;
  const request = { type: 'switchover', group: key, to, planOnly: false, by: 'operator' } as const;
  const all = await traced.workAfter(() => traced.life.world.leader()?.request(request, () => undefined));
  const work = all.filter(({ node }) => node === 'pollux-a');
  assert.deepEqual(perGroup(work, 'connection', 1), {});
  assert.equal(controlCommandsIn(work), 86);
  assert.equal(roundTrips(work, 'CLIENT PAUSE', 'group.activate'), 5);
});
