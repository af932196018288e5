/**
 * Tests that an approval is atomic, on three node loops. Each run crashes nodes one effect later, until every
 * message, disk write, log line and reply has been a crash point.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { afterEach, test } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { type NodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { approvedGrantsOf } from '../../../src/core/state/applications/approved-grants.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { LoopHarness, PLACES } from '../../core/node/loop-harness.ts';
import { FakeNode, keyOf, must, TOKEN } from '../fake-node.ts';
import { closeListeners, type OpenListener, openListener } from '../listener-fixture.ts';
import { headOf } from './tier-fixture.ts';

afterEach(closeListeners);

const AUTHOR = { by: 'ann', wallMs: 1 };
const SET_UP: readonly Command[] = [
  { type: 'tier.raiseLevel', level: FEATURE_LEVEL },
  {
    type: 'token.add',
    token: { id: 'ann', sha256: hash('sha256', TOKEN), role: 'operator', createdWallMs: 0 },
  },
  { type: 'application.enforceGrants', isEnforced: true, ...AUTHOR },
  {
    type: 'externalCluster.set',
    external: {
      key: keyOf('events'),
      kind: 'kafka',
      addresses: [{ idc: siteName('idc-a'), address: '127.0.0.1:9092' }],
    },
    ...AUTHOR,
  },
];
const topic = (name: string) => ({ name, queues: { events: 1 } });
const PAY = { ...headOf('pay'), topics: [topic('payments')] };
const SHOP = {
  ...headOf('shop'),
  topics: [topic('carts'), topic('mails')],
  consumerGroups: [{ name: 'mailer', topics: ['payments'] }],
};

const progressOf = ({ requests, applications, topics, consumerGroups }: MetadataState) => ({
  isApproved: requests.get('default/shop')?.decision?.isApproved === true,
  grants: approvedGrantsOf(applications.get('default/pay')).length,
  declared: topics.size + consumerGroups.size,
});
const OPEN = { isApproved: false, grants: 0, declared: 1 };
const APPLIED = { isApproved: true, grants: 1, declared: 4 };

/** Makes the HTTP listener read from and submit to one node loop of the harness. */
function connect({ node }: OpenListener, harness: LoopHarness, name: NodeName): void {
  const loop = harness.loop(name);
  const submit = async (request: ClientRequest) => {
    const ticket = harness.request(name, request);
    harness.runUntil(() => harness.reply(ticket) !== null || !harness.runs(name));
    return (harness.runs(name) && harness.reply(ticket)) || refused('timedOut', 'The node has crashed.');
  };
  Object.assign(node, { state: () => loop.state(), submit });
}

/** Waits until every running node has applied all committed entries, and returns the leader. */
function settle(harness: LoopHarness): NodeName {
  assert.ok(harness.runUntil(() => harness.leader() !== null));
  harness.run(500);
  return harness.leader() ?? assert.fail('the leader is gone');
}

type Roles = { readonly leader: NodeName; readonly follower: NodeName };
type Crash = (roles: Roles) => { readonly asked: NodeName; readonly victims: readonly NodeName[] };

/**
 * Approves a request, and crashes nodes at effect number `fatal`. Returns how much of the approval survived,
 * or null if the approval finished before that effect.
 */
async function approveWithCrash(listener: OpenListener, crash: Crash, fatal: number) {
  const harness = new LoopHarness();
  const leader = settle(harness);
  for (const command of SET_UP) must(harness.ask(leader, { type: 'propose', command }));
  const { asked, victims } = crash({ leader: settle(harness), follower: harness.follower() });
  connect(listener, harness, asked);
  const apply = (application: object) =>
    listener.ask(ENDPOINTS.applicationApply, '/v1/applications', {
      body: { application, request: 'needed' },
    });
  await apply(PAY);
  const id = (await apply(SHOP)).request?.id;
  settle(harness);
  const approve = async () => {
    const response = await listener.fetch(`/v1/requests/${id}/decision`, {
      body: { decision: 'approve', reason: 'agreed' },
    });
    await response.text();
    return response.ok;
  };

  const audited = new Set<string>();
  let effects = 0;
  harness.onEffect = (node, effect) => {
    effects += 1;
    for (const victim of effects === fatal ? victims : []) {
      harness.crash(victim);
      for (const other of PLACES) harness.cut.add(`${victim}>${other.node}`);
    }
    if (harness.runs(node) && effect.kind === 'log' && effect.event === 'audit')
      audited.add(`${effect.fields['who']}: ${effect.fields['target']}`);
  };
  const isConfirmed = await approve();
  if (effects < fatal) return null;
  // A single crashed node stays down, because the others still have a majority. If more nodes crashed,
  // restart them.
  if (victims.length > 1) {
    harness.cut.clear();
    for (const victim of victims) harness.start(victim);
  }
  const survivor = settle(harness);
  const left = progressOf(harness.loop(survivor).state());
  assert.deepEqual(left, isConfirmed || left.isApproved ? APPLIED : OPEN, `a crash at effect ${fatal}`);
  assert.equal(audited.size, left.isApproved ? 1 : 0);

  connect(listener, harness, survivor);
  assert.equal(await approve(), !left.isApproved);
  assert.deepEqual(progressOf(harness.loop(survivor).state()), APPLIED);
  assert.deepEqual([...audited], [`ann: request ${id} of default/shop: read topic payments`]);
  return left;
}

const CRASHES: Readonly<Record<string, Crash>> = {
  'the follower that was asked': ({ follower }) => ({ asked: follower, victims: [follower] }),
  'the leader that was asked': ({ leader }) => ({ asked: leader, victims: [leader] }),
  'the leader behind a follower': ({ leader, follower }) => ({ asked: follower, victims: [leader] }),
  'all nodes': ({ follower }) => ({ asked: follower, victims: PLACES.map(({ node }) => node) }),
};

for (const [name, crash] of Object.entries(CRASHES))
  test(`after a crash of ${name}, a request is applied and audited, or still open`, async (t) => {
    const listener = await openListener(new FakeNode());
    const seen = { applied: 0, open: 0 };
    for (let fatal = 1; ; fatal += 1) {
      const left = await approveWithCrash(listener, crash, fatal);
      if (left === null) break;
      seen[left.isApproved ? 'applied' : 'open'] += 1;
    }
    t.diagnostic(`${seen.applied} crashes left it applied, and ${seen.open} open`);
    assert.ok(seen.applied > 0 && seen.open > 0);
    assert.deepEqual(listener.bugs, []);
  });
