/** Groups whose servers differ in version or clock. One real program on one machine cannot show that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Life } from './profiles/failover.ts';
import { drawFailoverPlan } from './profiles/failover-plan.ts';
import { WALL_ORIGIN_MS } from './world/node-clock.ts';

function quietLife() {
  const plan = drawFailoverPlan(1);
  const servers = ['idc-a', 'idc-a', 'idc-b'].map((site, position) => ({ id: `s${position + 1}`, site }));
  const groups = plan.brokers.groups
    .slice(0, 1)
    .map(
      (group) =>
        ({ ...group, servers, policy: 'cross-idc', persistence: 'none', beginning: 'prepared' }) as const,
    );
  const life = new Life({
    ...plan,
    brokers: { ...plan.brokers, groups, lateShare: 0, transferMs: 1 },
  });
  const [group] = life.tier.groups;
  const [master, near, far] = group?.servers ?? [];
  assert.ok(group && master && near && far);
  const refusalOfAdding = async (): Promise<string> => {
    let said = '';
    const request = {
      type: 'addGroup',
      declaration: group.declaration,
      planOnly: false,
      by: 'eve',
    } as const;
    life.insist(
      request,
      () => assert.fail('it was declared'),
      ({ code, message }) => {
        if (code !== 'noLeader') said = message;
        return said !== '';
      },
    );
    await life.world.runUntil(() => said !== '', 10_000);
    return said;
  };
  return { life, group, master, near, far, refusalOfAdding };
}

test('a fast clock and a server that could never join are refused', async () => {
  const { master, near, refusalOfAdding } = quietLife();
  near.clockAheadMs = 60_000;
  master.version = '7.4.7';
  assert.match(await refusalOfAdding(), /s2: its clock is 60 s ahead.*s3: it could never join/);
});

test('the alert about clocks names the server that is off, be it the master', async () => {
  const { life, group, master, near } = quietLife();
  const rightMs =
    WALL_ORIGIN_MS + life.world.nowMs - (master.process?.timeOfDayMs() ?? assert.fail('no master'));
  for (const server of group.servers) server.clockAheadMs = rightMs;
  await life.adoptAll();
  life.producers.stop();
  const namedWith = async (odd: typeof master, aheadMs: number): Promise<string> => {
    for (const server of group.servers) server.clockAheadMs = rightMs + (server === odd ? aheadMs : 0);
    await life.world.run(6_000);
    const alerts = life.world.leader()?.loop().alerts() ?? [];
    return alerts.flatMap(({ name, message }) => (name === 'clockDiffers' ? message : [])).join('\n');
  };
  assert.match(
    await namedWith(master, 60_000),
    /^s1 .*master's clock is 60 s ahead of the nodes' time.*2 slaves.*$/,
  );
  assert.match(await namedWith(master, -60_000), /^s1 .*60 s behind.*not promoted.*$/);
  assert.match(await namedWith(near, -60_000), /^s2 .*60 s behind the master's.*$/);
  assert.equal(await namedWith(master, 0), '');
});

test('in a rolling upgrade the oldest is promoted, and a server that cannot follow it is named', async () => {
  const { life, group, master, near, far } = quietLife();
  near.version = '7.4.7';
  far.version = '7.2.11';
  await life.adoptAll();
  life.producers.stop();
  await life.world.run(2_000);
  const alerts = () => (life.world.leader()?.loop().alerts() ?? []).map(({ message }) => message).join('\n');
  assert.equal(alerts(), '');
  master.kill();
  assert.ok(await life.world.runUntil(() => life.committed.of(group.key)?.now.master === 's3', 10_000));
  // Model servers load any snapshot, so this one never arrives instead.
  master.pace.transferMs = () => 60_000;
  master.start();
  await life.world.run(3_000);
  assert.match(
    alerts(),
    /s1 .*Redis 7\.0\.15, cannot load the snapshot of master s3.*Restart it as Redis 7\.2\.11/,
  );
});
