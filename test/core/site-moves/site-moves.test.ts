import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerSets } from '../../../src/core/failover/rocketmq/broker-sets.ts';
import type { GroupDeclaration } from '../../../src/core/leader/requests.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import {
  type GroupKey,
  groupKey,
  groupName,
  replicaId,
  siteName,
} from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { ProbedGaps } from '../../../src/core/site-moves/probed-gaps.ts';
import { ReturnWatch } from '../../../src/core/site-moves/return-watch.ts';
import { DrillDriver } from '../../../src/core/site-moves/site-moves.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { Drill, DrillMove } from '../../../src/core/state/site-moves/drill-state.ts';
import { adoptedGroup, declaration, type GroupTier, KEY, NODES } from '../failover/redis/adopted-group.ts';
import type { ProgramCounters } from '../failover/redis/fake-servers.ts';
import { A2, addressOf, B1, FakeServers, M } from '../failover/redis/fake-servers.ts';
import { leadingContext } from '../failover/redis/leading-context.ts';

const IDC_A = siteName('idc-a');
const N = replicaId('n');
const N2 = replicaId('n2');
const O1 = replicaId('o1');
const STOCK = groupKey(declaration().cluster, groupName('stock'));

type Begin = Extract<Command, { type: 'drill.begin' }>;
const begin = (change: Partial<Begin> = {}): Begin => ({
  type: 'drill.begin',
  drillId: 'drill-1',
  kind: 'evacuation',
  idc: IDC_A,
  groups: null,
  parallel: 1,
  resyncs: 1,
  healthyMs: 0,
  by: 'eve',
  wallMs: 1,
  ...change,
});

function propose(tier: GroupTier, command: Command): void {
  const reply = tier.ask({ type: 'propose', command });
  assert.ok(reply.ok, JSON.stringify(reply));
}

const stateOf = (tier: GroupTier) => tier.tier.loop(tier.tier.leader() ?? must(NODES[0], 'a node')).state();
const drillOf = (tier: GroupTier): Drill => must(stateOf(tier).drills.at(-1), 'a drill was begun');
const moveOf = (tier: GroupTier, key: GroupKey = KEY): DrillMove =>
  must(stateOf(tier).drillMoves.get(key), `${key} is concerned`);

function ended(tier: GroupTier, outcome: Drill['outcome'], limitMs = 60_000): void {
  tier.until(() => tier.tier.leader() !== null && drillOf(tier).outcome !== 'running', 'the end', limitMs);
  assert.equal(drillOf(tier).outcome, outcome, JSON.stringify([...stateOf(tier).drillMoves.values()]));
}

/** A second group of the same layout: n and n2 in idc-a, o1 in idc-b. */
function withStock(change: Partial<GroupDeclaration> = {}): {
  readonly tier: GroupTier;
  readonly stock: FakeServers;
} {
  const stock = new FakeServers([N, N2, O1]);
  const isStock = (address: string): boolean => [N, N2, O1].some((id) => addressOf(id) === address);
  const tier = adoptedGroup({}, 1, (servers) => {
    const { probe } = servers;
    servers.probe = (address, node) => (isStock(address) ? stock.probe(address, node) : probe(address, node));
  });
  stock.nowMs = () => tier.tier.now.monotonicMs;
  const { control } = tier;
  tier.control = (request, node) =>
    isStock(request.target.address) ? stock.control(request, node) : control(request, node);
  const replicas = declaration().replicas.map((replica, position) => {
    const id = must([N, N2, O1][position], 'three');
    return {
      ...replica,
      id,
      endpoints: { client: addressOf(id), replication: addressOf(id), announced: null },
    };
  });
  const reply = tier.ask({
    type: 'addGroup',
    declaration: declaration({ name: groupName('stock'), replicas, ...change }),
    planOnly: false,
    by: 'tests',
  });
  assert.ok(reply.ok, JSON.stringify(reply));
  tier.until(
    () => stateOf(tier).groups.get(STOCK)?.syncSets.at(-1)?.members.length === 2,
    'stock is adopted',
  );
  tier.tier.run(3_000);
  return { tier, stock };
}

