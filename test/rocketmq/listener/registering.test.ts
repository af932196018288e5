import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { groupName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { StateBudget } from '../../../src/core/state/budget.ts';
import { restoreSnapshot } from '../../../src/core/state/snapshot.ts';
import { LeftOutTopics } from '../../../src/rocketmq/listener/left-out-topics.ts';
import type { RocketmqListenerOptions } from '../../../src/rocketmq/listener/ports.ts';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { encodeSnapshot } from '../../core/state/encoded-state.ts';
import { BrokerCaller, type Place, type Registered } from '../../support/broker-caller.ts';
import { openListener } from './open-listener.ts';

const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' };
const NAME = groupName(A.name);
const numbered = (count: number, prefix = 'topic'): string[] =>
  Array.from({ length: count }, (_, nth) => `${prefix}-${nth}`);

type Terms = {
  readonly topicBytes?: number;
  readonly options?: Partial<RocketmqListenerOptions>;
};

/** A listener before a node that has a byte budget. */
async function opened(t: TestContext, { topicBytes, options }: Terms = {}) {
  const { node, client, bugs } = await openListener(t, options);
  t.after(() => assert.deepEqual(bugs, []));
  const limits = { ...LIMITS, rocketmqTopicBytes: topicBytes ?? LIMITS.rocketmqTopicBytes };
  const budget = finish(StateBudget.measure(node.store, limits));
  node.apply = (command) => {
    node.store.appliedIndex += 1;
    const applied = budget.apply(command);
    return applied.ok ? accepted({ kind: 'committed', index: node.store.appliedIndex }) : applied;
  };
  const connection = await client();
  async function register(registered: Registered, place = A): Promise<void> {
    const { code, remark } = await new BrokerCaller(connection, place).register(registered);
    assert.equal(code, RESPONSE.success, remark ?? '');
  }
  const isRouted = async (topic: string): Promise<boolean> =>
    (await connection.ask(REQUEST.getRouteInfoByTopic, { fields: { topic } })).code === RESPONSE.success;
  const topics = (): string[] => [...node.store.topicQueues.keys()].sort();
  return {
    node,
    connection,
    register,
    isRouted,
    topics,
    set: () => node.store.namedSets.get(NAME),
  };
}

describe('bodies with one data version', () => {
  it('are all taken where topics are made at once', async (t) => {
    const { register, topics } = await opened(t);
    await register({ topics: ['A', 'B'] });
    await register({ topics: ['C'], counter: 3 });
    await register({ topics: ['D'], counter: 3 });
    assert.deepEqual(topics(), ['A', 'B', 'C', 'D']);
  });

  it('bring a topic whose own registration was lost, with or without a checksum', async (t) => {
    const { register, isRouted } = await opened(t);
    const many = numbered(2_000);
    for (const [counter, fields] of [
      [3, {}],
      [5, { bodyCrc32: 0 }],
    ] as const) {
      await register({ topics: many, counter, fields });
      await register({ topics: [...many, `lost-${counter}`], counter, fields });
      assert.ok(await isRouted(`lost-${counter}`));
    }
  });

  for (const compress of [false, true])
    it(`are all taken as ${compress ? 'compressed' : 'plain'} parts, and cost no commit the next time`, async (t) => {
      const { node, register, topics } = await opened(t);
      const parts = ['a', 'b', 'c'].map((prefix) => numbered(100, prefix));
      for (const part of [...parts, ...parts]) await register({ topics: part, compress });
      assert.equal(topics().length, 300);
      assert.equal(node.submitted.length, parts.length);
    });

  it('cost one commit where one part has changed; a version without a change is committed the second time', async (t) => {
    const { node, register, isRouted } = await opened(t);
    const first = numbered(100, 'a');
    const second = numbered(100, 'b');
    const counterInState = () => node.store.registrations.get(A.address)?.dataVersion.counter;
    for (const topics of [first, second]) await register({ topics, counter: 1 });
    for (const topics of [first, [...second, 'new']]) await register({ topics, counter: 2 });
    assert.deepEqual([node.submitted.length, await isRouted('new')], [3, true]);
    const committed = counterInState();
    await register({ topics: first, counter: 3 });
    assert.equal(counterInState(), committed);
    await register({ topics: first, counter: 3 });
    assert.notEqual(counterInState(), committed);
  });

  it('change a topic, and change it back', async (t) => {
    const { node, register } = await opened(t);
    const many = numbered(200);
    for (const queues of [4, 8]) {
      await register({ topics: many });
      await register({ topics: ['topic-70'], queues });
      assert.equal(node.store.topicQueues.get('topic-70')?.[0]?.writeQueues, queues);
    }
    await register({ topics: many });
    assert.equal(node.store.topicQueues.get('topic-70')?.[0]?.writeQueues, 4);
  });
});

describe('a long body that comes again with another data version', () => {
  const first = numbered(1_000, 'a');
  const second = numbered(1_000, 'b');

  it('costs no commit if it is a part, and the part behind it brings the change', async (t) => {
    const { node, register, isRouted } = await opened(t);
    for (const topics of [first, second]) await register({ topics, counter: 9 });
    const commits = node.submitted.length;
    for (const topics of [first, [...second, 'new']]) await register({ topics, counter: 10 });
    assert.deepEqual([node.submitted.length - commits, await isRouted('new')], [1, true]);
  });

  it('has its version committed if it holds all topics', async (t) => {
    const { node, register, set } = await opened(t);
    for (const counter of [1, 2]) await register({ topics: first, counter });
    const { dataVersion } = node.store.registrations.get(A.address) ?? {};
    assert.deepEqual([dataVersion?.counter, set()?.topics], [2, first.length]);
  });

  it('is read where a topic has changed in between', async (t) => {
    const { node, register } = await opened(t);
    await register({ topics: first });
    await register({ topics: ['a-7'], queues: 8, counter: 2 });
    await register({ topics: first, counter: 3 });
    assert.equal(node.store.topicQueues.get('a-7')?.[0]?.writeQueues, 4);
  });

  it('is read where topics that it lacks have to leave the routes', async (t) => {
    const { register, isRouted } = await opened(t, { options: { deleteTopicWithBrokerRegistration: true } });
    const topics = ['SELF_TEST_TOPIC', ...first];
    await register({ topics });
    await register({ topics: ['brief'], counter: 2 });
    assert.deepEqual([await isRouted('brief'), await isRouted('a-7')], [true, true]);
    await register({ topics, counter: 3 });
    assert.equal(await isRouted('brief'), false);
  });
});

describe('an odd topic', () => {
  /** A POP retry topic of the longest consumer group and the longest topic. */
  const POP_RETRY = `%RETRY%${'g'.repeat(255)}+${'t'.repeat(127)}`;
  const TOO_LONG = 'n'.repeat(LIMITS.rocketmqTopicCharacters + 1);

  for (const compress of [false, true])
    it(`is left out and noted until it is gone, in a ${compress ? 'compressed' : 'plain'} body`, async (t) => {
      const { node, register, isRouted, set } = await opened(t);
      const fit = [...numbered(100), POP_RETRY];
      for (const _ of [1, 2]) await register({ topics: [TOO_LONG, ...fit], compress });
      assert.deepEqual([set()?.topics, await isRouted(POP_RETRY)], [fit.length, true]);
      assert.deepEqual(set()?.leftOut, {
        count: 1,
        named: [{ topic: `${'n'.repeat(100)}...`, why: 'name' }],
      });
      assert.equal(node.submitted.length, 2, 'the registration and the note, once each');
      assert.deepEqual(restoreSnapshot(encodeSnapshot(node.store)).namedSets, node.store.namedSets);
      await register({ topics: ['increment'], counter: 2, compress });
      assert.equal(set()?.leftOut?.count, 1, 'an increment says nothing of it');
      await register({ topics: [...fit, 'increment'], counter: 3, compress });
      assert.equal(set()?.leftOut, undefined);
    });

  it('costs nothing else where its numbers are negative', async (t) => {
    const { register, topics, set } = await opened(t);
    await register({ topics: ['A', 'B'] });
    await register({ topics: ['C'], queues: -1, counter: 2 });
    assert.deepEqual([topics(), set()?.leftOut?.named], [['A', 'B'], [{ topic: 'C', why: 'settings' }]]);
  });

  it('of a broker that splits its table is forgotten once no part has had it for a while', async (t) => {
    const { node, register, set } = await opened(t);
    await register({ topics: ['A', 'B', TOO_LONG] });
    const noted = set();
    const restarted = new LeftOutTopics();
    assert.ok(noted?.leftOut !== undefined);
    const notes = [0, 149_000, 150_000].map((nowMs) =>
      restarted.noteAfter(node.store, noted, { leftOut: [], isWhole: false }, nowMs),
    );
    assert.deepEqual(notes, [undefined, undefined, null]);
  });
});

describe('a tier without room for all topics', () => {
  it('registers the broker with those that fit, and takes more once there is room', async (t) => {
    const { node, register, set, connection } = await opened(t, { topicBytes: 10_000 });
    const other = { ...A, name: 'broker-b', address: '10.1.0.8:10911' };
    await register({ topics: numbered(100, 'old') }, other);
    const topics = [...numbered(2_000), 'old-1'];
    await register({ topics });
    const taken = set()?.topics ?? 0;
    assert.ok(taken > 20 && taken < 2_000, `${taken}`);
    assert.equal(node.store.topicQueues.get('old-1')?.length, 2, 'a topic that is there costs least');
    assert.equal(set()?.leftOut?.named[0]?.why, 'noRoom');
    assert.equal(node.store.registrations.get(A.address)?.complete, true);
    const before = node.submitted.length;
    await register({ topics });
    assert.equal(node.submitted.length, before + 1, 'one topic is tried');
    await new BrokerCaller(connection, other).unregister();
    await register({ topics });
    assert.ok((set()?.topics ?? 0) > taken + 50);
  });
});

describe('key-values', () => {
  const fields = { namespace: 'n', key: 'k'.repeat(390), value: 'v'.repeat(200_000) };

  it('may be far longer than those of the tier', async (t) => {
    const { connection } = await opened(t);
    assert.equal((await connection.ask(REQUEST.putKvConfig, { fields })).code, RESPONSE.success);
    const { namespace, key } = fields;
    const answer = await connection.ask(REQUEST.getKvConfig, { fields: { namespace, key } });
    assert.ok(answer.fields.get('value') === fields.value);
  });
});

describe('deleteTopicWithBrokerRegistration', () => {
  const options = { deleteTopicWithBrokerRegistration: true };
  const all = ['SELF_TEST_TOPIC', ...numbered(300)];
  const fewer = all.filter((topic) => topic !== 'topic-200');

  it('is off by default', async (t) => {
    const { register, isRouted } = await opened(t);
    await register({ topics: all });
    await register({ topics: fewer, counter: 2 });
    assert.ok(await isRouted('topic-200'));
  });

  it('takes out what the master does not have any more, of its own set only', async (t) => {
    const { node, register, set } = await opened(t, { options });
    await register({ topics: all }, { ...A, name: 'broker-b', address: '10.1.0.8:10911' });
    await register({ topics: all });
    await register({ topics: [...fewer, 'new'], counter: 2 });
    assert.deepEqual(
      node.store.topicQueues.get('topic-200')?.map(({ name }) => name),
      ['broker-b'],
    );
    assert.equal(set()?.topics, all.length);
  });

  it('takes nothing out for an increment, or for a slave', async (t) => {
    const { register, set } = await opened(t, { options });
    await register({ topics: all });
    await register({ topics: ['new'], counter: 2 });
    await register({ topics: fewer, brokerId: 1 }, { ...A, address: '10.2.0.7:10911' });
    assert.equal(set()?.topics, all.length + 1);
  });
});

describe('what a stock name server takes', () => {
  it('is an address without a port, and none for replication', async (t) => {
    const { node, register, set } = await opened(t);
    await register({ fields: { haServerAddr: '' } }, { ...A, address: '10.1.0.7' });
    assert.deepEqual([...(set()?.addresses ?? [])], [[0, '10.1.0.7']]);
    assert.equal(node.store.registrations.get('10.1.0.7')?.site, 'idc-a');
  });

  it('is a DLedger broker without a role, whose topics count only while there is no master', async (t) => {
    const { register, set, topics } = await opened(t);
    const other = { ...A, address: '10.2.0.7:10911' };
    await register({ brokerId: -1, topics: ['A', 'B'] });
    assert.deepEqual([[...(set()?.addresses ?? [])], topics()], [[[-1, A.address]], ['A', 'B']]);
    await register({ topics: ['A', 'B', 'C'] }, other);
    await register({ brokerId: -1, topics: ['A', 'B', 'D'], counter: 2 });
    await register({ brokerId: 2, topics: ['A', 'B'], counter: 2 });
    assert.deepEqual(
      [[...(set()?.addresses.keys() ?? [])].sort(), topics()],
      [
        [0, 2],
        ['A', 'B', 'C'],
      ],
    );
  });
});
