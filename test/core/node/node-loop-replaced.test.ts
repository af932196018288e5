import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch, type NodeName } from '../../../src/core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { type HarnessOptions, LoopHarness, PLACES } from './loop-harness.ts';

const NODES = PLACES.map(({ node }) => node);
const RESUME = { type: 'tier.resume', successorId: 'recovered', by: 'operator', wallMs: 0 } as const;
/** Long enough for a node to take its successor for gone. */
const GONE_MS = 6_000;

function foundTier(options: HarnessOptions = {}) {
  const harness = new LoopHarness(options);
  assert.ok(harness.runUntil(() => NODES.every((node) => harness.loop(node).state().tierId !== null)));
  const leader = harness.leader() ?? assert.fail();
  const origin = harness.loop(leader).state().tierId ?? assert.fail();
  const rank = { id: RESUME.successorId, origin, epoch: epoch(70_000_000) };
  return {
    harness,
    leader,
    follower: harness.follower(),
    meetSuccessor: (node: NodeName) => harness.input(node, { kind: 'otherTier', node: leader, rank }),
    resume: (node: NodeName) => harness.ask(node, { type: 'propose', command: RESUME }),
    stopped: () => NODES.filter((node) => harness.loop(node).successor() !== null),
  };
}

test('one follower that meets the successor stops the tier, which resumes only once the successor is gone', () => {
  const { harness, follower, meetSuccessor, resume, stopped } = foundTier();
  meetSuccessor(follower);
  harness.run(1_000);
  assert.deepEqual(stopped(), NODES);
  assert.match(JSON.stringify(resume(follower)), /has just met its successor/);
  harness.run(GONE_MS);
  assert.ok(resume(follower).ok);
  harness.run(GONE_MS);
  assert.deepEqual(stopped(), []);
});

for (const [way, options] of [
  ['the log', {}],
  ['a snapshot', { entriesBeforeSnapshot: 2 }],
] as const)
  test(`a stopped node that learns of the resumption late, from ${way}, does not stop the tier again`, () => {
    const { harness, leader, follower, meetSuccessor, resume, stopped } = foundTier(options);
    for (const other of NODES) harness.cut.add(`${other}>${follower}`).add(`${follower}>${other}`);
    meetSuccessor(follower);
    meetSuccessor(leader);
    harness.run(GONE_MS);
    assert.ok(resume(leader).ok);
    for (let count = 0; count < 20; count += 1)
      assert.ok(
        harness.ask(leader, { type: 'propose', command: { type: 'tier.raiseLevel', level: FEATURE_LEVEL } })
          .ok,
      );
    assert.deepEqual(stopped(), [follower]);

    // The follower hears of the leader, but gets no entries for a while.
    harness.cut.clear();
    harness.onSend = (node, sent) => {
      if (node === follower && sent.kind === 'raft' && sent.message.type === 'appendReply')
        harness.cut.add(`${leader}>${follower}`);
    };
    harness.run(2_000);
    assert.deepEqual(stopped(), [follower]);
    harness.onSend = () => undefined;
    harness.cut.clear();
    harness.run(GONE_MS);
    assert.deepEqual(stopped(), []);
  });