test('an evacuation moves the master out, tells the history who did it, and leaves the IDC drained', () => {
  const tier = adoptedGroup();
  tier.servers.write();
  propose(tier, begin());
  ended(tier, 'completed');
  assert.equal(tier.group.master, B1);
  assert.deepEqual(tier.servers.writable(), [B1]);
  assert.equal(stateOf(tier).idcStates.get(IDC_A), 'drained');
  assert.match(moveOf(tier).detail, /b1 is the master in epoch 2/);
  assert.equal(tier.lastRecord.reason, 'switchover');
  assert.equal(tier.lastRecord.by, 'eve, evacuation of idc-a (drill-1)');
  tier.settled(2, [A2, M]);
});

test('a preview names the move that the run then makes, and changes nothing', () => {
  const tier = adoptedGroup();
  const plan = tier.ask({ type: 'drillPlan', kind: 'evacuation', idc: IDC_A, groups: null });
  assert.ok(plan.ok && plan.value.kind === 'drillPlan');
  const [row, ...others] = plan.value.rows;
  assert.deepEqual([row?.move?.to.replica, row?.waitsFor, others.length], [B1, null, 0]);
  assert.deepEqual([stateOf(tier).drills.length, stateOf(tier).idcStates.size], [0, 0]);
  propose(tier, begin());
  ended(tier, 'completed');
  assert.equal(tier.group.master, row?.move?.to.replica);
  const again = tier.ask({ type: 'drillPlan', kind: 'evacuation', idc: siteName('idc-b'), groups: null });
  assert.equal(!again.ok && again.refusal.code, 'noActiveIdc');
});

test('one after the other where one at a time was asked for, both at once where two were', () => {
  for (const parallel of [1, 2]) {
    const { tier } = withStock();
    propose(tier, begin({ parallel }));
    let most = 0;
    tier.until(() => {
      const moving = [...stateOf(tier).drillMoves.values()].filter(({ state }) => state === 'moving').length;
      const busy = [...stateOf(tier).groups.values()].filter(({ phase }) => phase.kind !== 'active').length;
      most = Math.max(most, moving, busy);
      return drillOf(tier).outcome !== 'running';
    }, 'the end');
    assert.equal(most, parallel);
    assert.equal(drillOf(tier).outcome, 'completed');
  }
});

test('a group that cannot be moved is tried again, listed with its reason, and holds up no other', () => {
  const { tier, stock } = withStock();
  tier.servers.kill(B1);
  tier.settled(1, [A2]);
  propose(tier, begin());
  tier.until(() => moveOf(tier, STOCK).state === 'moved', 'the other is moved', 20_000);
  assert.equal(stock.writable().join(), O1);
  ended(tier, 'incomplete');
  const { state, attempts, detail } = moveOf(tier);
  assert.deepEqual([state, attempts], ['failed', LIMITS.drillAttempts]);
  assert.match(detail, /No slave of main\/orders in an active IDC \(b1\) is a member/);
  assert.deepEqual(drillOf(tier).troubles, [{ group: KEY, detail }]);
  assert.equal(stateOf(tier).idcStates.get(IDC_A), 'draining');
});

/** Evacuates two groups, while `program` acts on the master of the first one. */
function evacuateUnder(program: (counters: ProgramCounters, isMoved: boolean) => void): GroupTier {
  const { tier } = withStock();
  tier.servers.of(M).programs.cachedScripts = 1;
  propose(tier, begin());
  tier.until(() => {
    program(tier.servers.of(tier.group.master ?? M).programs, tier.group.master === B1);
    return drillOf(tier).outcome !== 'running';
  }, 'the end');
  return tier;
}

function count(counters: ProgramCounters, code: string): void {
  const { errors, denials } = counters;
  errors[code] = (errors[code] ?? 0) + 1;
  counters.denials = { ...denials, noPermission: errors['NOPERM'] ?? 0 };
}

test('errors that begin with a move pause the evacuation; moving back ends their alert', () => {
  for (const code of ['NOSCRIPT', 'OOM', 'NOPERM']) {
    const tier = evacuateUnder((counters, isMoved) => isMoved && count(counters, code));
    assert.deepEqual([drillOf(tier).outcome, moveOf(tier, STOCK).state], ['incomplete', 'notBegun']);
    assert.match(moveOf(tier, STOCK).detail, new RegExp(`^paused, .* b1 has answered ${code} `));
    assert.ok(tier.lastRecord.steps.some(({ step }) => step === 'programErrors'));
    assert.match(tier.alert('deviation'), /move back: pollux group switchover orders --to m/);
    assert.ok(tier.ask({ type: 'switchover', group: KEY, to: M, planOnly: false, by: 'eve' }).ok);
    tier.until(() => !tier.alerts.includes('deviation'), 'the alert ends', 1_000);
  }
});

