import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { settleByPlace } from '../../../src/governance/brokers/dead-letters.ts';

const IDS = ['a:1-0', 'b:1-0', 'a:2-1', 'a:1-0', 'c:1-0'];
const UNREACHABLE = refused('brokerUnreachable', 'The master does not answer.');

async function settle(failingGroup: string | null) {
  const calls: (readonly string[])[] = [];
  const result = await settleByPlace(IDS, async (ids, group) => {
    calls.push(ids);
    return group === failingGroup ? UNREACHABLE : accepted(null);
  });
  return { calls, result };
}

test('each place gets its own dead letters, and a repeated id counts once', async () => {
  const { calls, result } = await settle(null);
  assert.deepEqual(calls, [['a:1-0', 'a:2-1'], ['b:1-0'], ['c:1-0']]);
  assert.deepEqual(result, accepted({ count: 4 }));
});

test('a failure at the first place is passed on unchanged', async () => {
  const { calls, result } = await settle('a');
  assert.equal(calls.length, 1);
  assert.deepEqual(result, UNREACHABLE);
});

test('a failure at a later place says how many dead letters were settled before it', async () => {
  const { calls, result } = await settle('b');
  assert.equal(calls.length, 2);
  assert.ok(!result.ok);
  assert.equal(result.refusal.code, 'timedOut');
  assert.match(result.refusal.message, /^The master does not answer\. .* 2 dead letters on other brokers/);
});
