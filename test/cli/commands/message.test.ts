import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type MessageLife, SEARCH_LIMITS } from '../../../src/core/primitives/message-life.ts';
import { json, refusal } from '../../sdk/fake-node.ts';
import { inTurn, runAgainst } from '../run-against.ts';

const lifeOf = (id: string): MessageLife => ({
  kind: 'streams',
  cluster: 'default',
  topic: 'orders',
  id,
  group: 'orders-a',
  queue: 0,
  position: '1000-0',
  sentWallMs: 1_000,
  storedWallMs: 1_000,
  application: null,
  host: null,
  broker: null,
  epoch: null,
  fate: 'stored',
  fateText: 'It is stored.',
  deliveries: [
    {
      consumerGroup: 'billing',
      state: 'acknowledged',
      member: null,
      failures: null,
      reason: null,
      note: null,
    },
  ],
  content: { key: 'order-7', properties: null, bodyBytes: 0, bodyBase64: '' },
});

const page = (ids: readonly string[], next: string | null) =>
  json({ messages: ids.map(lifeOf), progress: next === null ? 1 : 0.5, notes: [], problems: [], next });

const FIND = ['message', 'find', 'order-7'];

describe('pollux message find', () => {
  it('prints a hit before the search has ended', async () => {
    const answers = inTurn(page(['early'], 'more'), refusal('invalidRequest', 400));
    const { stderr } = await runAgainst(answers, FIND);
    assert.match(stderr, /^found: .* {2}orders {2}early {2}order-7 {2}billing: .*acknowledged$/m);
  });

  it('gives the same result however many requests the search has taken', async () => {
    for (const line of [FIND, [...FIND, '--json']]) {
      const slow = await runAgainst(inTurn(page(['early'], 'more'), page(['late'], null)), line);
      const quick = await runAgainst(inTurn(page(['early', 'late'], null)), line);
      assert.equal(slow.stdout, quick.stdout);
      assert.deepEqual([slow.exit, slow.stderr.match(/^found: /gm)?.length], [0, 1]);
      assert.doesNotMatch(quick.stderr, /found: /);
    }
  });

  it('does not print a long list twice', async () => {
    const ids = Array.from({ length: SEARCH_LIMITS.messagesPerAnswer }, (_, nth) => `id-${nth}`);
    const answers = inTurn(page(ids, 'more'), page([], null));
    const { exit, stderr } = await runAgainst(answers, [...FIND, '--limit', '500']);
    assert.equal(exit, 0);
    assert.doesNotMatch(stderr, /found: /);
  });
});
