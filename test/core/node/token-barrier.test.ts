/** Both listeners before a follower that learns of a change of tokens only at a read barrier. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { Authorization } from '../../../src/http/authorization.ts';
import { addActiveGroup, type FakeNode, fakeNode, keyOf, TOKEN } from '../../http/fake-node.ts';
import { roomyGuard } from '../../net/inbound/roomy-guard.ts';
import { openListener } from '../../sentinel/open-listener.ts';
import { systemClock } from '../../support/redis-group.ts';

const NEWER = 'a-newer-token-of-a-test-0123456789';

function behindARotation(node: FakeNode = fakeNode()): FakeNode {
  const status = node.status();
  node.status = () => ({ ...status, role: 'follower' });
  node.answer = () => {
    const sha256 = createHash('sha256').update(NEWER).digest('hex');
    node.store.tokens.set('token-1', { id: 'token-1', sha256, role: 'operator', createdWallMs: 1 });
    return accepted({ kind: 'current', index: 1 });
  };
  return node;
}

const authorizationOf = (nodeApi: FakeNode): Authorization =>
  new Authorization({ nodeApi, clock: systemClock, guard: roomyGuard() });

const withToken = (token: string) => ({ headers: { authorization: `Bearer ${token}` }, socket: {} });

async function outcomeOf(node: FakeNode, name: 'topicAdd' | 'heartbeat'): Promise<string> {
  const request = { ...withToken(TOKEN), parameters: {}, query: {}, body: {} };
  const outcome = await authorizationOf(node).run(name, request, async (caller) =>
    accepted(caller?.by ?? ''),
  );
  return outcome.ok ? outcome.value : outcome.refusal.code;
}

test('HTTP refuses the former token and takes the new one', async () => {
  assert.equal(await outcomeOf(behindARotation(), 'topicAdd'), 'unauthorized');
  assert.ok((await authorizationOf(behindARotation()).admit('operate', withToken(NEWER))).ok);
});

test('the Sentinel listener does the same', async (t) => {
  const one = await openListener(t);
  const other = await openListener(t);
  const former = await one.client();
  await former.ask('AUTH', TOKEN);
  for (const { node } of [one, other]) behindARotation(node);
  assert.match(
    await former.ask('SENTINEL', 'SET', 'orders-a', 'down-after-milliseconds', '900'),
    /^-NOAUTH .*rotated/,
  );
  assert.equal(await (await other.client()).ask('AUTH', NEWER), '+OK\r\n');
});

test('a leader without its lease takes only heartbeats, and says that nothing was changed', async () => {
  const node = fakeNode();
  node.current = false;
  node.answer = () => refused('timedOut', 'No majority answered.');
  assert.deepEqual(
    [await outcomeOf(node, 'topicAdd'), await outcomeOf(node, 'heartbeat')],
    ['noLeader', 'token-1'],
  );
});

test('wrong tokens cause only a few questions to the leader at once', async () => {
  const node = behindARotation();
  const authorization = authorizationOf(node);
  const answers = await Promise.all(
    Array.from({ length: 100 }, () => authorization.admit('operate', withToken('wrong'))),
  );
  assert.ok(answers.every(({ ok }) => !ok));
  assert.equal(node.submitted.length, LIMITS.loginsAtBarrier);
  await authorization.admit('operate', withToken('wrong'));
  assert.equal(node.submitted.length, LIMITS.loginsAtBarrier + 1);
});

test('a subscriber whose token has ended is cut off before the next event', async (t) => {
  const { node, client } = await openListener(t);
  const operator = await client();
  const application = await client();
  await operator.ask('AUTH', TOKEN);
  for (const one of [operator, application]) await one.ask('PSUBSCRIBE', '*');
  node.store.tokens.clear();
  addActiveGroup(node, 'stock', ['idc-a', 'idc-a', 'idc-b'], 7_301);
  node.publish({ type: 'routesChanged', index: node.store.appliedIndex, group: keyOf('stock'), epoch: 1 });
  await application.until((text) => text.includes('stock'));
  assert.equal(await operator.until((text) => text !== '' || operator.socket.closed), '');
});
