/**
 * Tests how pollux chooses between an ACL and a size limit to close a topic. `interop/topics/kafka/closing.ts` tests
 * the effect on real brokers and clients.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  closeTopic,
  keepClosed,
  planClosing,
  reopenTopic,
} from '../../../../src/governance/brokers/kafka/closing/closing.ts';
import type { Closing } from '../../../../src/governance/topics/closings.ts';
import type { ClosingPurpose, Side } from '../../../../src/governance/topics/sides.ts';
import { FakeCluster, TOPIC, TOPIC_ID } from './fake-cluster.ts';

const LIMITED = { 'max.message.bytes': '78', 'compression.type': 'gzip' };

const clusterWith = (fields: Partial<FakeCluster>): FakeCluster => Object.assign(new FakeCluster(), fields);
const plan = async (cluster: FakeCluster, purpose: ClosingPurpose) =>
  planClosing(await cluster.at(), purpose);
const close = async (cluster: FakeCluster, phase?: 'sealing' | 'draining') =>
  closeTopic(await cluster.at(), { topic: TOPIC, change: phase && { phase } } as Side, cluster.notes);
const reopen = async (cluster: FakeCluster) => reopenTopic(await cluster.at(), cluster.notes);
const check = async (cluster: FakeCluster, reason: Closing['reason']) =>
  (await keepClosed(await cluster.at(), { reason, side: {} } as Closing, cluster.notes)).found;

const producer = (state: 'open' | 'ended' | 'idempotent', agoMs = 0) => ({
  producerId: 7n,
  currentTxnStartOffset: state === 'open' ? 0n : -1n,
  coordinatorEpoch: state === 'ended' ? 0 : -1,
  lastTimestamp: BigInt(Date.now() - agoMs),
});

describe('closing a topic on Kafka with an ACL', { concurrency: true }, () => {
  it('a stop changes no setting, writes nothing, and is undone without any stored state', async () => {
    const cluster = clusterWith({ producers: [producer('open')] });
    assert.equal((await plan(cluster, 'automaticStop')).obstacle, null);
    await close(cluster);
    await close(cluster);
    assert.deepEqual(cluster.denied, ['User:closed-by-pollux', 'User:*']);
    assert.deepEqual([cluster.settings, cluster.probes], [{}, 0]);
    cluster.facts.kafkaNote = {};
    await reopen(cluster);
    assert.deepEqual(cluster.denied, []);
  });

  it("an administrator's own denial stays, and is reported", async () => {
    const cluster = clusterWith({ denied: ['User:*'] });
    await close(cluster);
    assert.match(String((await reopen(cluster)).stillClosed), /an ACL on clicks denies them/);
    assert.deepEqual(cluster.denied, ['User:*']);
  });

  it("the tier's denial is removed although its mark was deleted, and a later denial is not", async () => {
    const cluster = clusterWith({});
    await close(cluster);
    cluster.denied = ['User:*'];
    assert.equal(await check(cluster, 'stop'), 'closed');
    assert.deepEqual([await reopen(cluster), cluster.denied], [{}, []]);
    cluster.denied = ['User:*'];
    assert.ok((await reopen(cluster)).stillClosed);
  });

  it('a check restores a deleted denial', async () => {
    const cluster = clusterWith({});
    await close(cluster);
    cluster.denied = [];
    assert.deepEqual([await check(cluster, 'stop'), await check(cluster, 'stop')], ['open', 'closed']);
  });

  it('after a move, a check closes the same topic again, but not a new one of its name', async () => {
    const cluster = clusterWith({});
    await close(cluster, 'sealing');
    assert.deepEqual([await check(cluster, 'left'), cluster.probes], ['closed', 1]);
    Object.assign(cluster, { denied: [], settings: {} });
    assert.deepEqual([await check(cluster, 'left'), cluster.settings], ['open', LIMITED]);
    Object.assign(cluster, { denied: [], settings: {}, topicId: 'id-of-a-new-topic' });
    assert.deepEqual([await check(cluster, 'left'), cluster.settings, cluster.denied], ['deleted', {}, []]);
  });

  it('a move adds the size limit for super users, and probes only while it seals', async () => {
    const cluster = clusterWith({ producers: [producer('open')] });
    await close(cluster, 'sealing');
    await close(cluster, 'draining');
    assert.deepEqual([cluster.settings, cluster.denied.length, cluster.probes], [LIMITED, 2, 1]);
    await reopen(cluster);
    assert.deepEqual([cluster.settings, cluster.denied], [{}, []]);
  });

  it('nodes that have lost their rights do not report the topic as open', async () => {
    const cluster = clusterWith({});
    await close(cluster);
    cluster.clusterRight = null;
    await assert.rejects(reopen(cluster), /lacks the ACL Describe on the cluster/);
  });
});

describe('closing a topic on Kafka without an ACL', { concurrency: true }, () => {
  for (const [fields, why] of [
    [{ hasAuthorizer: false }, /no authorizer/],
    [{ hasOtherAcls: false }, /lock its readers out/],
    [{ clusterRight: 'Describe' }, /lacks the ACL Alter/],
    [{ clusterRight: null }, /lacks the ACL Describe/],
  ] as const)
    it(`warns, and restores own and inherited settings: ${why.source}`, async () => {
      const cluster = clusterWith({ ...fields, settings: { 'compression.type': 'lz4' } });
      assert.match((await plan(cluster, 'stop')).warnings.join(), why);
      await close(cluster);
      assert.deepEqual([cluster.settings, cluster.denied], [LIMITED, []]);
      await reopen(cluster);
      assert.deepEqual(cluster.settings, { 'compression.type': 'lz4' });
    });

  it('is refused for an open or a recent transaction, and for no other producer', async () => {
    for (const one of [producer('open', 3_600_000), producer('ended')]) {
      const cluster = clusterWith({ hasAuthorizer: false, producers: [one] });
      assert.match(String((await plan(cluster, 'move')).obstacle), /transactional producers/);
      await assert.rejects(close(cluster), /producer id 7/);
      assert.deepEqual(cluster.settings, {});
    }
    const producers = [producer('idempotent'), producer('ended', 3_600_000)];
    assert.equal((await plan(clusterWith({ hasAuthorizer: false, producers }), 'stop')).obstacle, null);
  });

  it('is automatic only for the very topic that the tier has created', async () => {
    const cluster = clusterWith({ hasAuthorizer: false });
    assert.match(String((await plan(cluster, 'automaticStop')).obstacle), /adopted/);
    await cluster.notes.write({ createdId: 'id-of-a-deleted-topic' });
    assert.match(String((await plan(cluster, 'automaticStop')).obstacle), /adopted/);
    await cluster.notes.write({ createdId: TOPIC_ID });
    assert.equal((await plan(cluster, 'automaticStop')).obstacle, null);
  });

  it('keeps what an administrator sets during the stop or after it', async () => {
    const cluster = clusterWith({ hasAuthorizer: false });
    await close(cluster);
    cluster.settings['max.message.bytes'] = '5000000';
    await close(cluster);
    await reopen(cluster);
    assert.deepEqual(cluster.settings, { 'max.message.bytes': '5000000' });
    cluster.settings = { 'compression.type': 'gzip' };
    await reopen(cluster);
    assert.deepEqual(cluster.settings, { 'compression.type': 'gzip' });
  });

  it('recognises a topic that 0.3.0 has closed, and reopens it', async () => {
    const cluster = clusterWith({ facts: { batchBytes: 5_000_000 }, settings: { 'max.message.bytes': '0' } });
    await close(cluster);
    assert.deepEqual(cluster.settings, { 'max.message.bytes': '0' });
    await reopen(cluster);
    assert.deepEqual(cluster.settings, { 'max.message.bytes': '5000000' });
  });
});
