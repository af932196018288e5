/** Tests the lines that HTTP requests leave in the audit log. */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { refused } from '../../src/core/primitives/refusal.ts';
import { closeListeners } from '../http/listener-fixture.ts';
import { openPlatform, type Platform, tokenOf } from './platform.ts';

afterEach(closeListeners);

async function linesOf(
  { fetch, audit }: Platform,
  holder: string,
  path: string,
  body: object,
): Promise<string[]> {
  await (await fetch(path, { body, headers: { authorization: `Bearer ${tokenOf(holder)}` } })).text();
  return audit
    .splice(0)
    .map(({ target, outcome, reason }) =>
      [target, outcome, ...(outcome === 'denied' ? [] : [reason ?? []].flat())].join(' | '),
    );
}

test('a plan is not logged like its change', async (t) => {
  const platform = await openPlatform(t);
  const path = '/v1/consumer-groups/bank-consumers/skip';
  const body = { to: 'now', topics: ['owned-on-kafka'] };
  assert.deepEqual(await linesOf(platform, 'reader', path, { ...body, plan: true }), []);
  assert.deepEqual(await linesOf(platform, 'bank-owner', path, body), [
    `${path} to=now topics=owned-on-kafka | done`,
  ]);
});

test('an unsafe action says so, and one whose outcome is unknown is not called failed', async (t) => {
  const platform = await openPlatform(t);
  platform.node.answer = () => refused('timedOut', 'The leader has not answered.');
  const path = '/v1/groups/orders-a/failover';
  assert.deepEqual(await linesOf(platform, 'operator', path, { unsafe: false }), [
    `${path} | unknown | timedOut`,
  ]);
  assert.deepEqual(await linesOf(platform, 'operator', path, { unsafe: true }), [
    `${path} unsafe=true | unknown | timedOut`,
  ]);
  assert.deepEqual(await linesOf(platform, 'group-operator', path, { unsafe: true }), [
    `${path} unsafe=true | denied`,
  ]);
});

test('no padding displaces the subject, and no name passes for another field', async (t) => {
  const platform = await openPlatform(t);
  const application = { name: 'new', owner: 'team', contact: 'chat', class: 'S3' };
  assert.deepEqual(
    await linesOf(platform, 'operator', `/v1/applications?${'&'.repeat(520)}cluster=rmq`, { application }),
    ['/v1/applications?cluster=rmq application.name=new | done'],
  );
  const [line = ''] = await linesOf(platform, 'spy-owner', '/v1/applications', {
    name: `a b=${'c'.repeat(20_000)}`,
    application,
  });
  assert.match(line, /^\/v1\/applications name="a b=c{252}" application.name=new \| denied$/);
});

test('a search says whose contents it has shown', async (t) => {
  const platform = await openPlatform(t);
  const path = '/v1/message-searches?cluster=rmq';
  assert.deepEqual(await linesOf(platform, 'bank-owner', path, {}), [
    `${path} | done | showed contents of rmq/moving, rmq/owned-on-proxies, rmq/owned-on-set-a`,
  ]);
  assert.deepEqual(await linesOf(platform, 'spy-owner', path, {}), [`${path} | done | showed no contents`]);
});

test('a line names the message that is cancelled, and every letter that is dropped', async (t) => {
  const platform = await openPlatform(t);
  const ids = Array.from(
    { length: 200 },
    (_, offset) => `a-cluster-with-a-long-name:1700000000000-${offset}`,
  );
  const drop = '/v1/dead-letters/owned-on-kafka/bank-consumers/drop';
  const [dropped = ''] = await linesOf(platform, 'bank-owner', drop, { ids });
  assert.ok(dropped.startsWith(`${drop} ids=${ids} |`), dropped);
  const cancel = '/v1/topics/owned-on-kafka/delayed-messages/cancel';
  const message = { id: 'm-1', group: 'orders-a', queue: 0, position: '7' };
  assert.match(String(await linesOf(platform, 'bank-owner', cancel, message)), / id=m-1 position=7 /);
});
