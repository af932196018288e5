/** The operators' pages when the lost nodes return after `member recover`, and both tiers have paged about one group. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { operate, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { startManualPager } from '../support/manual-pager.ts';

longFile('operations');

const PAGE = 'unprovable/group/default/orders';

test("a recovered tier repeats its page after the returning nodes have resolved their tier's page of that id", async (t) => {
  const layout = [{ group: 'orders', sites: ['idc-a', 'idc-b'] as const }];
  const pager = await startManualPager('docs/guides/disaster.md');
  t.after(pager.close);
  const ground = await prepareGround({ layout, tier: pager.tier });
  t.after(ground.close);
  const [inIdcA, survivor, witness] = ground.tier.nodes;
  const calls = (): string[] => pager.heard().filter((call) => call.endsWith(PAGE));
  const count = (type: string): number => calls().filter((call) => call.startsWith(type)).length;

  // The survivor does not learn of the old tier's page, so only the returning nodes can resolve it.
  await survivor.stop();
  await Promise.all((ground.groups[0]?.servers ?? []).map(({ redis }) => redis.kill()));
  await eventually('the old tier has paged', () => count('alert.raised') > 0);
  await Promise.all([inIdcA.stop(), witness.stop()]);
  await operate(ground, 'member recover --unsafe --assume-lost --config', survivor.configFile);
  await survivor.start();
  await eventually('the new tier has paged', () => count('alert.raised') > 1);

  await Promise.all([inIdcA.start(), witness.start()]);
  await eventually('the old nodes have resolved their page', () => count('alert.cleared') > 0);
  await eventually('the page is open again', () => {
    assert.equal(calls().at(-1), `alert.raised ${PAGE}`);
    return true;
  });
});
