import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BrokerKind } from '../../../../src/core/primitives/broker-kinds.ts';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import type { PermittedPlace } from '../../../../src/core/state/applications/grants.ts';
import type { TopicPlace } from '../../../../src/core/state/topic-view.ts';
import type { BrokerOf } from '../../../../src/governance/brokers/kinds.ts';
import type { TopicBroker } from '../../../../src/governance/brokers/port.ts';
import type { DeadLetter } from '../../../../src/governance/topics/messages/dead-letters.ts';
import type { FeaturePorts } from '../../../../src/governance/worker/feature.ts';
import { messageViews } from '../../../../src/governance/worker/messages/requests.ts';

const NAMES = { cluster: 'default', topic: 'orders', consumerGroup: 'billing', places: [] };
/** A topic that is moving from Streams to RocketMQ. */
const PLACES: readonly TopicPlace[] = [
  { kind: 'streams', cluster: 'default', topic: 'orders', group: 'redis-a' },
  { kind: 'rocketmq', cluster: 'default', topic: 'orders', group: 'set-a' },
];

type Brokers = Partial<Record<BrokerKind, Partial<TopicBroker>>>;

function viewsOf(brokers: Brokers, places = PLACES) {
  const ports = {
    node: {
      reachablePlaces: async () => accepted(places),
      searchedPlaces: async () => accepted(places.map((place) => ({ ...place, showsContents: true }))),
    },
    brokers: { clock: { now: () => ({ monotonicMs: 0, wallMs: 1e12 }) } },
    withBrokers: (request: (brokerOf: BrokerOf) => unknown) =>
      request((kind) => ({ oldestLeft: async () => accepted([]), ...brokers[kind] }) as TopicBroker),
  } as unknown as FeaturePorts;
  return messageViews(ports);
}

const withLetters = (...ids: readonly string[]): Partial<TopicBroker> => ({
  async deadLetters(_of, { after, limit }) {
    const left = ids.slice(after === undefined ? 0 : ids.indexOf(after) + 1);
    const deadLetters = left.slice(0, limit).map((id) => ({ id }) as DeadLetter);
    const next = left.length > limit ? (deadLetters.at(-1)?.id ?? null) : null;
    return accepted({ deadLetters, next, total: ids.length, problems: [] });
  },
});

test('the pages of a moving topic list the dead letters of both kinds once, whatever their size', async () => {
  const ofStreams = ['redis-a:1-0', 'redis-a:2-0'];
  const ofRocketmq = ['set-a:1-0', 'set-a:1-1', 'set-a:1-2'];
  const views = viewsOf({ streams: withLetters(...ofStreams), rocketmq: withLetters(...ofRocketmq) });
  for (const limit of [1, 2, 3, 5, 6]) {
    const listed: string[] = [];
    for (let after: string | null | undefined; after !== null; ) {
      const page = await views.deadLetterList({ ...NAMES, limit, after });
      assert.ok(page.ok);
      assert.equal(page.value.total, 5);
      listed.push(...page.value.deadLetters.map(({ id }) => id));
      after = page.value.next;
    }
    assert.deepEqual(listed, [...ofStreams, ...ofRocketmq], `pages of ${limit}`);
  }
});

test('a kind that does not answer is a problem of the page, and hides no letter of the other', async () => {
  const down = refused('brokerUnreachable', 'The master of redis-a does not answer.');
  const views = viewsOf({ streams: { deadLetters: async () => down }, rocketmq: withLetters('set-a:1-0') });
  const page = await views.deadLetterList({ ...NAMES, limit: 10 });
  assert.ok(page.ok);
  assert.deepEqual([page.value.deadLetters.length, page.value.problems.length], [1, 1]);
});

test('each dead letter is settled by the kind that holds it', async () => {
  const settled: string[] = [];
  const settling = (kind: BrokerKind): Partial<TopicBroker> => ({
    async settleDeadLetters(_of, _action, ids) {
      settled.push(...ids.map((id) => `${kind} ${id}`));
      return accepted({ count: ids.length });
    },
  });
  const views = viewsOf({ streams: settling('streams'), rocketmq: settling('rocketmq') });
  const done = await views.deadLetterSettle({ ...NAMES, action: 'drop', ids: ['set-a:1-0', 'redis-a:1-0'] });
  assert.deepEqual(done, accepted({ count: 2 }));
  assert.deepEqual(settled, ['streams redis-a:1-0', 'rocketmq set-a:1-0']);
});

test("one kind's refusal of a skip leaves the positions on the other as they are", async () => {
  const plans: boolean[] = [];
  const refusal = refused('invalidRequest', 'billing broadcasts.');
  const views = viewsOf({
    streams: {
      async reposition(_places, { isPlan }) {
        plans.push(isPlan);
        return accepted({ queues: [], notes: [], problems: [] });
      },
    },
    rocketmq: { reposition: async () => refusal },
  });
  const order = { direction: 'skip', consumerGroup: 'billing', to: 'now', isPlan: false } as const;
  assert.deepEqual(
    await views.consumerGroupReposition({ places: PLACES as PermittedPlace[], order }),
    refusal,
  );
  assert.deepEqual(plans, [true]);
});

test("the dead letters of a RocketMQ topic in another cluster are outside the caller's scope", async () => {
  const places = [{ kind: 'rocketmq', cluster: 'other', topic: 'orders', group: 'set-a' }] as const;
  const page = await viewsOf({ rocketmq: withLetters('set-a:1-0') }, places).deadLetterList({
    ...NAMES,
    limit: 1,
  });
  assert.ok(!page.ok);
  assert.deepEqual([page.refusal.code, page.refusal.field], ['unknownTopic', 'cluster']);
});

test('a search covers Kafka whether or not it names the topic', async () => {
  let looks = 0;
  const look: TopicBroker['look'] = async () => {
    looks += 1;
    return accepted({ lives: [], at: null });
  };
  const views = viewsOf({ kafka: { look } }, [
    { kind: 'kafka', cluster: 'default', topic: 'orders', group: 'events' },
  ]);
  const query = { text: 'key-1', limit: 10, reader: 'operator' } as const;
  const ofAll = await views.messageSearch(query);
  assert.ok(ofAll.ok && looks > 0);
  looks = 0;
  const ofTopic = await views.messageSearch({ ...query, topic: 'orders' });
  assert.ok(ofTopic.ok && looks > 0);
  assert.deepEqual(ofTopic.value.notes, [
    'Retention has removed nothing of orders on events.',
    'Bodies were not searched, only ids, keys and trace ids.',
  ]);
});