test('errors that the old master answered too, and scripts that programs load again, pause nothing', () => {
  assert.equal(drillOf(evacuateUnder((counters) => count(counters, 'OOM'))).outcome, 'completed');
  const loading = evacuateUnder((counters) => {
    count(counters, 'NOSCRIPT');
    counters.cachedScripts += 1;
  });
  assert.equal(drillOf(loading).outcome, 'completed');
});

test('a row says what its move waits for', () => {
  const tier = adoptedGroup();
  tier.servers.of(B1).lags = true;
  tier.servers.write();
  propose(tier, begin());
  tier.until(() => moveOf(tier).detail === 'b1 is 10 bytes behind; writes go on', 'told', 1_500);
});

test('a slave that lags is tried again once it has caught up', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  propose(tier, begin());
  tier.until(() => moveOf(tier).attempts === 1 && moveOf(tier).state === 'waiting', 'the first try failed');
  assert.match(moveOf(tier).detail, /is 10 bytes behind after 1200 ms of held writes/);
  tier.until(() => tier.servers.writable().join() === M, 'writes go on', 500);
  tier.servers.of(B1).lags = false;
  tier.servers.write();
  ended(tier, 'completed');
  assert.equal(moveOf(tier).attempts, 2);
});

test('an abort lets a held master go on, and the IDC is active again', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  propose(tier, begin());
  tier.until(() => tier.servers.of(M).paused, 'writes are held', 1_000);
  propose(tier, { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 2 });
  ended(tier, 'aborted', 1_000);
  tier.until(() => tier.servers.writable().join() === M, 'writes go on', 500);
  assert.deepEqual(
    [moveOf(tier).state, tier.phase(), stateOf(tier).idcStates.size],
    ['takenBack', 'active 1', 0],
  );
});

test('an abort takes a fenced group back: its old master reigns again', () => {
  const tier = adoptedGroup();
  const answered = tier.control;
  tier.control = (request, node) =>
    request.action.kind === 'revoke' && request.target.replica === B1
      ? { kind: 'failed', reason: 'unreachable', detail: 'slow' }
      : answered(request, node);
  propose(tier, begin());
  tier.until(() => tier.phase() === 'fencing 2', 'fenced', 2_000);
  propose(tier, { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 2 });
  tier.control = answered;
  ended(tier, 'aborted', 10_000);
  assert.equal(moveOf(tier).state, 'takenBack');
  assert.deepEqual([tier.group.master, tier.lastRecord.outcome], [M, 'reinstated']);
});

test('a new leader goes on where the last one stopped', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  propose(tier, begin());
  tier.until(() => tier.servers.of(M).paused, 'writes are held', 1_000);
  const before = tier.leader;
  tier.isolate(before);
  tier.servers.of(B1).lags = false;
  tier.until(
    () => NODES.some((node) => node !== before && tier.tier.leaders().includes(node)),
    'a new leader',
  );
  tier.tier.cut.clear();
  ended(tier, 'completed');
  assert.equal(tier.group.master, B1);
});

test('a master that moved by itself meanwhile counts as moved, and it did not stay in the IDC', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  propose(tier, begin());
  tier.until(() => moveOf(tier).attempts === 1 && moveOf(tier).state === 'waiting', 'the first try failed');
  tier.servers.of(B1).lags = false;
  tier.servers.write();
  tier.servers.kill(M);
  tier.until(() => tier.phase() === 'active 2', 'failed over', 5_000);
  ended(tier, 'completed');
  assert.deepEqual([tier.group.master, moveOf(tier).attempts, tier.lastRecord.reason], [B1, 1, 'masterLost']);
});

