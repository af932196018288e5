import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PAGE_ITEMS, pageOf, readPages } from '../../../src/core/primitives/pages.ts';
import { finish } from '../../../src/core/primitives/steps.ts';

/** Its keys are not in order. */
const mapOf = (size: number): Map<string, string> =>
  new Map(Array.from({ length: size }, (_, at) => `item-${(at * 7_919) % size}`).map((key) => [key, key]));

type Asked = { ok: true; value: { items: string[]; next?: string | null } } | { ok: false; code: string };
type Query = { readonly limit?: string; readonly after?: string };

const answerOf = (all: Map<string, string>, { limit, after }: Query): Asked => ({
  ok: true,
  value: { ...finish(pageOf(all, { after, limit: limit === undefined ? undefined : Number(limit) })) },
});

const read = (ask: (query: Query) => Asked): Promise<Asked> =>
  readPages('items', async (query) => ask(query));

it('lists every item once and in order, whatever the size of a page', () => {
  const all = mapOf(100);
  for (const limit of [1, 7, 33, 50, 99, 100, 101]) {
    const pages = [finish(pageOf(all, { limit }))];
    for (let after = pages[0]?.next; typeof after === 'string'; after = pages.at(-1)?.next)
      pages.push(finish(pageOf(all, { limit, after })));
    assert.deepEqual(
      pages.flatMap(({ items }) => items),
      [...all.keys()].sort(),
    );
    assert.equal(pages.length, Math.ceil(100 / limit));
  }
});

it('continues behind an item that has been removed', () => {
  const all = mapOf(3);
  all.delete('item-1');
  assert.deepEqual(finish(pageOf(all, { after: 'item-1' })), { items: ['item-2'], next: null });
});

it('reads all pages into one answer', async () => {
  const all = mapOf(2 * PAGE_ITEMS.usual + 1);
  assert.deepEqual(await read((query) => answerOf(all, query)), {
    ok: true,
    value: { items: [...all.keys()].sort() },
  });
});

it('reports the failure of a later page, not a part of the list', async () => {
  const all = mapOf(PAGE_ITEMS.usual + 1);
  const asked = await read((query) =>
    query.after ? { ok: false, code: 'overloaded' } : answerOf(all, query),
  );
  assert.deepEqual(asked, { ok: false, code: 'overloaded' });
});
