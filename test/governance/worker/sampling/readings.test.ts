/** Readings, from the worker's tick to real Redis servers and to scripted RocketMQ masters. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { ClientRow } from '../../../../src/core/leader/session-requests.ts';
import { epoch, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { delayedKey, SCHEDULE_SCRIPT } from '../../../../src/core/streams/delayed.ts';
import { deadLettersKey, ownerKey, undeclaredNote } from '../../../../src/core/streams/keys.ts';
import { COUNT_SCRIPT } from '../../../../src/core/streams/trimming.ts';
import { joinMasters } from '../../../../src/governance/topics/flows/join.ts';
import { type MasterTrack, nextMaster } from '../../../../src/governance/topics/flows/master-track.ts';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import type { Reading } from '../../../../src/governance/topics/readings.ts';
import { BrokerSetGovernance } from '../../../../src/governance/worker/broker-sets.ts';
import { Readings } from '../../../../src/governance/worker/sampling/readings.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A, BROKER_B, CLUSTER } from '../../../core/state/broker-set-fixture.ts';
import { keyOf } from '../../../http/fake-node.ts';
import { PLAIN } from '../../brokers/rocketmq/admin-broker.ts';
import { twoSets } from '../../brokers/rocketmq/two-sets.ts';
import { changeGroup, fill, queue, readUpTo, streamsFixture } from '../../brokers/streams/fixture.ts';
import { workerParts } from './worker-parts.ts';

type Parts = ReturnType<typeof workerParts>;

/** Returns a function that samples every master once more, and gives the reading of topic `orders` at `group`. */
function sampler(parts: Parts, time: { nowMs: number }, group: string) {
  const readings = new Readings({
    ...parts,
    withBrokers: (work) => work(() => assert.fail('there is no external cluster')),
  });
  const next = async (): Promise<Reading['topics'][number]> => {
    time.nowMs += 2 * GOVERNANCE_LIMITS.samplePeriodMs;
    await readings.tick(true);
    await parts.results.samplesOf((await parts.node.samplingPlan()).holders);
    const reading = readings.takeNew().find((one) => one.group === group);
    assert.deepEqual(readings.takeNew(), []);
    return (
      reading?.topics.find(({ topic }) => topic === 'orders') ??
      assert.fail(JSON.stringify(readings.sources()))
    );
  };
  return { readings, next };
}

async function streams(t: TestContext) {
  const fixture = await streamsFixture(t);
  const sessions = { isComplete: true, clients: [] as ClientRow[] };
  fixture.node.answer = ({ type }) =>
    type === 'clientList'
      ? accepted({ kind: 'clientList', list: { ...sessions, isDealt: true, leftOff: 0, undeclared: [] } })
      : accepted({ kind: 'current', index: 0 });
  const parts = workerParts(fixture.node, fixture.brokerPorts);
  return { ...fixture, sessions, parts, ...sampler(parts, fixture.time, 'orders-a') };
}

const backlogsOf = ({ consumers }: Reading['topics'][number]) =>
  Object.fromEntries(consumers.map(({ consumerGroup, queues }) => [consumerGroup, queues[0]?.backlog]));

