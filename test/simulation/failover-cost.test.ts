/**
 * Pins the work between a fault and a group's first write. A count does not depend on the machine, so work that is added
 * to this path fails here, whereas a benchmark would hide it in its noise.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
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
    const suspectedMs = work.filter(({ name }) => name === 'master.suspected').map(({ atMs }) => atMs);
    assert.ok(!connections.some(({ atMs }) => suspectedMs.includes(atMs)), 'a confirmation dials nothing');
  });
}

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
