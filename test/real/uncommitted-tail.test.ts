/** The last release has left a log whose last entries are not committed. Only the next election decides about them. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { unpackDirectory } from '../released/build.ts';
import { fixturePath } from '../released/releases.ts';
import { COMMITTED_KEY, logStatusOf, TAIL_FIXTURE, TAIL_KEYS } from '../released/uncommitted-tail.ts';
import { eventually } from '../support/eventually.ts';
import { stoppedTier, type Tier, type TierNode } from '../support/tier.ts';

async function releasedTier(t: TestContext): Promise<Tier> {
  const tier = await stoppedTier();
  t.after(() => tier.close());
  unpackDirectory(fixturePath('858cb532', TAIL_FIXTURE), tier.directory);
  return tier;
}

async function keysAt(tier: Tier, node: TierNode): Promise<string[]> {
  const { status, body } = await tier.call('GET', '/v1/key-values', undefined, node);
  assert.equal(status, 200, JSON.stringify(body));
  return (body as { keyValues: { key: string }[] }).keyValues.map(({ key }) => key).sort();
}

/** Commits the key `later` at `node`, and waits until that node has applied it. */
async function keysAfterWrite(tier: Tier, node: TierNode): Promise<string[]> {
  return eventually(`${node.name} has committed a write`, async () => {
    await tier.call('POST', '/v1/key-values', { key: 'later', value: 'later' }, node);
    const keys = await keysAt(tier, node);
    return keys.includes('later') && keys;
  });
}

test('the tail is not applied while its node is alone, and is committed if that node wins the election', async (t) => {
  const tier = await releasedTier(t);
  const [withTail, follower] = tier.nodes;
  await withTail.start();
  const { appliedIndex, lastIndex } = await logStatusOf(tier, withTail);
  assert.ok(appliedIndex <= lastIndex - TAIL_KEYS.length, `${appliedIndex} of ${lastIndex} are applied`);

  // Of these two, only the node with the longer log can win.
  await follower.start();
  for (const node of [withTail, follower])
    assert.deepEqual(await keysAfterWrite(tier, node), [COMMITTED_KEY, 'later', ...TAIL_KEYS]);
});

test('the tail is overwritten if the other nodes go on without it', async (t) => {
  const tier = await releasedTier(t);
  const [withTail, ...others] = tier.nodes;
  await Promise.all(others.map((node) => node.start()));
  assert.deepEqual(await keysAfterWrite(tier, others[0]), [COMMITTED_KEY, 'later']);
  await withTail.start();
  assert.deepEqual(await keysAfterWrite(tier, withTail), [COMMITTED_KEY, 'later']);
});
