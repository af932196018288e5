import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { checkBaseLevel } from '../../../src/core/node/base-level.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { fakeNode } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const other = nodeName('node-b');
const witness = nodeName('node-w');
const current = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
const post = { method: 'POST' } as const;

describe('/v1/upgrade', () => {
  it('shows the release of each node, and names those that the upgrade waits for', async () => {
    const node = fakeNode(BASE_LEVEL);
    node.peers = new Map([[other, { connected: true, release: '0.6.0', featureLevel: BASE_LEVEL }]]);
    const { ask, refusal } = await openListener(node);
    const shown = await ask(ENDPOINTS.upgrade, '/v1/upgrade', { token: false });
    assert.deepEqual(shown.members, [
      { name: 'node-a', ...current },
      { name: 'node-b', connected: true, release: '0.6.0', featureLevel: BASE_LEVEL },
      { name: 'node-w', connected: false, release: null, featureLevel: null },
    ]);
    assert.deepEqual([shown.featureLevel, shown.finished], [BASE_LEVEL, false]);
    assert.match(shown.nextStep, /older release runs on node-b/);
    await refusal('memberOutdated', '/v1/upgrade/finish', post);
    node.peers = new Map([[other, current]]);
    await refusal('memberUnreachable', '/v1/upgrade/finish', post);
    assert.equal(node.store.featureLevel, BASE_LEVEL);
  });

  it('is finished once, by an operator, and said twice is answered as done', async () => {
    // The groups of this node were declared by the first release.
    const node = fakeNode(0);
    node.store.featureLevel = BASE_LEVEL;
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

  it('serves only the upgrade below the base level, which a missing node does not hold back', async () => {
    const node = fakeNode();
    node.store.featureLevel = 0;
    const waiting = Object.assign(node, { checkBaseLevel: () => checkBaseLevel(node.store, () => true) });
    const { ask, refusal } = await openListener(waiting);
    assert.match((await ask(ENDPOINTS.upgrade, '/v1/upgrade')).nextStep, /--keep-acknowledged forever/);
    assert.equal((await ask(ENDPOINTS.status, '/v1/status')).health?.level, 'critical');
    for (const path of ['/v1/topics', '/v1/routes/orders']) await refusal('upgradeUnfinished', path);

    const { message } = await refusal(
      'memberUnreachable',
      '/v1/upgrade/finish?keepAcknowledgedMs=1000',
      post,
    );
    assert.match(message, /the tier works again, but the upgrade is not finished/);
    assert.equal(node.store.featureLevel, BASE_LEVEL);
    await ask(ENDPOINTS.topicList, '/v1/topics');
  });
});
