import assert from 'node:assert/strict';
import { test } from 'node:test';
import { adoptedGroup, type GroupTier, KEY, NODES } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

const criticalOf = ({ tier, leader }: GroupTier) =>
  tier
    .loop(leader)
    .alerts()
    .filter(({ severity }) => severity === 'critical');

const namesOf = (tier: GroupTier): string[] => criticalOf(tier).map(({ name }) => name);

/** Returns a tier in which the master has died, and the promotion of either slave fails with `reason`. */
function stalledFailover(reason: 'refused' | 'mismatch'): GroupTier {
  const tier = adoptedGroup();
  for (const id of [A2, B1])
    tier.servers.of(id).answers.set('promote', { kind: 'failed', reason, detail: 'no' });
  tier.servers.kill(M);
  return tier;
}

test('a promotion that a server refuses raises a critical alert, also under a new leader, until it succeeds', () => {
  const tier = stalledFailover('refused');
  tier.tier.run(8_000);
  assert.deepEqual(namesOf(tier), []);
  const former = tier.leader;
  tier.isolate(former);
  tier.until(() => (tier.tier.leader() ?? former) !== former, 'another node leads');
  tier.tier.cut.clear();
  tier.tier.run(4_000);
  assert.deepEqual(namesOf(tier), ['takesNoWrites']);
  assert.match(criticalOf(tier)[0]?.message ?? '', /it waits for a2 to take over.*Repair a2, or stop it/);
  tier.servers.of(A2).answers.clear();
  tier.until(() => tier.phase() === 'active 2', 'a new epoch');
  tier.tier.run(3_000);
  assert.deepEqual(namesOf(tier), []);
});

test('a step that the state refuses is quoted in the alert, does not fill the log, and yields to an operator', () => {
  const tier = stalledFailover('mismatch');
  tier.tier.run(12_000);
  assert.match(
    criticalOf(tier)[0]?.message ?? '',
    /group\.promote is refused.*pollux group failover orders --unsafe/,
  );
  const { appliedIndex } = tier.state;
  tier.tier.run(5_000);
  assert.ok(tier.state.appliedIndex - appliedIndex <= 1);
  for (const id of [A2, B1]) tier.servers.of(id).answers.clear();
  assert.ok(tier.ask({ type: 'failover', group: KEY, to: null, unsafe: true, by: 'tests' }).ok);
  tier.until(() => tier.group.phase.kind === 'active', 'a new epoch', 3_000);
});

test('a master that no node reaches is no outage while it feeds its slaves', () => {
  const tier = adoptedGroup();
  for (const node of NODES) tier.servers.of(M).unreachableFrom.add(node);
  tier.tier.run(15_000);
  assert.ok(tier.alerts.includes('held'));
  assert.deepEqual(namesOf(tier), []);
});

test('slaves that still receive old writes do not hide the outage of a master that no node reaches', () => {
  const tier = adoptedGroup();
  for (const id of [A2, B1]) tier.servers.of(id).lags = true;
  tier.servers.write();
  tier.tier.run(1_500);
  for (const node of NODES) tier.servers.of(M).unreachableFrom.add(node);
  tier.tier.run(15_000);
  assert.deepEqual(namesOf(tier), ['takesNoWrites']);
  assert.match(criticalOf(tier)[0]?.message ?? '', /receive new writes from it\. Check its process/);
});

test('when all servers are back without data, the only critical alert says first that waiting will not help', () => {
  const tier = adoptedGroup();
  for (const id of [M, A2, B1]) tier.servers.restart(id);
  tier.tier.run(15_000);
  assert.deepEqual(namesOf(tier), ['unprovable']);
  assert.match(tier.alert('unprovable'), /^[^.]*waiting will not help\./);
  assert.doesNotMatch(tier.alert('unprovable'), /Missing|Wait for/);
});
