/** What a search for a message learns from the history of operators' changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { addChange } from '../../../../src/core/state/tier/history.ts';
import { catalogOf } from '../../../../src/governance/brokers/streams/catalog.ts';
import { messageCalls } from '../../../../src/governance/worker/node-side/messages.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import { fakeNode } from '../../../http/fake-node.ts';

test('a search knows when a consumer group was skipped, however the history words the skip', () => {
  const nodeApi = fakeNode();
  const changes = [
    // This record has the wording of release 0.2.0.
    ['consumersSkipped', 'default/billing: to 1970-01-01T00:00:20.000Z, 10 messages of orders'],
    ['consumersSkipped', 'default/audit skipped 10 messages: all of orders'],
    ['consumersSkipped', 'east/mail: to latest, 1 message of orders'],
    ['consumersRewound', 'default/billing: to earliest, 10 messages of orders'],
  ] as const;
  for (const [wallMs, [change, detail]] of changes.entries())
    addChange(nodeApi.store, { scope: { kind: 'all' }, change, by: 'eve', detail, wallMs });
  const side: NodeSide = {
    nodeApi,
    clock: { now: () => assert.fail('the facts do not depend on the time') },
    catalog: catalogOf(() => nodeApi.state()),
    nodesFor: () => [],
    current: async () => accepted(null),
    inSlices: () => assert.fail('the facts need no scan'),
  };
  const place = { kind: 'streams', cluster: 'default', topic: 'orders', group: 'orders-a' } as const;
  assert.deepEqual(Object.fromEntries(messageCalls(side).placeFacts(place).skippedWallMs), {
    billing: 0,
    audit: 1,
  });
});