test('a return waits until the IDC was well for as long as asked, and respects a stop', () => {
  const tier = adoptedGroup();
  propose(tier, begin());
  ended(tier, 'completed');
  tier.settled(2, [A2, M]);
  const stop = {
    scope: { kind: 'group', group: KEY },
    by: 'bob',
    reason: 'hands off',
    sinceWallMs: 1,
    untilWallMs: null,
  } as const;
  propose(tier, { type: 'automatic.stop', stop });
  propose(tier, begin({ drillId: 'drill-2', kind: 'return', healthyMs: 4_000 }));
  tier.tier.run(6_000);
  assert.deepEqual([moveOf(tier).state, tier.group.master], ['waiting', B1]);
  propose(tier, { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 2 });
  const plan = tier.ask({ type: 'drillPlan', kind: 'return', idc: IDC_A, groups: null });
  assert.ok(plan.ok && plan.value.kind === 'drillPlan');
  const [row] = plan.value.rows;
  assert.deepEqual([row?.from.replica, row?.move?.to.site], [B1, IDC_A]);
  assert.match(row?.waitsFor ?? '', /stopped by bob \(hands off\)/);
  propose(tier, begin({ drillId: 'drill-3', kind: 'return', healthyMs: 4_000 }));
  for (const node of tier.others) tier.servers.of(A2).unreachableFrom.add(node);
  tier.tier.run(3_000);
  propose(tier, { type: 'automatic.resume', scope: { kind: 'group', group: KEY }, by: 'bob', wallMs: 1 });
  tier.tier.run(3_000);
  assert.equal(tier.group.master, B1);
  tier.servers.of(A2).unreachableFrom.clear();
  const wellMs = tier.tier.now.monotonicMs;
  ended(tier, 'completed');
  assert.ok(tier.tier.now.monotonicMs - wellMs >= 3_500, `${tier.tier.now.monotonicMs - wellMs} ms`);
  assert.equal(stateOf(tier).evacuatedFrom.size, 0);
  assert.equal(tier.group.replicas.find(({ id }) => id === tier.group.master)?.site, IDC_A);
});

test('a rule brings masters to the preferred IDC by themselves, once, and only out of an IDC that is not closed', () => {
  const tier = adoptedGroup();
  const rule = { preferredIdc: siteName('idc-b'), returnAfterMs: 2_000 };
  propose(tier, { type: 'return.setRule', scope: { kind: 'all' }, rule, by: 'eve', wallMs: 1 });
  tier.until(() => stateOf(tier).drills.length === 1, 'a return begins', 4_000);
  ended(tier, 'completed');
  assert.deepEqual([tier.group.master, drillOf(tier).by, drillOf(tier).kind], [B1, 'pollux', 'return']);
  propose(tier, begin({ drillId: 'drill-2', idc: siteName('idc-b') }));
  ended(tier, 'completed');
  tier.tier.run(10_000);
  assert.equal(stateOf(tier).drills.length, 2);
  assert.notEqual(tier.group.master, B1);
});

test('a stop holds a return that nobody asked for also when its row says that it moves: a new leader leaves it', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  const rule = { preferredIdc: siteName('idc-b'), returnAfterMs: 1_000 };
  propose(tier, { type: 'return.setRule', scope: { kind: 'all' }, rule, by: 'eve', wallMs: 1 });
  tier.until(() => tier.servers.of(M).paused, 'writes are held', 4_000);
  const stop = {
    scope: { kind: 'all' },
    by: 'bob',
    reason: 'hands off',
    sinceWallMs: 1,
    untilWallMs: null,
  } as const;
  propose(tier, { type: 'automatic.stop', stop });
  const before = tier.leader;
  tier.isolate(before);
  tier.servers.of(B1).lags = false;
  tier.until(
    () => NODES.some((node) => node !== before && tier.tier.leaders().includes(node)),
    'a new leader',
  );
  assert.equal(moveOf(tier).state, 'moving');
  tier.tier.cut.clear();
  tier.until(() => tier.tier.leader() !== null && moveOf(tier).state === 'waiting', 'it is held', 5_000);
  assert.match(moveOf(tier).detail, /stopped by bob \(hands off\)/);
  tier.tier.run(5_000);
  assert.deepEqual([tier.group.master, moveOf(tier).state], [M, 'waiting']);
});

