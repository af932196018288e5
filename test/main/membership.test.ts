import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type NodeName, nodeName, siteName } from '../../src/core/primitives/identifiers.ts';
import type { RaftEntry, RestoredLog } from '../../src/core/raft/types.ts';
import type { Command } from '../../src/core/state/command.ts';
import { encodeCommand } from '../../src/core/state/command-codec.ts';
import {
  differenceMessage,
  type Membership,
  membershipOf,
  otherNodesMessage,
  type TierVoter,
} from '../../src/main/membership.ts';
import { applyCommand } from '../core/state/apply-command.ts';
import { encodeSnapshot } from '../core/state/encoded-state.ts';
import { testStore } from '../core/state/test-store.ts';

const SITES = { 'node-a': 'idc-a', 'node-b': 'idc-b', 'node-w': 'witness' } as const;
const voter = (name: string, site: string = SITES[name as keyof typeof SITES] ?? 'idc-a'): TierVoter => ({
  node: nodeName(name),
  site: siteName(site),
});
const A = voter('node-a');
const B = voter('node-b');
const W = voter('node-w');
const TIER = [A, B, W];

const founding = (members: readonly TierVoter[]): Command => ({
  type: 'tier.bootstrap',
  tierId: 'tier-1',
  sites: [...new Set(members.map(({ site }) => site))].map((name) => ({ name, kind: 'idc' })),
  members: members.map(({ node, site }) => ({ name: node, site, httpUrl: 'http://127.0.0.1:7400' })),
  token: { id: 'token-1', sha256: 'a'.repeat(64), role: 'operator', createdWallMs: 0 },
});

const entriesOf = (...commands: readonly (Command | null)[]): RaftEntry[] =>
  commands.map((command, position) => ({
    index: position + 1,
    term: 1,
    kind: command === null ? 'empty' : 'command',
    data: command === null ? new Uint8Array() : encodeCommand(command),
  }));

const logOf = (entries: readonly RaftEntry[], votedFor: NodeName | null = null, term = 1): RestoredLog => ({
  hardState: { term, votedFor, commitIndex: 0 },
  snapshot: null,
  entries,
});

const snapshotOf = (members: readonly TierVoter[]): RestoredLog => {
  const state = testStore();
  applyCommand(state, founding(members), { index: 2, term: 1 });
  return {
    hardState: { term: 1, votedFor: null, commitIndex: 2 },
    snapshot: { index: 2, term: 1, data: encodeSnapshot(state) },
    entries: [],
  };
};

const accepted = (restored: RestoredLog, nodes: readonly TierVoter[], self = W.node): Membership => {
  const found = membershipOf(restored, { self, nodes });
  assert.ok(found.ok, JSON.stringify(found));
  return found.value;
};
const refusedMembers = (restored: RestoredLog, nodes: readonly TierVoter[]): readonly NodeName[] => {
  const found = membershipOf(restored, { self: W.node, nodes });
  assert.ok(!found.ok, JSON.stringify(found));
  assert.equal(found.refusal.code, 'tierOfOtherNodes');
  return found.refusal.members;
};

const SET_KEY: Command = { type: 'keyValue.set', key: 'k', value: 'v' };

test('before the founding the file decides', () => {
  const fresh = logOf([], null, 0);
  for (const nodes of [TIER, [W]])
    assert.deepEqual(accepted(fresh, nodes), { decidedBy: 'file', voters: nodes, differences: [] });
});

test('the tier decides once it is founded, be that in the log or in a snapshot', () => {
  for (const restored of [logOf(entriesOf(null, founding(TIER), SET_KEY)), snapshotOf(TIER)]) {
    assert.deepEqual(accepted(restored, TIER), { decidedBy: 'tier', voters: TIER, differences: [] });
    const alone = accepted(restored, [W]);
    assert.deepEqual(alone.voters, TIER, 'a node that is alone in its file is not alone in its tier');
    assert.deepEqual(alone.differences, [
      { kind: 'noAddress', node: A.node },
      { kind: 'noAddress', node: B.node },
    ]);
  }
});

test('a founding that is in the log twice counts as it did first', () => {
  const restored = logOf(entriesOf(null, founding(TIER), null, founding([A, B, voter('node-x')])));
  assert.deepEqual(accepted(restored, TIER).voters, TIER);
});

test('another name and another site are told, and do not count', () => {
  const { voters, differences } = accepted(snapshotOf(TIER), [voter('node-x'), voter('node-b', 'idc-a'), W]);
  assert.deepEqual(voters, TIER);
  assert.deepEqual(differences, [
    { kind: 'noAddress', node: A.node },
    { kind: 'otherSite', node: B.node, configured: 'idc-a', replicated: 'idc-b' },
    { kind: 'noMember', node: 'node-x' },
  ]);
  const lines = differences.map(differenceMessage);
  assert.match(lines[0] ?? '', /does not name node-a, but node-a is a node of this tier.*What to do: put/);
  assert.match(lines[1] ?? '', /file says that node-b is at idc-a.*at idc-b.*What to do: name idc-b/);
  assert.match(lines[2] ?? '', /file names node-x, but.*no node of this tier.*What to do: take node-x out/);
});

test('where most names of the file are strange to the tier, the directory is not of that tier', () => {
  assert.deepEqual(refusedMembers(snapshotOf([W]), TIER), [W.node], 'founded by mistake');
  assert.deepEqual(refusedMembers(snapshotOf(TIER), [W, voter('node-x'), voter('node-y')]), [
    A.node,
    B.node,
    W.node,
  ]);
  // Whoever holds the log of a tier was one of its nodes; if not, it must not vote there.
  assert.deepEqual(refusedMembers(snapshotOf([A]), [W]), [A.node]);
  assert.deepEqual(refusedMembers(snapshotOf([A, B, voter('node-c')]), TIER).length, 3);
});

test('the refusal names both ways out', () => {
  const configured = { self: W.node, nodes: TIER };
  const refusal = { code: 'tierOfOtherNodes', members: [W.node] } as const;
  const message = otherNodesMessage(refusal, configured, '/data');
  assert.match(message, /^\/data belongs to a tier of node-w, but `nodes` names node-a, node-b, node-w/);
  assert.match(message, /\(tierOfOtherNodes\)/);
  assert.match(message, /put the names of its nodes back.*move the directory away.*--rejoin/);
});

test('in the middle of a founding no names are known: the file decides, unless the vote speaks against it', () => {
  for (const votedFor of [null, A.node, W.node])
    assert.equal(accepted(logOf(entriesOf(null), votedFor), TIER).decidedBy, 'file');
  assert.equal(accepted(logOf([], W.node), [W]).decidedBy, 'file', 'alone from the beginning');
  assert.deepEqual(refusedMembers(logOf([], A.node), [W]), [A.node]);
  assert.deepEqual(refusedMembers(logOf([]), [W]), [], 'a leader was heard, which nobody alone has');
});
