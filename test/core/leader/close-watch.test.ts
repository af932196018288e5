import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloseWatch } from '../../../src/core/leader/close-watch.ts';
import { parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { adoptedGroup } from '../failover/redis/adopted-group.ts';

const NOW = { monotonicMs: 0, wallMs: 0 };
const FIRST = parseGroupKey('main/orders-0');
const SMALL = LIMITS.groupsOfSmallTier;
const LARGE = LIMITS.groupsOfSmallTier + 1;

function steadyGroups(count: number, isInSync = false): CloseWatch {
  const { tier, leader, group } = adoptedGroup();
  const keys = Array.from({ length: count }, (_, nth) => parseGroupKey(`main/orders-${nth}`));
  const state = {
    ...tier.loop(leader).state(),
    groups: new Map(keys.map((key) => [key, { ...group, key }])),
  };
  return new CloseWatch(
    () => state,
    () => isInSync,
  );
}

test('a new leader watches all groups of a small tier closely, and only begins light probes in a large one', () => {
  const small = steadyGroups(SMALL);
  const large = steadyGroups(LARGE);
  assert.deepEqual([small.leadershipChanged(true, NOW), small.groups().size], [[], SMALL]);
  const lightlyProbed = large.leadershipChanged(true, NOW).filter(({ steady }) => steady?.master === 'm');
  assert.deepEqual([lightlyProbed.length, large.groups().size], [LARGE, 0]);
});

test('a node of a large tier waits out an election before it watches all groups closely', () => {
  const large = steadyGroups(LARGE);
  large.leaderSilent(2_000, NOW);
  assert.equal(large.groups().size, 0);
  large.leaderSilent(3_000, NOW);
  assert.equal(large.groups().size, LARGE);
});

for (const { count, isInSync, endsEarly } of [
  { count: LARGE, isInSync: true, endsEarly: true },
  { count: LARGE, isInSync: false, endsEarly: false },
  { count: SMALL, isInSync: true, endsEarly: false },
])
  test(`among ${count} groups, a change keeps one that is ${isInSync ? 'in sync' : 'not in sync'} under close watch for ${endsEarly ? 'a moment' : 'seconds'}`, () => {
    const watch = steadyGroups(count, isInSync);
    const isWatchedAt = (monotonicMs: number): boolean => {
      watch.endLapsed({ monotonicMs, wallMs: 0 }, true, () => true);
      return watch.has(FIRST);
    };
    watch.doubt(FIRST, NOW, 'changed');
    assert.deepEqual(watch.groupsToTell(NOW), endsEarly ? [] : [FIRST]);
    assert.deepEqual([200, 500, 3_000].map(isWatchedAt), [true, !endsEarly, false]);
  });

test('a follower watches a group that looks in sync to it for as long as the leader asks', () => {
  const watch = steadyGroups(LARGE, true);
  watch.doubt(FIRST, NOW, 'told');
  assert.deepEqual(
    watch.endLapsed({ monotonicMs: 1_000, wallMs: 0 }, false, () => true),
    [],
  );
});

test('a rule that needs probes, as for a lagging slave, keeps all nodes watching a group that is in sync', () => {
  const watch = steadyGroups(LARGE, true);
  watch.doubt(FIRST, NOW);
  const later = { monotonicMs: 2_500, wallMs: 0 };
  assert.deepEqual([watch.endLapsed(later, true, () => true), watch.groupsToTell(later)], [[], [FIRST]]);
});
