/** The console's words for values that a node of a later release sends. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { riskOf, toneOfGroup } from '../../src/console/groups.ts';
import { headlineOf } from '../../src/console/headline.ts';
import { storyOfRecord } from '../../src/console/story.ts';
import { frame, group, record } from './fixtures.ts';

/** The types list only the known values. */
const later = (changes: object): object => changes;

test('an unknown level is a warning, of a group and of the tier', () => {
  const odd = group('odd', later({ level: 'fragile', steering: 'delegated', troubles: ['drifting'] }));
  assert.equal(toneOfGroup(odd), 'warning');
  assert.deepEqual(riskOf(odd), { tone: 'quiet', text: 'delegated' });
  const ofTier = frame([group('well')], later({ health: { level: 'fragile', reasons: [] } }));
  for (const now of [frame([odd]), ofTier])
    assert.equal(headlineOf({ frame: now, silentMs: null, stories: [] }).tone, 'warning');
});

test('a record with an unknown reason and outcome names both, and does not count as a move', () => {
  const { title, state, conclusion } = storyOfRecord(
    record(later({ reason: 'rebalance', outcome: 'parked' })),
  );
  assert.deepEqual(
    [title, state, conclusion.tone, conclusion.text],
    ['Rebalance', 'over', 'warning', 'The outcome is parked.'],
  );
});
