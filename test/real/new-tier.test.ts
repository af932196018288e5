/** The first start of a tier whose nodes do not come up together. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { operate } from '../support/ground.ts';
import { startTier, type TierNode } from '../support/tier.ts';

async function foundWithoutWitness(nodes: readonly TierNode[]): Promise<void> {
  const founders = nodes.filter(({ site }) => site !== 'witness');
  await Promise.all(founders.map((node) => node.start()));
  for (const { name, httpUrl } of founders)
    await eventually(`${name} is ready`, async () => (await fetch(`${httpUrl}/readyz`)).ok);
  await Promise.all(founders.map((node) => node.kill()));
}

test('a new tier enables its features and enforces grants, although its founders have restarted', async (t) => {
  // `startTier` waits until every node uses all features.
  const tier = await startTier({
    configuration: { access: { enforceGrants: true } },
    beforeStart: foundWithoutWitness,
  });
  t.after(() => tier.close());
  assert.match(await operate({ tier }, 'secure enforce-grants --plan'), /grants are enforced/);
});
