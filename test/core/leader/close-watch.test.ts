import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloseWatch } from '../../../src/core/leader/close-watch.ts';
import { parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { adoptedGroup } from '../failover/redis/adopted-group.ts';

const NOW = { monotonicMs: 0, wallMs: 0 };
const SMALL = LIMITS.groupsOfSmallTier;
const LARGE = LIMITS.groupsOfSmallTier + 1;

function steadyGroups(count: number): CloseWatch {
  const { tier, leader, group } = adoptedGroup();
  const keys = Array.from({ length: count }, (_, nth) => parseGroupKey(`main/orders-${nth}`));
  const state = {
    ...tier.loop(leader).state(),
    groups: new Map(keys.map((key) => [key, { ...group, key }])),
  };
  return new CloseWatch(() => state);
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
