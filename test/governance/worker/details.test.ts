import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import type { TopicPlace } from '../../../src/core/state/topic-view.ts';
import type { TopicBroker } from '../../../src/governance/brokers/port.ts';
import { DETAIL_LIMITS, NO_TOPIC_DETAILS } from '../../../src/governance/topics/details.ts';
import { detailViews } from '../../../src/governance/worker/details.ts';

function setUp() {
  const asked: string[] = [];
  const broker: Partial<TopicBroker> = {
    async topicDetails({ group }) {
      asked.push(group);
      return group === 'dead'
        ? refused('brokerUnreachable', 'It is dead.')
        : accepted({ ...NO_TOPIC_DETAILS, producers: [] });
    },
  };
  const views = detailViews({
    withBrokers: (request) => request(() => broker as TopicBroker),
    results: { lastFinding: () => null },
  });
  const placeOn = (group: string): TopicPlace => ({
    kind: 'rocketmq',
    cluster: 'default',
    topic: 'paid',
    group,
  });
  return { asked, ask: (groups: readonly string[]) => views.topicDetails({ places: groups.map(placeOn) }) };
}

test('callers share a reading, also one that has failed, and a failure hides no other place', async () => {
  const { asked, ask } = setUp();
  const groups = ['set-a', 'dead'];
  await Promise.all([ask(groups), ask(groups)]);
  assert.deepEqual(
    await ask(groups),
    accepted({ ...NO_TOPIC_DETAILS, producers: [], problems: ['It is dead.'] }),
  );
  assert.deepEqual(asked, groups);
});

test('readings beyond the limit do not reach the brokers', async () => {
  const { asked, ask } = setUp();
  const answer = await ask(Array.from({ length: DETAIL_LIMITS.readings + 1 }, (_, nth) => `set-${nth}`));
  assert.match(JSON.stringify(answer), /too many requests/);
  assert.equal(asked.length, DETAIL_LIMITS.readings);
});