test('a row whose note was lost on its way is noted again', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  propose(tier, begin());
  tier.until(() => moveOf(tier).attempts === 1 && moveOf(tier).state === 'waiting', 'the first try failed');
  const state = stateOf(tier);
  const context = leadingContext(() => state);
  const driver = new DrillDriver(
    context,
    new ReturnWatch(context),
    new BrokerSets(context).plannedElections,
    new ProbedGaps(context),
  );
  const notesAt = (monotonicMs: number): number => {
    driver.tick({ monotonicMs, wallMs: 0 });
    return context.takeEffects().filter(({ kind }) => kind === 'propose').length;
  };
  assert.deepEqual([1_000, 1_100, 2_900, 3_100, 3_200].map(notesAt), [1, 0, 0, 1, 0]);
});

test('a group that is only watched is named at once as not moved, and no rule brings it back over and over', () => {
  const { tier } = withStock({ watchOnly: true });
  propose(tier, begin());
  ended(tier, 'incomplete');
  assert.deepEqual([moveOf(tier).state, tier.group.master], ['moved', B1]);
  const { state, attempts, detail } = moveOf(tier, STOCK);
  assert.deepEqual([state, attempts], ['failed', 0]);
  assert.match(detail, /main\/stock is watch-only/);
  const rule = { preferredIdc: siteName('idc-b'), returnAfterMs: 1_000 };
  propose(tier, { type: 'return.setRule', scope: { kind: 'all' }, rule, by: 'eve', wallMs: 1 });
  tier.tier.run(8_000);
  assert.equal(stateOf(tier).drills.length, 1);
});

/** Moves the master to b1 while `before` acts on the old one, and then has another node take the leadership. */
function moveAndChangeLeader(
  how: 'switchover' | 'evacuation',
  before: (counters: ProgramCounters) => void = () => undefined,
): GroupTier {
  const tier = adoptedGroup();
  before(tier.servers.of(M).programs);
  if (how === 'evacuation') propose(tier, begin());
  else assert.ok(tier.ask({ type: 'switchover', group: KEY, to: B1, planOnly: false, by: 'eve' }).ok);
  tier.until(() => {
    before(tier.servers.of(M).programs);
    return tier.group.master === B1;
  }, 'the move');
  tier.tier.run(5_000);
  changeLeader(tier);
  return tier;
}

function changeLeader(tier: GroupTier): void {
  const before = tier.leader;
  tier.isolate(before);
  tier.until(
    () => NODES.some((node) => node !== before && tier.tier.leaders().includes(node)),
    'a new leader',
  );
  tier.tier.cut.clear();
  tier.tier.run(1_000);
}

/** Has the new master answer `code` for 4 s, and returns the alert about that. */
function alertAfterErrors(tier: GroupTier, code: string): string | undefined {
  for (let turn = 0; turn < 40; turn += 1) {
    count(tier.servers.of(B1).programs, code);
    tier.tier.run(100);
  }
  const alerts = tier.tier.loop(tier.leader).alerts();
  return alerts.find(({ name }) => name === 'errorsAfterMove')?.message;
}

for (const how of ['switchover', 'evacuation'] as const)
  test(`a new leader notices errors that begin after the ${how}, and so does the next one while they last`, () => {
    const tier = moveAndChangeLeader(how);
    assert.match(alertAfterErrors(tier, 'NOSCRIPT') ?? '', /b1 has answered NOSCRIPT/);
    assert.ok(tier.lastRecord.steps.some(({ step }) => step === 'programErrors'));
    for (let turn = 0; turn < 15; turn += 1) alertAfterErrors(tier, 'NOSCRIPT');
    changeLeader(tier);
    assert.match(alertAfterErrors(tier, 'NOSCRIPT') ?? '', /b1 has answered NOSCRIPT/);
  });

test('a new leader blames a move neither for errors of the old master, nor for those after a minute', () => {
  const tier = moveAndChangeLeader('evacuation', (counters) => count(counters, 'OOM'));
  assert.equal(alertAfterErrors(tier, 'OOM'), undefined);
  tier.tier.run(55_000);
  assert.equal(alertAfterErrors(tier, 'NOSCRIPT'), undefined);
  changeLeader(tier);
  assert.equal(alertAfterErrors(tier, 'NOSCRIPT'), undefined);
});
