import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createPendingRequests,
  OutgoingEffects,
  Proposals,
} from '../../../src/core/node/pending-requests.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { createRaftCore } from '../../../src/core/raft/raft-core.ts';

test('what a member could not read never gets to consensus, whoever proposes it', () => {
  const self = nodeName('node-a');
  const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 50, clockDriftRatio: 0.1 };
  const nothing = { hardState: { term: 0, votedFor: null, commitIndex: 0 }, snapshot: null, entries: [] };
  const follower = createRaftCore({ self, voters: [self], ...timing }, nothing, seededRandom(1), 0, 1);
  const proposals = new Proposals(({ type }) =>
    type === 'keyValue.remove' ? refused('upgradeUnfinished', 'not yet') : accepted(null),
  );
  const tooNew = { type: 'keyValue.remove', key: 'one' } as const;
  const known = { type: 'keyValue.set', key: 'one', value: '1' } as const;
  proposals.add({ kind: 'propose', command: tooNew, requester: { kind: 'local', requestId: 1 } });
  proposals.add({ kind: 'propose', command: known, requester: { kind: 'local', requestId: 2 } });
  proposals.add({ kind: 'propose', command: tooNew, requester: null });
  const out = new OutgoingEffects();
  const offered = proposals.appendTo(follower, createPendingRequests(1_000), out, {
    monotonicMs: 0,
    wallMs: 0,
  });
  assert.deepEqual(
    offered.map(({ command }) => command),
    [known],
    'a follower takes nothing, and hands back what it was offered',
  );
  assert.deepEqual(
    out
      .take()
      .map((effect) =>
        effect.kind === 'reply' && !effect.reply.ok
          ? [effect.requestId, effect.reply.refusal.code]
          : [effect.kind],
      ),
    [[1, 'upgradeUnfinished'], ['log'], [2, 'notLeader']],
  );
});