describe('a reading of Streams', () => {
  it('counts backlogs without `lag`, and counts again only what was read since', async (t) => {
    const { a, next, declare, sent, node } = await streams(t);
    await fill(a, queue(0), 10_000);
    for (const [name, id] of Object.entries({ done: 10_000, early: 4_097, late: 5_500, near: 9_990 }))
      await a.xgroup('CREATE', queue(0), name, id, 'ENTRIESREAD', 1);
    await a.xreadgroup('GROUP', 'early', 'one', 'COUNT', 3, 'STREAMS', queue(0), '>');
    await a.xadd(deadLettersKey('default', 'orders', 'done'), '*', 'id', 1);
    declare('new', 'finance');
    const first = await next();
    const expected = { done: 0, early: 5_903, late: 4_500, near: 10, new: 10_000 };
    assert.deepEqual(backlogsOf(first), expected);
    assert.deepEqual([first.queues[0]?.written, first.consumers[0]?.deadLetters], [10_000, 1]);
    const [done, early, late] = first.consumers.map(({ queues }) => queues[0]?.oldestAgeMs);
    assert.deepEqual([done, (early ?? 0) - (late ?? 0)], [null, 5_501 - 4_098]);

    const counts = (): number => sent.splice(0).filter(([, source]) => source === COUNT_SCRIPT).length;
    counts();
    await a.xtrim(queue(0), 'MINID', 1_001);
    await a.xgroup('SETID', queue(0), 'late', 5_600);
    const moved = { ...expected, late: 4_400, new: 9_000 };
    assert.deepEqual([backlogsOf(await next()), counts()], [moved, 1]);
    changeGroup(node, 'orders-a', (group) => ({ epoch: epoch(group.epoch + 1) }));
    assert.deepEqual(backlogsOf(await next()), moved);
    assert.ok(counts() > 1, 'a new master is counted anew');
  });

  it('estimates a backlog when the time is up, and gets exact over the next samples', async (t) => {
    const { a, next, time } = await streams(t);
    await fill(a, queue(0), 20_000);
    await readUpTo(a, queue(0), 'early', 8_000);
    await a.xadd(queue(0), 30_000, 'id', 1);
    time.perReadingMs = GOVERNANCE_LIMITS.streams.countingMs;
    const backlogs: unknown[] = [];
    for (let round = 0; round < 4; round += 1) backlogs.push(backlogsOf(await next())['early']);
    assert.notEqual(backlogs[0], 12_001);
    assert.equal(backlogs[3], 12_001);
  });

  it('names readers by claims that are renewed, by sessions, and by plain reads', async (t) => {
    const { a, next, sessions } = await streams(t);
    for (const number of [0, 1, 2, 3]) {
      await fill(a, queue(number), 1);
      await readUpTo(a, queue(number), 'billing', 0);
    }
    for (const [number, member] of ['crashed', 'cut-off'].entries())
      await a.hset(ownerKey(queue(number), 'billing'), { member, renewals: 1 });
    await a.xreadgroup('GROUP', 'billing', 'plain', 'STREAMS', queue(2), '>');
    const held = [{ topic: 'orders', group: 'orders-a', queues: [3] }];
    const consumer = { consumerGroup: 'billing', member: 'listed', isPaused: true, held };
    sessions.clients.push({ idc: 'idc-b', consumer } as unknown as ClientRow);
    await next();
    await a.hincrby(ownerKey(queue(1), 'billing'), 'renewals', 1);
    const [billing] = (await next()).consumers;
    const readers = [
      { member: 'cut-off', idc: null },
      { member: 'plain', idc: null },
      { member: 'listed', idc: 'idc-b' },
    ];
    assert.deepEqual(
      billing?.queues.slice(0, 4).map((one) => one.readers),
      [[], ...readers.map((one) => [one])],
    );
    // The pause binds only one of the three.
    assert.deepEqual([billing.members?.length, billing.isPaused], [3, false]);
    // A new leader's incomplete list must not look like consumers that have gone.
    sessions.isComplete = false;
    await next();
    assert.equal((await next()).consumers[0]?.members, null);
  });

  it("has the failed attempts that the SDK's members report", async (t) => {
    const { a, next, sessions } = await streams(t);
    await fill(a, queue(0), 1);
    await readUpTo(a, queue(0), 'billing', 0);
    const consumer = { consumerGroup: 'billing', member: 'one', isPaused: false, held: [] };
    const measures = { failed: 1_000 };
    const client = { idc: null, topics: ['orders'], session: 's', perSecond: 5, measures, consumer };
    sessions.clients.push(client as unknown as ClientRow);
    await next();
    measures.failed += 100;
    assert.deepEqual((await next()).consumers[0]?.attempts, { perSecond: 10, failedPerSecond: 5 });
  });

  it('shows the key of a hot queue, the size of messages and overdue delayed messages', async (t) => {
    const { a, next } = await streams(t);
    await a.eval(SCHEDULE_SCRIPT, 1, delayedKey('default'), 5_000, queue(0), 'id', 1);
    assert.equal((await next()).overdueMs, 0);
    for (let count = 0; count < 20; count += 1)
      await a.xadd(queue(1), '*', 'key', 'büro', 'body', 'x'.repeat(95));
    await a.eval(SCHEDULE_SCRIPT, 1, delayedKey('default'), -60_000, queue(0), 'id', 2);
    const { hotKey, meanBytes, overdueMs } = await next();
    assert.deepEqual([hotKey, meanBytes], [{ queue: 1, key: 'büro' }, 100]);
    assert.ok((overdueMs ?? 0) >= 60_000);
    await a.set(queue(40), 'no Stream');
    const refusedFields = ['born', Date.now() - 601_000, 'delay', 1_000];
    await a.eval(SCHEDULE_SCRIPT, 1, delayedKey('default'), 5_000, queue(40), ...refusedFields);
    const later = await next();
    assert.ok((later.overdueMs ?? 0) >= 600_000);
    assert.equal(later.hotKey, null);
  });

  it('names a topic whose key is no Stream, and reads the others', async (t) => {
    const { a, next, readings, node, topic } = await streams(t);
    node.store.topics.set('default/broken', { ...topic(), name: topicName('broken') });
    node.store.appliedIndex += 1;
    await fill(a, queue(0), 3);
    await a.set('pollux:default:{broken}:1', 'text');
    assert.equal((await next()).queues[0]?.written, 3);
    assert.match(
      JSON.stringify(readings.states()?.[0]?.reading?.failed),
      /^[^,]*"broken".*\{broken\}:1 on orders-a is not a Stream/,
    );
  });

  it('keeps the last backlog of a topic whose key is no Stream, and still follows its overdue messages', async (t) => {
    const { a, next, readings } = await streams(t);
    await fill(a, queue(0), 3);
    await readUpTo(a, queue(0), 'billing', 0);
    const reading = () => readings.states()?.[0]?.reading ?? assert.fail();
    await next();
    const before = nextMaster(undefined, reading(), false);
    await a.set(queue(2), 'no Stream');
    await a.eval(
      SCHEDULE_SCRIPT,
      1,
      delayedKey('default'),
      5_000,
      queue(2),
      'born',
      Date.now() - 601_000,
      'delay',
      1_000,
    );
    await assert.rejects(next());
    const [topic] = joinMasters([{ master: nextMaster(before, reading(), false), isMissing: false }]);
    assert.ok((topic?.overdueMs ?? 0) >= 600_000);
    assert.deepEqual([topic?.newestAtMs, topic?.writtenPerSecond], [reading().atMs, null]);
    assert.deepEqual([topic?.flows[0]?.figures.backlog, topic?.flows[0]?.figures.cause], [3, 'unknown']);
  });

  it('names a master that does not answer, and leaves a group without topics alone', async (t) => {
    const { next, readings, serverB, node, topic } = await streams(t);
    await serverB.kill();
    await next();
    assert.match(readings.sources()?.[1]?.problem ?? '', /master of orders-b/);
    node.store.topics.set('default/orders', { ...topic(), queues: topic().queues.slice(0, 1) });
    node.store.appliedIndex += 1;
    await next();
    assert.deepEqual(readings.sources(), [{ cluster: 'default', group: 'orders-a', problem: null }]);
  });

  it('gives the inventory its consumer groups and undeclared topics', async (t) => {
    const { a, readings, parts } = await streams(t);
    await readUpTo(a, queue(0), 'billing', 0);
    await fill(a, 'pollux:default:{typo}:2', 1);
    const { key, field } = undeclaredNote('default');
    await a.hset(key, field, JSON.stringify([{ topic: 'typo', queues: [2], declaredGroups: [] }]));
    const masters = [{ group: keyOf('orders-a'), nodes: [parts.brokers.self] }];
    Object.assign(parts.node, { undeclaredPlaces: () => ({ masters, declaredTopics: new Set(['orders']) }) });
    assert.deepEqual(await readings.views.inventory({ cluster: 'default' }), {
      consumerGroups: [{ name: 'billing', topics: ['orders'] }],
      undeclaredTopics: [{ name: 'typo', queues: [{ group: 'orders-a', queues: 3 }] }],
      problems: [],
    });
  });
});

