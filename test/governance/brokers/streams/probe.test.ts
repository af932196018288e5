import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { Attempt } from '../../../../src/governance/brokers/probe-attempt.ts';
import { MasterSession } from '../../../../src/governance/brokers/streams/master-session.ts';
import { probeStreams } from '../../../../src/governance/brokers/streams/probe.ts';
import { keyOf } from '../../../http/fake-node.ts';
import { streamsFixture } from './fixture.ts';

async function masterWith(t: TestContext, ...config: readonly string[]) {
  const { node, a: client, brokerPorts } = await streamsFixture(t, config);
  const { redis, ...ports } = brokerPorts;
  const probe = async (): Promise<string> => {
    const session = await MasterSession.open(redis, { ...ports, nodeApi: node }, keyOf('orders-a'));
    assert.ok(session.ok);
    const attempt = new Attempt(ports.clock);
    const done = await probeStreams(session.value, attempt).finally(() => session.value.close());
    if (!done.ok) return done.refusal.code;
    return attempt.isDryRun ? 'dry run' : 'written';
  };
  const field = async (name: string) => new RegExp(`^${name}:(\\S+)`, 'm').exec(await client.info())?.[1];
  return { client, probe, field };
}

it('leaves no key, and nothing in the append-only file', async (t) => {
  const { client, probe, field } = await masterWith(t, 'appendonly yes');
  const bytes = await field('aof_current_size');
  assert.equal(await probe(), 'written');
  assert.equal(await client.dbsize(), 0);
  assert.equal(await field('aof_current_size'), bytes);
});

it('does not outdate a snapshot that holds everything', async (t) => {
  const { client, probe, field } = await masterWith(t);
  await client.set('one', '1');
  assert.equal(await probe(), 'written');
  await client.save();
  assert.equal(await probe(), 'dry run');
  assert.equal(await field('rdb_changes_since_last_save'), '0');
});

it('fails at a master whose time fence refuses writes', async (t) => {
  const { probe } = await masterWith(t, 'appendonly yes', 'min-replicas-to-write 1');
  assert.equal(await probe(), 'brokerRefused');
});

it('fails at a full master without an error reply, which a move would blame on applications', async (t) => {
  const { client, probe, field } = await masterWith(t, 'appendonly yes');
  await client.config('SET', 'maxmemory', '100kb');
  assert.equal(await probe(), 'brokerFull');
  assert.equal(await field('errorstat_OOM'), undefined);
});
