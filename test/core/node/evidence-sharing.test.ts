/** Close watch and the sharing of evidence, in a tier whose drivers probe a steady group every 5 s. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { addRequest, GroupTier, KEY, NODES } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

const STEADY_MS = 5_000;

function pacedGroup() {
  const group = new GroupTier();
  const { tier } = group;
  const steady = new Map<NodeName, { readonly master: string | null; dueMs: number; probedMs: number }>();
  const sent = { observations: 0 };
  tier.onEffect = (node, effect) => {
    if (
      effect.kind === 'send' &&
      effect.message.kind === 'coordinator' &&
      effect.message.message.type === 'evidence'
    )
      sent.observations += effect.message.message.observations.length;
    for (const pace of effect.kind === 'pace' ? effect.paces : []) {
      if (pace.steady === null) steady.delete(node);
      else steady.set(node, { master: pace.steady.master, dueMs: 0, probedMs: 0 });
    }
  };
  tier.paceOf = (node) => {
    const schedule = steady.get(node);
    const nowMs = tier.now.monotonicMs;
    if (schedule === undefined) return { intervalMs: 100, isClose: true };
    if (nowMs >= schedule.dueMs) Object.assign(schedule, { dueMs: nowMs + STEADY_MS, probedMs: nowMs });
    return schedule.probedMs === nowMs ? { intervalMs: STEADY_MS, isClose: false } : 'skipped';
  };
  assert.ok(group.ask(addRequest()).ok);
  group.settled(1, [A2, B1]);
  const untilSteady = () => group.until(() => steady.size === NODES.length, 'the group is steady', 30_000);
  return { group, tier, steady, sent, untilSteady };
}

test('a steady group keeps its slaves, is shown as up, and is hardly mentioned between nodes', () => {
  const { group, tier, steady, sent, untilSteady } = pacedGroup();
  untilSteady();
  tier.run(1_000);
  const { syncSets } = group.group;
  sent.observations = 0;
  for (let second = 0; second < 20; second += 1) {
    tier.run(1_000);
    assert.equal(steady.size, NODES.length);
    for (const node of NODES)
      assert.deepEqual(
        tier
          .loop(node)
          .serverHealth(tier.now)
          .map(({ state }) => state),
        ['up', 'up', 'up'],
      );
  }
  assert.deepEqual([group.group.syncSets, group.alerts], [syncSets, []]);
  assert.deepEqual(
    NODES.map((node) => steady.get(node)?.master),
    NODES.map((node) => (node === group.leader ? M : null)),
  );
  // Each of three nodes repeats three results to two others once a minute. Close watch would send 720.
  assert.ok(sent.observations <= 18, `${sent.observations} results were sent`);
});

test('an overdue probe at the leader puts the group under close watch at every node, until it is steady again', () => {
  const { group, tier, steady, untilSteady } = pacedGroup();
  untilSteady();
  tier.run(200);
  const outcome = { kind: 'silent', waitedMs: 50, host: 'overdue' } as const;
  const pace = { intervalMs: STEADY_MS, isClose: false };
  tier.input(group.leader, {
    kind: 'observed',
    observation: { ref: { group: KEY, replica: M }, fresh: true, outcome, pace },
  });
  tier.run(10);
  assert.equal(steady.size, 0);
  untilSteady();
});

test('a slave that only followers reach stays in the sync set of a steady group', () => {
  const { group, tier, untilSteady } = pacedGroup();
  untilSteady();
  const { syncSets } = group.group;
  group.servers.of(B1).unreachableFrom.add(group.leader);
  tier.run(2 * STEADY_MS);
  untilSteady();
  tier.run(3 * STEADY_MS);
  assert.deepEqual([group.group.syncSets, group.alerts], [syncSets, []]);
});

test('a follower that hears no leader watches closely', () => {
  const { group, tier, steady, untilSteady } = pacedGroup();
  untilSteady();
  const [follower = assert.fail()] = group.others;
  tier.cut.add(`${group.leader}>${follower}`);
  group.until(() => !steady.has(follower), 'close watch', 1_000);
});

test('a node that restarts gets the results that hold at the other nodes without waiting for their repetition', () => {
  const { group, tier, untilSteady } = pacedGroup();
  untilSteady();
  tier.run(1_000);
  const [follower = assert.fail()] = group.others;
  tier.crash(follower);
  tier.start(follower);
  tier.run(1_500);
  assert.deepEqual(tier.loop(follower).figures(tier.now).reachedBy(KEY, M), NODES);
});
