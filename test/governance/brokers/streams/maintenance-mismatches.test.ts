/** Where the declarations and the Streams of real servers disagree: undeclared, write-only and vanished queues. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topicName } from '../../../../src/core/primitives/identifiers.ts';
import {
  deadLettersKey,
  missedByConsumersNote,
  streamKey,
  vanishedNote,
} from '../../../../src/core/streams/keys.ts';
import { MAINTENANCE_TIMING, STREAM_LIMITS } from '../../../../src/governance/brokers/streams/limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { fill, queue, readUpTo, streamsFixture } from './fixture.ts';

type Fixture = Awaited<ReturnType<typeof streamsFixture>>;

function setQueues({ node, topic }: Fixture, readQueues: number, writeQueues = readQueues): void {
  const queues = topic().queues.map((one) => ({ ...one, readQueues, writeQueues }));
  node.store.topics.set('default/orders', { ...topic(), queues });
  node.store.appliedIndex += 1;
}

const scansIn = ({ sent }: Fixture): number => sent.filter(([name]) => name === 'SCAN').length;
const noAlert = ({ alerts }: Fixture) => eventually('no alert', () => assert.deepEqual(alerts(), {}));

describe('undeclared Streams', () => {
  it('are found without a scan when a topic shrinks, and by the next scan after a late write', async (t) => {
    const fixture = await streamsFixture(t);
    const { a, start, alert, rounds, time } = fixture;
    await fill(a, queue(2), 5);
    await fill(a, queue(3), 5);
    await readUpTo(a, queue(3), 'billing', '$');
    fixture.retain({ keepAcknowledgedMs: Date.now() * 2 });
    start();
    await rounds();
    setQueues(fixture, 2);
    await alert('undeclaredStreams', /\(2\).*: pollux topic set orders --queues orders-a=3$/);
    assert.equal(scansIn(fixture), 1);
    assert.ok(fixture.everRaised().every(({ undeclaredTopic }) => undeclaredTopic === undefined));
    await a.xadd(queue(3), '*', 'body', 'late');
    time.nowMs += MAINTENANCE_TIMING.scanMs;
    await alert('undeclaredStreams', /\(2-3\).*orders-a=4$/);
    setQueues(fixture, 4, 6);
    await alert('writeOnlyQueues', /read only 4.*: pollux topic set orders --queues orders-a=6$/);
    setQueues(fixture, 6);
    await noAlert(fixture);
    assert.equal(await a.exists('pollux:default:undeclared'), 0);
  });

  it('are found among many keys on a master without topics, at a bounded pace and without an error', async (t) => {
    const fixture = await streamsFixture(t);
    const { a, node, start, alert, sent, time } = fixture;
    node.store.topics.clear();
    await a.eval("for n = 1, 20000 do redis.call('SET', 'other:' .. n, 1) end", 0);
    await a.set(streamKey('default', 'text', 0), 'no Stream');
    for (const key of [deadLettersKey('default', 'old', '7'), streamKey('other', 'old', 5)])
      await fill(a, key, 1);
    await fill(a, streamKey('default', 'old', 1), 3);
    const stop = start();
    await alert('undeclaredStreams', /\(1\).*: pollux topic add old --queues orders-a=2$/);
    const hasLeft = async (): Promise<boolean> => !String(await a.client('LIST')).includes('pollux-streams');
    await eventually('the connection ends', hasLeft);
    const perRound = sent
      .map(([name]) => ({ INFO: ' ', SCAN: 'x' })[name ?? ''] ?? '')
      .join('')
      .split(' ');
    assert.equal(Math.max(...perRound.map(({ length }) => length)), STREAM_LIMITS.scan.stepsPerRound);
    assert.doesNotMatch(await a.info('errorstats'), /errorstat_/);

    await stop();
    const before = sent.length;
    start();
    await eventually('the first look of the next leader', () =>
      sent.slice(before).some(([name]) => name === 'EVAL'),
    );
    await eventually('the connection ends', hasLeft);
    await alert('undeclaredStreams', /topic old/);
    const scans = scansIn(fixture);
    await a.del(streamKey('default', 'old', 1));
    time.nowMs += MAINTENANCE_TIMING.scanMs;
    await noAlert(fixture);
    assert.equal(scansIn(fixture), scans);
  });

  it("do not include a topic that is newer than the worker's copy of the state", async (t) => {
    const fixture = await streamsFixture(t);
    const { a, node, topic, start, alert, rounds, everRaised } = fixture;
    const orders = topic();
    // With no topic to trim, only the scan refreshes the mirror.
    node.store.topics.clear();
    const mirror = await fixture.laggingMirror();
    node.store.topics.set('default/orders', orders);
    node.store.appliedIndex += 1;
    await fill(a, queue(0), 1);
    await fill(a, streamKey('default', 'old', 0), 1);
    start(assert.ifError, mirror);
    await alert('undeclaredStreams', /topic old/);
    await rounds();
    assert.deepEqual(
      everRaised().map(({ subject, undeclaredTopic }) => ({ topic: subject.topic, undeclaredTopic })),
      [{ topic: 'old', undeclaredTopic: 'old' }],
    );
  });

  it('are not reported again by the round in which the worker learns of their topic', async (t) => {
    const fixture = await streamsFixture(t);
    const { a, node, topic, start, alert, everRaised } = fixture;
    await fill(a, queue(0), 1);
    await fill(a, streamKey('default', 'old', 0), 1);
    await fill(a, streamKey('default', 'old', 5), 1);
    // Only the rounds refresh this mirror, and they do so after the scan.
    start(assert.ifError, await fixture.laggingMirror());
    await alert('undeclaredStreams', /topic add old/);
    node.store.topics.set('default/old', { ...topic(), name: topicName('old') });
    node.store.appliedIndex += 1;
    await alert('undeclaredStreams', /\(5\).*topic set old/);
    const aboutDeclaredTopic = everRaised().filter(({ undeclaredTopic }) => undeclaredTopic === undefined);
    assert.equal(aboutDeclaredTopic.length, 1, 'no alert has named queue 0 since its declaration');
  });

  it('include the queue of a delayed message that falls due after its topic has gone', async (t) => {
    const { a, node, start, alert, time } = await streamsFixture(t);
    node.store.topics.clear();
    await a.zadd('pollux:default:delayed', 0, `${queue(1).length}:${queue(1)}4:body1:x`);
    start();
    await eventually('the move', async () => (await a.xlen(queue(1))) === 1);
    time.perReadingMs = 100;
    await alert('undeclaredStreams', /topic add orders --queues orders-a=2$/);
  });

  it('cost a server without SCAN one error, and hold no trimming back', async (t) => {
    const fixture = await streamsFixture(t, ['rename-command SCAN ""']);
    const { a, start, alert, rounds, time } = fixture;
    await fill(a, queue(0), 5);
    await readUpTo(a, queue(0), 'billing', '$');
    start();
    await rounds();
    time.nowMs += MAINTENANCE_TIMING.failingMs;
    await alert('upkeepFails', /Undeclared Streams may be missed.*SCAN/);
    assert.deepEqual([await a.xlen(queue(0)), scansIn(fixture)], [0, 1]);
  });
});

describe('vanished messages', () => {
  const { key, field } = vanishedNote('default', 'orders');

  it('are counted when a Stream is gone, or is made again between two looks', async (t) => {
    const { a, start, alert, rounds } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await fill(a, queue(1), 2);
    await readUpTo(a, queue(1), 'billing', 0);
    start();
    await rounds();
    await a.del(queue(0));
    await alert('messagesVanished', /with 10 messages.*FLUSHALL/);
    const again = a.multi().del(queue(1)).xgroup('CREATE', queue(1), 'billing', 0, 'MKSTREAM');
    for (const body of ['one', 'two', 'three']) again.xadd(queue(1), '*', 'body', body);
    await again.exec();
    await alert('messagesVanished', /with 12 messages/);
    assert.equal(await a.hget(key, field), '12');
  });

  it("are taken from a consumer's note if the leader never saw them, and are not counted twice", async (t) => {
    const { a, start, alert, rounds, time } = await streamsFixture(t);
    const missed = missedByConsumersNote('default', 'orders');
    await readUpTo(a, queue(0), 'billing', 0);
    await fill(a, queue(1), 10);
    await a.hincrby(missed.key, missed.field, 4);
    start();
    await alert('messagesVanished', /with at least 4 messages/);
    time.nowMs += MAINTENANCE_TIMING.sameDeletionMs;
    await a.del(queue(1));
    await alert('messagesVanished', /with at least 14 messages/);
    await a.hincrby(missed.key, missed.field, 3);
    await rounds();
    assert.deepEqual(await a.hmget(key, field, missed.field), ['14', '0']);
  });

  it('are neither what an application trims, nor what all have acknowledged', async (t) => {
    const { a, start, alerts, rounds } = await streamsFixture(t);
    await fill(a, queue(0), 10);
    await a.xadd(queue(1), '*', 'body', 'read');
    await readUpTo(a, queue(1), 'billing', '$');
    start();
    await rounds();
    await a.multi().xadd(queue(0), 'MAXLEN', 1, '*', 'body', 'new').del(queue(1)).exec();
    await rounds();
    assert.deepEqual([alerts()['messagesVanished'], await a.exists(key)], [undefined, 0]);
  });
});
