import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { AppliedState } from '../../../src/core/node/applied-state.ts';
import { createPendingRequests, OutgoingEffects } from '../../../src/core/node/pending-requests.ts';
import { checkRequest, RequestRouter } from '../../../src/core/node/request-router.ts';
import { clusterName, groupName, nodeName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { createRaftCore } from '../../../src/core/raft/raft-core.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../src/platform/peers/codec.ts';
import { foundedTier } from './loop-harness.ts';

const SET = { cluster: clusterName('C'), name: groupName('broker-a') };
const alter = (syncStateSet: readonly number[], masterBrokerId = 1): ClientRequest => ({
  type: 'brokerSet',
  request: {
    kind: 'alterSyncStateSet',
    ...SET,
    masterBrokerId,
    masterEpoch: 1,
    syncStateSet,
    syncStateSetEpoch: 1,
  },
});
const putKeyValue = (namespace: string): ClientRequest => ({
  type: 'propose',
  command: { type: 'naming.putKeyValue', namespace, key: 'k', value: 'v' },
});

const unfit: readonly (readonly [what: string, request: ClientRequest])[] = [
  ['a command that is not fit for the log', putKeyValue('n'.repeat(100_000))],
  ['a broker with a number below 0', alter([1], -1)],
  ['more brokers than a set has', alter(Array.from({ length: LIMITS.brokersPerSet + 1 }, (_, id) => id))],
];

for (const [what, request] of unfit)
  test(`a follower does not pass on ${what}: its leader would end their connection`, () => {
    const { tier } = foundedTier();
    const follower = tier.follower();
    let forwards = 0;
    tier.onSend = (_node, message) => {
      if (message.kind === 'forward') forwards += 1;
    };
    const reply = tier.ask(follower, request);
    assert.equal(forwards, 0);
    assert.ok(!reply.ok && ['invalidRequest', 'limitReached'].includes(reply.refusal.code));
  });

test('what is passed on can be read by the leader', () => {
  for (const [, request] of unfit) {
    assert.equal(checkRequest(request).ok, false);
    const message = { kind: 'forward', forwardId: 1, request } as const;
    assert.equal(decodePeerMessage(Buffer.concat(encodePeerMessage(message))).ok, false);
  }
  const most = alter(Array.from({ length: LIMITS.brokersPerSet }, (_, id) => id));
  for (const request of [most, alter([1], 0), putKeyValue('n')]) {
    assert.equal(checkRequest(request).ok, true);
    const message = { kind: 'forward', forwardId: 1, request } as const;
    assert.equal(decodePeerMessage(Buffer.concat(encodePeerMessage(message))).ok, true);
  }
});

test('a follower passes on what its leader can read', () => {
  const { tier } = foundedTier();
  assert.ok(tier.ask(tier.follower(), putKeyValue('n')).ok);
  const reply = tier.ask(tier.follower(), alter([1]));
  assert.equal(reply.ok ? 'ok' : reply.refusal.code, 'unknownBrokerSet');
});

test('a command that the leader may not know is not passed on', () => {
  const self = nodeName('node-a');
  const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 50, clockDriftRatio: 0.1 };
  const nothing = { hardState: { term: 0, votedFor: null, commitIndex: 0 }, snapshot: null, entries: [] };
  const out = new OutgoingEffects();
  const router = new RequestRouter({
    raft: createRaftCore({ self, voters: [self], ...timing }, nothing, seededRandom(1), 0, 1),
    pending: createPendingRequests(1_000),
    applied: new AppliedState(null),
    out,
    takeId: () => 1,
    checkLevel: () => refused('upgradeUnfinished', 'not yet'),
    unappended: () => 0,
    decide: () => assert.fail('nothing is decided'),
  });
  router.request({ kind: 'local', requestId: 1 }, putKeyValue('n'), { monotonicMs: 0, wallMs: 0 });
  assert.deepEqual(out.take(), [
    { kind: 'reply', requestId: 1, reply: refused('upgradeUnfinished', 'not yet') },
  ]);
});
