/** Who is told the names of the ACL users that a broker lacks. The listener answers from the leader of a simulated tier. */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import type { Role } from '../../../src/core/access/roles.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { grantSchema } from '../../../src/core/state/state.ts';
import { NAME } from '../../core/failover/rocketmq/broker-signs.ts';
import { type BrokerTier, IDC_A } from '../../core/failover/rocketmq/broker-tier.ts';
import { PLUG_IN, runningSet } from '../../core/failover/rocketmq/set-ups.ts';
import { applyId, elect } from '../../core/state/broker-set-fixture.ts';
import { type FakeNode, fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const USERS = /shop|payroll/;
const COUNTED = /lacks 1 ACL user, and has another password for 1 ACL user/;

/** Broker 3 is the only one in the second IDC. */
function setWithUnreadySlave(): BrokerTier {
  const world = runningSet(PLUG_IN);
  const lockouts = [
    { user: 'shop', cause: 'missing' },
    { user: 'payroll', cause: 'otherPassword' },
  ] as const;
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId: 3, gaps: { lockouts } });
  world.run(1_000);
  return world;
}

function setWithUnreadyMaster(): BrokerTier {
  const world = setWithUnreadySlave();
  world.kill(2);
  world.kill(1);
  world.until(() => world.set.master === 3, 'elected');
  world.until(() => world.alertOf('clientsLockedOut') !== undefined, 'paged', 12_000);
  return world;
}

function leaderOf({ tier, leader }: BrokerTier): FakeNode {
  const node = fakeNode();
  const loop = tier.loop(leader);
  return Object.assign(node, {
    state: () => ({ ...loop.state(), tokens: node.store.tokens }),
    alerts: () => loop.alerts(),
    answer: () => refused('timedOut', 'This test asks the leader nothing.'),
    figures: () => loop.figures(tier.now),
    nodeHealth: () => loop.nodeHealth(tier.now),
  });
}

async function answerTo(role: Role, node: FakeNode, path: string): Promise<string> {
  const [token = assert.fail()] = node.store.tokens.values();
  const grant = grantSchema.parse({ role, scope: [], expiresWallMs: null });
  node.store.tokens.set(token.id, { ...token, grant });
  const answer = await (await openListener(node)).fetch(path);
  const text = await answer.text();
  assert.equal(answer.status, 200, text);
  return text;
}

async function expectOnlyCounts(world: BrokerTier, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const text = await answerTo('reader', leaderOf(world), path);
    assert.doesNotMatch(text, USERS, path);
    assert.match(text, COUNTED, path);
  }
}

test('the warning and the forecast tell a reader only how many users a slave lacks', () =>
  expectOnlyCounts(setWithUnreadySlave(), ['/v1/alerts', `/v1/what-if?failure=lost&target=${IDC_A}`]));

test("the page and the election's record tell a reader only how many users a master lacks", () =>
  expectOnlyCounts(setWithUnreadyMaster(), [
    '/v1/alerts',
    '/v1/broker-set-history',
    `/v1/broker-sets/${NAME}`,
  ]));

test('doctor names the users to an operator, also when no other broker is left to compare with', async () => {
  const node = leaderOf(setWithUnreadyMaster());
  assert.match(
    await answerTo('operator', node, '/v1/checks'),
    /Broker 3 of .* lacks the ACL user shop, and has another password for the ACL user payroll/,
  );
  assert.doesNotMatch(await answerTo('reader', node, '/v1/checks'), USERS);
});

test('a record that a node of 0.6.0 has written is served without its names', async () => {
  const node = fakeNode();
  const election = elect(1, 0);
  const detail = 'it lacks the ACL users payroll, shop, and has used 88% of its disk';
  must(node.apply(applyId(1)));
  must(node.apply({ ...election, candidates: election.candidates.map((one) => ({ ...one, detail })) }));
  for (const path of [
    'broker-set-history',
    `broker-set-history/${election.recordId}`,
    `broker-sets/${NAME}`,
  ]) {
    const text = await answerTo('reader', node, `/v1/${path}`);
    assert.doesNotMatch(text, USERS, path);
    assert.match(text, /it lacks some ACL users/, path);
  }
});
