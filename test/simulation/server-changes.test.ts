/** Changes of servers that need their operator: each alert is provoked, and doing what it says ends it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClientRequest } from '../../src/core/leader/requests.ts';
import { replicaId, siteName } from '../../src/core/primitives/identifiers.ts';
import { Life } from './profiles/failover.ts';
import { drawFailoverPlan } from './profiles/failover-plan.ts';

async function adopted() {
  const plan = drawFailoverPlan(1);
  const servers = ['idc-a', 'idc-b', 'idc-b', 'idc-a'].map((site, at) => ({
    id: `s${at + 1}`,
    site,
    isSpare: at === 3,
  }));
  const terms = {
    servers,
    policy: 'any-one',
    onShortage: 'degrade',
    timeFenceSeconds: 0,
    persistence: 'none',
  } as const;
  const groups = plan.brokers.groups.slice(0, 1).map((one) => ({ ...one, ...terms }));
  const life = new Life({
    ...plan,
    brokers: { ...plan.brokers, groups, lateShare: 0, transferMs: 1, witnessReaches: true },
  });
  const [group] = life.tier.groups;
  const [master, , , spare] = group?.servers ?? [];
  assert.ok(group && master && spare);
  await life.adoptAll();
  const until = async (isTrue: () => boolean): Promise<void> =>
    assert.ok(await life.world.runUntil(isTrue, 30_000), life.describe(group));
  const common = { group: group.key, planOnly: false, by: 'eve' };
  /** The refusal, or `ok`. */
  const ask = async (request: ClientRequest): Promise<string> => {
    const said: string[] = [];
    life.world
      .leader()
      ?.request(request, (reply) => said.push(reply?.ok === false ? reply.refusal.message : 'ok'));
    await until(() => said.length > 0);
    return said.join();
  };
  return {
    life,
    master,
    spare,
    until,
    now: () => life.committed.of(group.key)?.now ?? assert.fail('the group is gone'),
    isWhole: () => life.isWhole(group),
    alert: (cause: string): string =>
      life.world
        .leader()
        ?.loop()
        .alerts()
        .find((one) => one.name === cause)?.message ?? '',
    order: (order: 'remove' | 'forget' | 'drain' | 'resume', id: string) =>
      ask({ type: 'orderReplica', ...common, order, replica: replicaId(id) }),
    add: (address: string, site = 'idc-a') => {
      const endpoints = { client: address, replication: address, announced: null };
      const server = { id: replicaId('s4'), site: siteName(site), endpoints, priority: 1 };
      return ask({ type: 'addReplica', ...common, server, replaces: null, alignSettings: true });
    },
  };
}

test('mistaken orders are refused, and a drain is named until it is resumed', async () => {
  const { master, spare, until, isWhole, alert, order, add } = await adopted();
  assert.match(await order('remove', 's1'), /s1 is the master.*pollux group switchover/);
  assert.match(await order('forget', 's2'), /still a replica/);
  assert.match(await order('drain', 's9'), /no replica s9/);
  assert.match(await add(master.address), /is s1 already/);
  assert.match(await add(spare.address, 'witness'), /not an IDC/);
  assert.equal(await order('drain', 's2'), 'ok');
  await until(() => /s2 is drained.*pollux server resume orders s2/.test(alert('outOfService')));
  assert.equal(await order('resume', 's2'), 'ok');
  await until(() => isWhole() && alert('outOfService') === '');
});

test('another process than the one that passed preflight is left alone, until the operator asks again', async () => {
  const { spare, until, now, isWhole, alert, add } = await adopted();
  assert.equal(await add(spare.address), 'ok');
  spare.kill();
  spare.start();
  await until(() => /s4 .* was not added: otherIncarnation.*same command again/.test(alert('notAdded')));
  assert.equal(now().replicas.length, 3);
  assert.equal(await add(spare.address), 'ok');
  await until(() => now().replicas.length === 4 && isWhole() && alert('notAdded') === '');
});

test('a deposed master that was removed while it was cut off is fenced when it returns, and then given back', async () => {
  const { life, master, until, now, alert, order } = await adopted();
  const { network } = life.tier;
  for (const { name } of life.world.nodes) network.cut(name, 'idc-a', 'steering');
  network.cut('idc-a', 'idc-b', 'replication');
  await until(() => now().phase.kind === 'active' && now().master !== 's1');
  assert.equal(await order('remove', 's1'), 'ok');
  await until(
    () => now().pendingServers?.some(({ task }) => task.kind === 'giveBack' && task.isAway) === true,
  );
  const followedPort = () => master.process?.link.master?.port;
  assert.equal(followedPort(), undefined);
  network.healAll();
  await until(() => /s1 .* is fenced.*pollux server remove orders s1/.test(alert('notGivenBack')));
  assert.equal(followedPort(), 1);
  assert.equal(await order('remove', 's1'), 'ok');
  await until(() => now().pendingServers === undefined && alert('notGivenBack') === '');
  assert.deepEqual([followedPort(), master.file?.replicaOf?.port], [1, 1]);
});
