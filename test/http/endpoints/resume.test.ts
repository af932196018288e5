import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { epoch } from '../../../src/core/primitives/identifiers.ts';
import { fakeNode } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const resume = (unsafe: boolean) => ({ method: 'POST', body: { successor: 'rehearsal', unsafe } });

test('a stop is taken back, but not by its plan', async () => {
  const node = fakeNode();
  const rank = { id: 'rehearsal', origin: 'tier-1', epoch: epoch(70_000_000) };
  assert.ok(node.apply({ type: 'tier.noteSuccessor', successor: { rank, provenBy: 'server orders-1' } }).ok);
  const { ask, refusal } = await openListener(Object.assign(node, { successor: () => node.store.successor }));
  assert.match((await refusal('noLeader', '/v1/groups')).message, /run: pollux tier resume rehearsal$/);

  assert.deepEqual(await ask(ENDPOINTS.tierResume, '/v1/resume', resume(false)), {
    resumed: false,
    finishesUpgrade: false,
    askedServers: 0,
    silentServers: [],
  });
  assert.deepEqual(node.store.successor?.rank, rank);

  await ask(ENDPOINTS.tierResume, '/v1/resume', resume(true));
  assert.equal(node.store.successor, null);
  await refusal('invalidRequest', '/v1/resume', resume(true));
});
