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

function steadyGroups(count: number, isStable = false): CloseWatch {
  const { tier, leader, group } = adoptedGroup();
  const keys = Array.from({ length: count }, (_, nth) => parseGroupKey(`main/orders-${nth}`));
  const state = {
    ...tier.loop(leader).state(),
    groups: new Map(keys.map((key) => [key, { ...group, key }])),
  };
  return new CloseWatch(
    () => state,
    () => isStable,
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

for (const { count, isStable, endsEarly } of [
  { count: LARGE, isStable: true, endsEarly: true },
  { count: LARGE, isStable: false, endsEarly: false },
  { count: SMALL, isStable: true, endsEarly: false },
])
  test(`among ${count} groups, a change keeps one that is ${isStable ? 'stable' : 'not stable'} under close watch for ${endsEarly ? 'a moment' : 'seconds'}`, () => {
    const watch = steadyGroups(count, isStable);
    const isWatchedAt = (monotonicMs: number): boolean => {
      watch.endLapsed({ monotonicMs, wallMs: 0 }, true, () => true);
      return watch.has(FIRST);
    };
    watch.doubt(FIRST, NOW);
    assert.deepEqual(watch.groupsToTell(), endsEarly ? [] : [FIRST]);
    assert.deepEqual([200, 500, 3_000].map(isWatchedAt), [true, !endsEarly, false]);
  });

test('a follower watches a group that looks stable to it for as long as the leader asks', () => {
  const watch = steadyGroups(LARGE, true);
  watch.doubt(FIRST, NOW, 'told');
  assert.deepEqual(
    watch.endLapsed({ monotonicMs: 1_000, wallMs: 0 }, false, () => true),
    [],
  );
});
