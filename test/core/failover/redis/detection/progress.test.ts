/** Outages that only offsets and counters show: every server answers, and every link is up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerReport } from '../../../../../src/core/detection/evidence.ts';
import type { GroupDeclaration } from '../../../../../src/core/leader/requests.ts';
import { adoptedGroup, NODES } from '../adopted-group.ts';
import { A2, addressOf, B1, M } from '../fake-servers.ts';

const STEP_MS = 250;

/** `listing` says how the master lists its slaves: by their addresses, behind NAT, or not at all as a heartbeat does. */
function busyGroup(change: Partial<GroupDeclaration> = {}, listing: 'plain' | 'nat' | 'none' = 'plain') {
  const tier = adoptedGroup({ policy: 'cross-idc', ...change });
  const { servers } = tier;
  const counters = { outOfMemoryErrors: 0, refusedWrites: 0, accepted: 0, refused: 0 };
  const plain = servers.report.bind(servers);
  servers.report = (server): ServerReport => {
    if (server.id !== M || listing === 'none') return plain(server);
    const slaveLags = [A2, B1]
      .map((id) => servers.of(id))
      .filter((slave) => slave.follows === addressOf(M) && plain(slave).follows?.linkUp)
      .map(({ id, offset }) => ({
        address: listing === 'nat' ? 'gateway:6379' : addressOf(id),
        bytes: Number(server.offset - offset),
      }));
    const { accepted, refused, ...errors } = counters;
    return { ...plain(server), slaveLags, ...errors, connections: { accepted, refused } };
  };
  const alerts = () => tier.tier.loop(tier.leader).alerts();
  const critical = () => alerts().filter(({ severity }) => severity === 'critical');
  /** The names of all critical alerts that were ever raised. */
  const pages = new Set<string>();
  function run(forMs: number, step: () => unknown = () => servers.write()): void {
    for (let passedMs = 0; passedMs < forMs; passedMs += STEP_MS) {
      step();
      tier.tier.run(STEP_MS);
      if (tier.tier.leader() !== null) for (const { name } of critical()) pages.add(name);
    }
  }
  function lag(forMs: number): void {
    servers.of(B1).lags = true;
    run(forMs);
    servers.of(B1).lags = false;
  }
  const refuse = (counter: keyof typeof counters) => (): void => {
    counters[counter] += 1;
  };
  run(1_000);
  return { tier, servers, alerts, critical, pages, run, lag, refuse };
}

for (const listing of ['plain', 'nat', 'none'] as const)
  test(`a group degrades without a slave that keeps the master waiting, and pages nobody (list of slaves: ${listing})`, () => {
    const { tier, alerts, pages, lag } = busyGroup({}, listing);
    lag(10_000);
    assert.deepEqual(tier.members, [A2]);
    const { appliedIndex } = tier.state;
    lag(15_000);
    assert.equal(tier.state.appliedIndex, appliedIndex);
    assert.deepEqual(
      alerts()
        .map(({ name }) => name)
        .sort(),
      ['degraded', 'lagging'],
    );
    assert.deepEqual([...pages], []);
  });

test('a slave rejoins once it has kept up for 10 s, and for 20 s after its second removal, also under a new leader', () => {
  const { tier, run, lag } = busyGroup();
  lag(10_000);
  run(8_000);
  assert.deepEqual(tier.members, [A2]);
  run(5_000);
  assert.deepEqual(tier.members, [A2, B1]);
  lag(11_000);
  const former = tier.leader;
  tier.isolate(former);
  run(4_000);
  tier.tier.cut.clear();
  assert.notEqual(tier.leader, former);
  run(13_000);
  assert.deepEqual(tier.members, [A2]);
  run(6_000);
  assert.deepEqual(tier.members, [A2, B1]);
});

test('a group that blocks keeps the slave, and pages once until it has caught up', () => {
  const { tier, critical, pages, run, lag } = busyGroup({ onShortage: 'block' });
  lag(10_000);
  const [page] = critical();
  assert.match(
    page?.message ?? '',
    /^Clients .* no write acknowledged.*b1 is connected, but.*--on-shortage degrade/,
  );
  run(500);
  lag(10_000);
  assert.equal(critical()[0]?.sinceWallMs, page?.sinceWallMs);
  assert.deepEqual(tier.members, [A2, B1]);
  run(6_000);
  assert.deepEqual(critical(), []);
  assert.deepEqual([...pages], ['shortage']);
});

test('a slave that reconnects and resyncs without progress is one shortage', () => {
  const { servers, critical, pages, run } = busyGroup({ onShortage: 'block' });
  const slave = servers.of(B1);
  slave.lags = true;
  slave.noWayTo.add(M);
  run(4_000);
  const [page] = critical();
  slave.noWayTo.clear();
  run(1_000);
  slave.syncing = true;
  run(12_000);
  assert.deepEqual([critical()[0]?.sinceWallMs, [...pages]], [page?.sinceWallMs, ['shortage']]);
});

