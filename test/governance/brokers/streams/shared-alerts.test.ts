import assert from 'node:assert/strict';
import { test } from 'node:test';
import { topicName } from '../../../../src/core/primitives/identifiers.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { alertsOf } from '../../../../src/governance/brokers/streams/alerts.ts';
import { STREAM_LIMITS } from '../../../../src/governance/brokers/streams/limits.ts';
import { cluster } from '../../../core/sessions/fixture.ts';
import { applicationOf } from '../../../core/state/applications/application-fixture.ts';
import { fakeNode, keyOf } from '../../../http/fake-node.ts';

test("an application's topics hide no alert of another's, whatever owners they claim", () => {
  const state = fakeNode().state();
  const orders = state.topics.get(`${cluster}/orders`) ?? assert.fail('the fixture has this topic');
  const noisy = Array.from({ length: 2 * STREAM_LIMITS.alertsPerName }, (_, number) => ({
    ...orders,
    name: topicName(`noise-${number}`),
    owner: `invented-${number}`,
  }));
  const alerts = alertsOf({
    state,
    ownership: ownershipOf([
      {
        ...applicationOf(
          'noisy',
          'S4',
          noisy.map(({ name }) => name),
        ),
        cluster,
      },
      { ...applicationOf('shop', 'S1', ['orders']), cluster },
    ]),
    group: state.groups.get(keyOf('orders-a')) ?? assert.fail('the fixture has this group'),
    dropped: [...noisy, orders].map((topic) => ({ topic, messages: 1 })),
    topics: [],
    declared: [],
    undeclared: [],
    vanished: [],
    stalls: [],
    memory: null,
    delayedBytes: 0,
    heldMs: 0,
    failure: null,
  });
  assert.equal(alerts.length, STREAM_LIMITS.alertsPerName);
  assert.match(alerts.at(-1)?.message ?? '', /topic orders has dropped .* 33 more cases/);
});
