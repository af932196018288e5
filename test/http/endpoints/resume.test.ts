import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { epoch, nodeName } from '../../../src/core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { SUCCESSION_LEVEL } from '../../../src/core/state/tier/succession-state.ts';
import { fakeNode } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const resume = (unsafe: boolean) => ({ method: 'POST', body: { successor: 'rehearsal', unsafe } });
const witnessAt = (featureLevel: number) =>
  new Map([[nodeName('node-w'), { connected: true, release: '1.2.3', featureLevel }]]);

test('a stop that 0.5.0 has committed is taken back once the running nodes are upgraded', async () => {
  const node = fakeNode(SUCCESSION_LEVEL);
  const rank = { id: 'rehearsal', origin: 'tier-1', epoch: epoch(70_000_000) };
  assert.ok(node.apply({ type: 'tier.noteSuccessor', successor: { rank, provenBy: 'server orders-1' } }).ok);
  const { ask, refusal } = await openListener(Object.assign(node, { successor: () => node.store.successor }));
  assert.match((await refusal('noLeader', '/v1/groups')).message, /run: pollux tier resume rehearsal$/);

  node.peers = witnessAt(SUCCESSION_LEVEL);
  await refusal('memberOutdated', '/v1/resume', resume(true));
  node.peers = witnessAt(FEATURE_LEVEL);
  assert.deepEqual(await ask(ENDPOINTS.tierResume, '/v1/resume', resume(false)), {
    resumed: false,
    finishesUpgrade: true,
    askedServers: 0,
    silentServers: [],
  });
  assert.deepEqual([node.store.featureLevel, node.store.successor?.rank], [SUCCESSION_LEVEL, rank]);

  await ask(ENDPOINTS.tierResume, '/v1/resume', resume(true));
  assert.deepEqual([node.store.featureLevel, node.store.successor], [FEATURE_LEVEL, null]);
  await refusal('invalidRequest', '/v1/resume', resume(true));
});