async function rocketmq(t: TestContext) {
  const sets = await twoSets(t);
  sets.node.store.topics.clear();
  const brokers = { redis: null, clock: sets.clock, openConnection: () => assert.fail('no Redis is asked') };
  const parts = workerParts(sets.node, brokers);
  return { ...sets, parts, ...sampler(parts, sets.time, BROKER_A) };
}

describe('a reading of RocketMQ', () => {
  it('has backlogs, readers, retries and dead letters', async (t) => {
    const { master, other, register, next, readings } = await rocketmq(t);
    for (const [topic, maxOffset] of Object.entries({ orders: 9, '%RETRY%billing': 2, '%DLQ%billing': 3 })) {
      master.topics.set(topic, PLAIN);
      master.extents.set(topic, { minOffset: 0, maxOffset });
    }
    register(master);
    master.offsets.set('%RETRY%billing@billing', 0);
    for (const broker of [master, other]) {
      broker.groups.set('billing', {});
      broker.offsets.set('orders@billing', 4);
      broker.consumers.set('billing', [{ clientId: 'one', holds: [BROKER_A] }]);
      broker.statusTable = { orders: { consumeOKTPS: 1, consumeFailedTPS: 2 } };
    }
    const members = [{ member: 'one', idc: null }];
    const { queues, consumers } = await next();
    assert.deepEqual(queues, [{ queue: 0, written: 9 }]);
    assert.deepEqual(consumers, [
      {
        consumerGroup: 'billing',
        members,
        namesakes: 0,
        isPaused: false,
        deadLetters: 3,
        allDeadLetters: 3,
        commitsInBatches: false,
        attempts: { perSecond: 3, failedPerSecond: 2 },
        retryQueue: { written: 2, done: 4, backlog: 2, oldestAgeMs: 90_000 },
        queues: [
          {
            queue: 0,
            backlog: 5,
            pending: 0,
            done: 4,
            end: 9,
            wasRead: true,
            offset: 4,
            fault: undefined,
            oldestAgeMs: 90_000,
            readers: members,
          },
        ],
      },
    ]);
    const { consumerGroups } = await readings.views.inventory({ cluster: CLUSTER });
    assert.deepEqual(consumerGroups, [{ name: 'billing', topics: ['orders'] }]);
  });

  it("takes a group's first commit between two requests of a sample for a commit, and not for a removal", async (t) => {
    const { master, next } = await rocketmq(t);
    master.groups.set('billing', {});
    master.consumers.set('billing', [{ clientId: 'one', holds: [BROKER_A] }]);
    master.extents.set('orders', { minOffset: 0, maxOffset: 9 });
    const { script } = master.server;
    master.server.script = (request, socket) => {
      if (request.code === ADMIN_REQUEST.getConsumeStats) master.offsets.set('orders@billing', 1);
      return script?.(request, socket);
    };
    const [position] = (await next()).consumers[0]?.queues ?? [];
    assert.deepEqual([position?.offset, position?.done], [1, 1]);
  });

  it('shows a stuck reader although messages arrive between the requests of a sample', async (t) => {
    const { master, next, time } = await rocketmq(t);
    master.groups.set('billing', {});
    master.offsets.set('orders@billing', 4);
    master.consumers.set('billing', [{ clientId: 'one', holds: [BROKER_A] }]);
    const place = { kind: 'rocketmq', cluster: CLUSTER, group: BROKER_A, idc: null, master: '' } as const;
    let track: MasterTrack | undefined;
    for (const sample of [1, 2, 3]) {
      master.extents.set('orders', { minOffset: 0, maxOffset: 100 * sample });
      master.writtenAfterConsumeStats = sample;
      const topics = [await next()];
      track = nextMaster(track, { ...place, atMs: time.nowMs, topics }, false);
    }
    const [topic] = joinMasters([{ master: track ?? assert.fail(), isMissing: false }]);
    const { cause, consumedPerSecond } = topic?.flows[0]?.figures ?? assert.fail();
    assert.deepEqual([cause, consumedPerSecond], ['stuck', 0]);
  });

  it('has the size, the hot key and the overdue messages of a topic without a group', async (t) => {
    const { master, next, clock } = await rocketmq(t);
    master.showsAllQueues = true;
    master.timers = 0;
    assert.equal((await next()).overdueMs, 0);
    master.extents.set('orders/2', { minOffset: 0, maxOffset: 50 });
    master.delayed.written = 1;
    master.stored = {
      size: 300,
      dueMs: clock.now().wallMs,
      properties: { KEYS: 'same', REAL_TOPIC: 'orders' },
    };
    const { hotKey, meanBytes, overdueMs } = await next();
    assert.deepEqual([hotKey, meanBytes, overdueMs], [{ queue: 2, key: 'same' }, 300, 20_000]);
    master.delayed.delivered = 1;
    master.timers = 1;
    master.timerLagSeconds = 70;
    assert.equal((await next()).overdueMs, 70_000);
    master.timers = 0;
    master.refusedCodes.add(ADMIN_REQUEST.getAllDelayOffsets);
    assert.equal((await next()).overdueMs, null);
  });

  it('raises the alert about a broker that creates topics, although another set has no result', async (t) => {
    const { master, next, parts, time } = await rocketmq(t);
    master.createsTopics = true;
    await next();
    const raised: string[] = [];
    Object.assign(parts.node, {
      watchedSets: () =>
        [BROKER_A, BROKER_B, 'silent'].map((set) => ({
          cluster: CLUSTER,
          set,
          nodes: [],
          master: set,
          topics: '',
          brokerIds: [],
        })),

      alertContext: () => ({ declarations: [], raisedIds: new Set(), declaredSets: new Set() }),
      setAlerts: (_: unknown, alerts: readonly { message: string }[]) =>
        raised.push(...alerts.map((one) => one.message)),
    });
    t.mock.method(parts.results, 'refresh', async () => undefined);
    const sets = new BrokerSetGovernance({ ...parts, applications: () => ({ all: [], ...ownershipOf([]) }) });
    await sets.tick(true);
    assert.equal(raised.length, 0);
    time.nowMs += GOVERNANCE_LIMITS.firstSampleWithinMs;
    await sets.tick(true);
    assert.match(raised.join('\n'), /^The master of broker set broker-a has autoCreateTopicEnable=true.*$/);
  });
});