test('a slave that lags and resyncs in turn keeps one warning, until it is down', () => {
  const { servers, alerts, run } = busyGroup();
  const ofSlave = () =>
    alerts()
      .filter(({ subject }) => subject.server === B1)
      .map(({ name, sinceWallMs }) => ({ name, sinceWallMs }));
  const slave = servers.of(B1);
  slave.lags = true;
  run(10_000);
  const first = ofSlave();
  assert.equal(first[0]?.name, 'lagging');
  for (const isSyncing of [true, false, true, false]) {
    slave.syncing = isSyncing;
    run(6_000);
    assert.deepEqual(ofSlave(), first);
  }
  servers.kill(B1);
  run(3_000);
  assert.equal(ofSlave()[0]?.name, 'noAnswer');
});

test('a group that blocks removes no slave while all of them lag', () => {
  const { tier, servers, pages, lag } = busyGroup({ policy: 'any-one', onShortage: 'block' });
  servers.of(A2).lags = true;
  lag(15_000);
  assert.deepEqual([tier.members, [...pages]], [[A2, B1], ['shortage']]);
});

test('a lagging slave stays while the others acknowledge the writes', () => {
  const { tier, alerts, lag } = busyGroup({ policy: 'any-one' });
  lag(15_000);
  assert.deepEqual([tier.members, alerts()], [[A2, B1], []]);
});

test('bursts that take 6 s to drain neither degrade nor page', () => {
  const { tier, pages, run, lag } = busyGroup();
  const { syncSets } = structuredClone(tier.group);
  for (let burst = 0; burst < 4; burst += 1) {
    lag(6_000);
    run(4_000);
  }
  assert.deepEqual([tier.group.syncSets, [...pages]], [syncSets, []]);
});

test('a slave that no node reaches is no shortage while it acknowledges', () => {
  const { servers, pages, run } = busyGroup({ onShortage: 'block' });
  for (const node of NODES) servers.of(B1).unreachableFrom.add(node);
  run(15_000);
  assert.deepEqual([...pages], []);
});

const REFUSALS = [
  ['outOfMemoryErrors', 'masterFull', /cannot write.*maxmemory=BYTES/],
  ['refusedWrites', 'takesNoWrites', /cannot write.*NOREPLICAS/],
  ['refused', 'takesNoWrites', /cannot connect.*maxclients=NUMBER/],
] as const;

for (const [counter, name, message] of REFUSALS)
  test(`a count of ${counter} that keeps growing raises ${name}, and single refusals do not`, () => {
    const { servers, critical, pages, run, refuse } = busyGroup();
    const serve = (): void => {
      servers.write();
      refuse('accepted')();
    };
    for (const forMs of [STEP_MS, 3_000]) {
      run(forMs, refuse(counter));
      run(8_000, serve);
    }
    assert.deepEqual([...pages], []);
    run(10_000, refuse(counter));
    assert.match(critical()[0]?.message ?? '', message);
    run(8_000, serve);
    assert.deepEqual([critical(), [...pages]], [[], [name]]);
  });

test('a full master pages although its only client writes rarely', () => {
  const { pages, run, refuse } = busyGroup();
  for (const pauseMs of [20_000, 2_000]) {
    refuse('outOfMemoryErrors')();
    run(pauseMs, () => undefined);
  }
  assert.deepEqual([...pages], ['masterFull']);
});

test('the writes that a shortage has made the master refuse cause no second page', () => {
  const { servers, pages, run, refuse } = busyGroup({ onShortage: 'block' });
  servers.of(B1).noWayTo.add(M);
  run(12_000, refuse('refusedWrites'));
  servers.of(B1).noWayTo.clear();
  run(8_000);
  assert.deepEqual([...pages], ['shortage']);
});

/** A step in which the master accepts 100 writes and connections. Each `every`-th step also has `count` refusals. */
function mixedStep(
  { servers, refuse }: ReturnType<typeof busyGroup>,
  counter: (typeof REFUSALS)[number][0],
  every: number,
  count = 1,
) {
  let steps = 0;
  return (): void => {
    for (let nth = 0; nth < 100; nth += 1) refuse('accepted')();
    for (let nth = 0; nth < 100; nth += 1) servers.write();
    if (steps % every === 0) for (let nth = 0; nth < count; nth += 1) refuse(counter)();
    steps += 1;
  };
}

for (const [counter] of REFUSALS)
  test(`a few ${counter} among many accepted requests are one warning, which ends after them`, () => {
    const group = busyGroup();
    const { tier, alerts, pages, run } = group;
    run(30_000, mixedStep(group, counter, 20));
    assert.match(alerts()[0]?.message ?? '', /^Some requests to main\/orders keep failing: .* 6 \w+ in 25/);
    run(60_000);
    assert.deepEqual([alerts(), [...pages]], [[], []]);
    const events = tier.tier.alertEvents.filter((event) => event.includes(tier.leader));
    assert.equal(events.filter((event) => event.includes('someRequestsRefused')).length, 2);
  });
