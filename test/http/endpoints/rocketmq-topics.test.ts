import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { BROKER_B, IDC_B, registration } from '../../core/state/broker-set-fixture.ts';
import { fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

/** TopicA and TBW102, on broker-a in idc-a and on broker-b in idc-b. */
function openWithTopics(): ReturnType<typeof openListener> {
  const node = fakeNode();
  must(node.apply(registration(1)));
  must(node.apply(registration(9, { name: BROKER_B, site: IDC_B })));
  return openListener(node);
}

describe('GET /v1/rocketmq-topics', () => {
  it('finds topics by a part of their name, and says when it leaves some out', async () => {
    const { ask } = await openWithTopics();
    const found = async (query: string) => {
      const answer = await ask(ENDPOINTS.rocketmqTopicList, `/v1/rocketmq-topics${query}`, { token: false });
      return [
        answer.topics.map(({ name, queues }) => `${name} on ${queues.map(({ set }) => set)}`),
        answer.hasMore,
      ];
    };
    assert.deepEqual(await found(''), [
      ['TBW102 on broker-a,broker-b', 'TopicA on broker-a,broker-b'],
      false,
    ]);
    assert.deepEqual(await found('?search=PICa'), [['TopicA on broker-a,broker-b'], false]);
    assert.deepEqual(await found('?search=none'), [[], false]);
    assert.equal((await found('?limit=1'))[1], true);
  });
});

describe('POST /v1/rocketmq-topics', () => {
  it('refuses a compaction topic and a batch queue', async () => {
    const { refusal } = await openWithTopics();
    const queues = [{ set: 'broker-a', readQueues: 1, writeQueues: 1 }];
    for (const attributes of [{ 'cleanup.policy': 'COMPACTION' }, { 'queue.type': 'BatchCQ' }]) {
      const body = { name: 'prices', queues, attributes };
      const { message } = await refusal('invalidRequest', '/v1/rocketmq-topics', { body });
      assert.match(message, /^A failover can lose the messages of a topic with/);
    }
  });
});

describe('GET /v1/rocketmq-topics/:topic/route', () => {
  it("gives each IDC the route of its clients, by the topic's rule", async () => {
    const { ask, refusal } = await openWithTopics();
    const path = '/v1/rocketmq-topics/TopicA/route';
    const seenFrom = async (idc: string) =>
      (await ask(ENDPOINTS.rocketmqRoute, `${path}?idc=${idc}`, { token: false })).sets.map(
        ({ set, near, writable }) => [set, near, writable],
      );
    assert.deepEqual(await seenFrom('idc-b'), [
      ['broker-b', true, true],
      ['broker-a', false, true],
    ]);
    await ask(ENDPOINTS.topicNearSet, '/v1/topic-nears', { body: { topic: 'TopicA', near: 'strict' } });
    assert.deepEqual(await seenFrom('idc-a'), [['broker-a', true, true]]);
    await refusal('unknownSite', `${path}?idc=witness`);
    await refusal('unknownTopic', '/v1/rocketmq-topics/Other/route?idc=idc-a');
  });
});
