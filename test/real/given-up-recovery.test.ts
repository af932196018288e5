/** "Going back to the old tier" of `docs/guides/backup.md`: the lost nodes meet a recovery, which is then given up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole, operate, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { startManualPager } from '../support/manual-pager.ts';
import type { RedisServer } from '../support/redis-server.ts';

longFile('operations');

const FILLER_BYTES = 100_000;

/**
 * Writes until the master's replication backlog has dropped the start of its stream, so that the old master needs a
 * full resync. Otherwise the kind of resync would depend on whether the old master pings its slaves before it is fenced.
 */
async function overflowBacklog(master: RedisServer): Promise<void> {
  const client = master.client();
  await eventually('the backlog has overflowed', async () => {
    await client.set('filler', 'x'.repeat(FILLER_BYTES));
    const firstOffset = /repl_backlog_first_byte_offset:(\d+)/.exec(await client.info('replication'))?.[1];
    return Number(firstOffset) > FILLER_BYTES;
  }).finally(() => client.disconnect());
}

test('an operator takes back the stop for a recovery that was given up, and then its servers', async (t) => {
  const layout = [{ group: 'orders', sites: ['idc-a', 'idc-b', 'idc-b'] as const }];
  const pager = await startManualPager(['docs/guides/disaster.md', 'docs/guides/backup.md']);
  t.after(pager.close);
  const ground = await prepareGround({ layout, onShortage: 'degrade', tier: pager.tier });
  t.after(ground.close);
  const { tier } = ground;
  const [inIdcA, survivor, witness] = tier.nodes;
  const atOldTier = (line: string) => operate({ tier: { ...tier, urls: [inIdcA.httpUrl] } }, line);
  const statusAt = async (node = inIdcA) =>
    (await tier.call('GET', '/v1/status', undefined, node)).body as StatusAnswer;
  const alertOf = (name: string) =>
    eventually(
      `the alert ${name}`,
      async () => (await statusAt()).alerts.find((alert) => alert.name === name)?.message ?? null,
    );
  const [first, second, scrapped] = ground.groups[0]?.servers ?? [];
  assert.ok(first && second && scrapped);
  const master = first.redis.client();
  await master
    .pipeline()
    .set('before', '1')
    .wait(1, 0)
    .exec()
    .finally(() => master.disconnect());

  await Promise.all(tier.nodes.map((node) => node.kill()));
  assert.match(
    await operate(ground, 'member recover --unsafe --config', survivor.configFile),
    /No node probes/,
  );
  first.redis.signal('SIGSTOP');
  await survivor.start();
  await eventually('the new tier has a master', () =>
    operate(ground, 'group failover orders --unsafe --to orders-2'),
  );
  await overflowBacklog(second.redis);
  first.redis.signal('SIGCONT');
  await eventually('the new tier has the group', async () => isWhole(await ground.group('orders')));
  await eventually('the new tier has paged', () =>
    pager.heard().some((call) => call.includes('oneSiteOnly')),
  );
  await Promise.all([inIdcA.start(), witness.start()]);
  const resume = /pollux (tier resume \S+)$/.exec(await alertOf('tierReplaced'))?.[1] ?? assert.fail();
  await assert.rejects(atOldTier(`${resume} --unsafe`), /stays stopped(?!.*--plan)/s);

  await survivor.kill();
  await assert.rejects(atOldTier('tier resume another-tier --unsafe'), /not for another-tier/);
  assert.match(
    await eventually('the plan is shown', () => atOldTier(resume)),
    /Nothing was changed.*\(3 of 3\)/s,
  );
  await eventually('the tier is resumed', () => atOldTier(`${resume} --unsafe`));
  await assert.rejects(atOldTier(`${resume} --unsafe`), /has not stopped/);

  await eventually('the old tier has noted the marks', async () =>
    (await statusAt()).alerts.some(({ message }) =>
      message.includes('has taken orders-1, orders-2, orders-3'),
    ),
  );
  await scrapped.redis.kill();
  for (const { id } of [first, second])
    await eventually(`${id} is taken`, () => atOldTier(`server take orders ${id} --unsafe`));
  await atOldTier(`server remove orders ${scrapped.id} --no-wait`);
  await atOldTier(`group failover orders --unsafe --to ${first.id}`);
  // After its full resync, the old master cannot prove that it has every write of the scrapped server.
  assert.match(await alertOf('retained'), /: pollux server resync orders orders-3$/);
  await atOldTier(`server resync orders ${scrapped.id}`);
  await eventually('the old tier has the group', async () => {
    const group = await ground.group('orders');
    const { phase, syncSets, serverChanges, alerts } = group;
    assert.ok(isWhole(group), JSON.stringify({ alerts, phase, syncSets, serverChanges }));
  });
  for (const { redis } of [first, second]) {
    const client = redis.client();
    assert.equal(await client.get('before').finally(() => client.disconnect()), '1');
  }
  await pager.judge();
});
