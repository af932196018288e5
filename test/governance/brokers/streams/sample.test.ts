/** The backlogs of Streams, from the reader's question to real servers. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { topicName } from '../../../../src/core/primitives/identifiers.ts';
import type { Result } from '../../../../src/core/primitives/refusal.ts';
import { undeclaredNote } from '../../../../src/core/streams/keys.ts';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { governanceFor } from '../../worker/fixture.ts';
import { fill, queue, readUpTo, streamsFixture } from './fixture.ts';

const ALL = { cluster: 'default' };

const given = <Value>(result: Result<Value>): Value =>
  result.ok ? result.value : assert.fail(result.refusal.message);

async function sampled(t: TestContext) {
  const fixture = await streamsFixture(t);
  // A follower's worker samples nothing unasked.
  const status = fixture.node.status.bind(fixture.node);
  fixture.node.status = () => ({ ...status(), role: 'follower' });
  return { ...fixture, port: governanceFor(t, fixture.node, fixture.brokerPorts) };
}

describe('backlogs', () => {
  it('are counted from either end, and estimated when the time is up', async (t) => {
    const { a, port, declare, time } = await sampled(t);
    await fill(a, queue(0), 10_000);
    for (const [name, id] of Object.entries({ done: 10_000, early: 4_097, late: 5_500 }))
      await readUpTo(a, queue(0), name, id);
    await a.xreadgroup('GROUP', 'early', 'one', 'COUNT', 3, 'STREAMS', queue(0), '>');
    declare('new', 'finance');
    const groups = async () => given(await port.backlogs(ALL)).backlogs[0]?.consumerGroups ?? [];
    assert.deepEqual(
      (await groups()).map((one) => [
        one.consumerGroup,
        one.unread,
        one.pending,
        one.holdsRetention,
        one.owner,
      ]),
      [
        ['done', 0, 0, false, null],
        ['early', 5_900, 3, true, null],
        ['late', 4_500, 0, true, null],
        ['new', 10_000, 0, true, 'finance'],
      ],
    );
    time.nowMs += GOVERNANCE_LIMITS.shortestRestMs;
    time.perReadingMs = 2_000;
    assert.deepEqual(
      (await groups()).map(({ unread, isEstimate }) => `${isEstimate ? '~' : ''}${Math.round(unread / 100)}`),
      ['0', '~59', '~45', '100'],
    );
  });

  it('abridge the name of a consumer group that a stock client has created', async (t) => {
    const { a, port } = await sampled(t);
    await fill(a, queue(0), 5);
    await readUpTo(a, queue(0), 'group-'.padEnd(100_000, 'x'), 2);
    const [group] = given(await port.backlogs(ALL)).backlogs[0]?.consumerGroups ?? [];
    assert.equal(group?.unread, 3);
    assert.ok(group.consumerGroup.length <= GOVERNANCE_LIMITS.sampledNameCharacters);
  });

  it('count the undeclared queues that the leader has noted with their topic', async (t) => {
    const { a, port, declare } = await sampled(t);
    declare('billing', 'finance');
    await fill(a, queue(0), 2);
    await fill(a, queue(9), 3);
    const { key, field } = undeclaredNote('default');
    await a.hset(key, field, JSON.stringify([{ topic: 'orders', queues: [0, 9], declaredGroups: [] }]));
    const [row] = given(await port.backlogs(ALL)).backlogs;
    assert.deepEqual([row?.messages, row?.consumerGroups[0]?.unread, row?.undeclaredQueues], [5, 5, [9]]);
  });

  it('come in pages, and name the master that cannot be reached', async (t) => {
    const { node, port, serverB, topic } = await sampled(t);
    for (let number = 1; number < 300; number += 1)
      node.store.topics.set(`default/t${number}`, { ...topic(), name: topicName(`t${number}`) });
    await serverB.kill();
    const first = given(await port.backlogs(ALL));
    const second = given(await port.backlogs({ ...ALL, after: first.next ?? '' }));
    assert.deepEqual([first.backlogs.length, second.backlogs.length, second.next], [250, 50, null]);
    assert.equal(first.problems.length, 1);
    assert.match(first.problems[0]?.message ?? '', /master of orders-b/);
  });

  it('cost a master one sample, however many readers ask, and a flood of readers is refused', async (t) => {
    const { port, sent } = await sampled(t);
    const { readersAtOnce } = GOVERNANCE_LIMITS;
    const answers = await Promise.all(Array.from({ length: readersAtOnce + 1 }, () => port.backlogs(ALL)));
    assert.deepEqual(
      answers.map((answer) => (answer.ok ? 'accepted' : answer.refusal.code)),
      [...Array.from({ length: readersAtOnce }, () => 'accepted'), 'overloaded'],
    );
    given(await port.backlogs(ALL));
    assert.equal(sent.filter(([name]) => name === 'INFO').length, 1);
  });
});
