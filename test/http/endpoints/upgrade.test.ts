import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { fakeNode } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const other = nodeName('node-b');
const witness = nodeName('node-w');
const current = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
const post = { method: 'POST' } as const;

describe('/v1/upgrade', () => {
  it('shows the release of each node, and names those that the upgrade waits for', async () => {
    const node = fakeNode(0);
    node.peers = new Map([[other, { connected: true, release: null, featureLevel: 0 }]]);
    const { ask, refusal } = await openListener(node);
    const shown = await ask(ENDPOINTS.upgrade, '/v1/upgrade', { token: false });
    assert.deepEqual(shown.members, [
      { name: 'node-a', ...current },
      { name: 'node-b', connected: true, release: null, featureLevel: 0 },
      { name: 'node-w', connected: false, release: null, featureLevel: null },
    ]);
    assert.deepEqual([shown.featureLevel, shown.finished], [0, false]);
    assert.match(shown.nextStep, /older release runs on node-b/);
    await refusal('memberOutdated', '/v1/upgrade/finish', post);
    node.peers = new Map([[other, current]]);
    await refusal('memberUnreachable', '/v1/upgrade/finish', post);
    assert.equal(node.store.featureLevel, 0);
  });

  it('is finished once, by an operator, and said twice is answered as done', async () => {
    const node = fakeNode(0);
    node.peers = new Map([other, witness].map((name) => [name, current]));
    const { ask, refusal } = await openListener(node);
    assert.match((await ask(ENDPOINTS.upgrade, '/v1/upgrade')).nextStep, /Run `pollux tier upgrade finish`/);
    await refusal('unauthorized', '/v1/upgrade/finish', { ...post, token: false });
    await ask(ENDPOINTS.upgradeFinish, '/v1/upgrade/finish', post);
    assert.equal(node.store.featureLevel, FEATURE_LEVEL);
    node.peers = new Map();
    await ask(ENDPOINTS.upgradeFinish, '/v1/upgrade/finish', post);
    const { featureLevel, finished, nextStep } = await ask(ENDPOINTS.upgrade, '/v1/upgrade');
    assert.deepEqual([featureLevel, finished], [FEATURE_LEVEL, true]);
    assert.match(nextStep, /still hold the former passwords: orders-a-1 .*pollux group switchover/);
    assert.match(nextStep, /no connection to node-b, node-w, and cannot tell which release runs there now/);
  });

  for (const { level, query, expected } of [
    { level: 0, query: '', expected: ['are trimmed', 'probe messages'] },
    { level: 0, query: '?keepAcknowledgedMs=1000', expected: ['probe messages'] },
    { level: 6, query: '', expected: ['probe messages'] },
    { level: 7, query: '', expected: [] },
    { level: 8, query: '', expected: [] },
    { level: FEATURE_LEVEL, query: '', expected: ['Nothing has changed'] },
  ])
    it(`announces only what finish${query} starts in a tier of feature level ${level}`, async () => {
      const node = fakeNode(0);
      node.store.featureLevel = level;
      node.peers = new Map([other, witness].map((name) => [name, current]));
      const { ask } = await openListener(node);
      const { notes } = await ask(ENDPOINTS.upgradeFinish, `/v1/upgrade/finish${query}`, post);
      const subjects = notes?.map((note) => /are trimmed|probe messages|Nothing has changed/.exec(note)?.[0]);
      assert.deepEqual(subjects, expected);
    });
});
