import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PeerMessage } from '../../src/core/node/ports.ts';
import { type NodeName, nodeName, siteName } from '../../src/core/primitives/identifiers.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import type { RestoredLog } from '../../src/core/raft/types.ts';
import type { Command } from '../../src/core/state/command.ts';
import { encodeCommand } from '../../src/core/state/command-codec.ts';
import type { TierMember } from '../../src/core/state/state.ts';
import type { PeerSeen } from '../../src/main/join-gate.ts';
import { membershipOf, type TierVoter } from '../../src/main/membership.ts';
import type { RunnableLoop } from '../../src/main/runtime.ts';
import { takePart } from '../../src/main/taking-part.ts';
import { testStore } from '../core/state/test-store.ts';
import { recordingLogger } from '../platform/recording-logger.ts';

const [A, B, W, X, Y] = ['node-a', 'node-b', 'node-w', 'node-x', 'node-y'].map(
  (name): TierVoter => ({ node: nodeName(name), site: siteName('idc-a') }),
) as [TierVoter, TierVoter, TierVoter, TierVoter, TierVoter];
const TIER = [A, B, W];
const EMPTY: RestoredLog = {
  hardState: { term: 0, votedFor: null, commitIndex: 0 },
  snapshot: null,
  entries: [],
};

function foundedWith(members: readonly TierVoter[]): RestoredLog {
  const founding: Command = {
    type: 'tier.bootstrap',
    tierId: 'tier-1',
    sites: [{ name: siteName('idc-a'), kind: 'idc' }],
    members: members.map(({ node, site }) => ({ name: node, site, httpUrl: 'http://127.0.0.1:1' })),
    token: { id: 'token-1', sha256: 'a'.repeat(64), role: 'operator', createdWallMs: 0 },
  };
  return {
    hardState: { term: 1, votedFor: null, commitIndex: 1 },
    snapshot: null,
    entries: [{ index: 1, term: 1, kind: 'command', data: encodeCommand(founding) }],
  };
}

/** Node W with a file that names `nodes`. What happens to its runtime is written down. */
function nodeWith(nodes: readonly TierVoter[], held: RestoredLog, peer: PeerSeen) {
  const happened: string[] = [];
  const fatal: string[] = [];
  const listeners = new Set<() => void>();
  const state = testStore();
  const logger = recordingLogger();
  let fromPeer: (from: NodeName, message: PeerMessage) => void = () => undefined;
  let forwardId = 0;
  const configured = { self: W.node, nodes };
  const membership = membershipOf(held, configured);
  assert.ok(membership.ok);
  const taking = takePart(held, membership.value, {
    node: W.node,
    directoryId: 'directory-1',
    dataDirectory: '/data',
    logger,
    configured,
    admission: undefined,
    transport: {
      peers: () => new Map(nodes.filter((one) => one !== W).map(({ node }) => [node, peer])),
      send: (_to, message) => {
        if (message.kind === 'forward') forwardId = message.forwardId;
      },
      onMessage: (handler) => {
        fromPeer = handler;
      },
      reconnect: () => happened.push('reconnects'),
      followMembers: () => undefined,
    },
    runtime: { start: (loop) => happened.push(loop === undefined ? 'starts' : 'starts with the new loop') },
    nodeApi: {
      state: () => state,
      onApplied: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    },
    mayFound: () => true,
    recordAdmission: async ({ index, term }) => void happened.push(`records entry ${index} of term ${term}`),
    makeLoop: () => ({}) as RunnableLoop,
    onFatal: (message) => fatal.push(message),
    onRetired: () => happened.push('is retired'),
  });
  return {
    taking,
    happened,
    fatal,
    letIn: async () => {
      const reply = accepted({ kind: 'committed', index: 3, term: 2 } as const);
      fromPeer(A.node, { kind: 'forwardReply', forwardId, reply });
      await new Promise(setImmediate);
    },
    applied: (appliedIndex: number, members: readonly TierVoter[], ofW: Partial<TierMember> = {}) => {
      state.appliedIndex = appliedIndex;
      state.members = new Map(
        members.map(({ node, site }) => [
          node,
          { name: node, site, httpUrl: '', ...(node === W.node && ofW) },
        ]),
      );
      for (const listener of listeners) listener();
    },
  };
}

const FRESH: PeerSeen = { connected: true, tierId: null };
const MEMBER: PeerSeen = { connected: true, tierId: 'tier-1' };

test('a node that holds the names of its tier starts at once', () => {
  const { happened, taking } = nodeWith(TIER, foundedWith(TIER), MEMBER);
  assert.deepEqual([happened, taking.admittedIndex()], [['starts'], 0]);
});

test('founders start with the loop of their files', async () => {
  const { happened } = nodeWith(TIER, EMPTY, FRESH);
  await new Promise(setImmediate);
  assert.deepEqual(happened, ['starts']);
});

test('a node that joins records its admission before it takes part', async () => {
  const { happened, letIn, taking } = nodeWith(TIER, EMPTY, MEMBER);
  assert.equal(taking.admittedIndex(), null);
  await letIn();
  assert.deepEqual(happened, ['records entry 3 of term 2', 'starts with the new loop', 'reconnects']);
  assert.equal(taking.admittedIndex(), 3);
});

test('a node that learns to be in the tier of other nodes ends, but not while it replays earlier members', async () => {
  const { fatal, applied, letIn } = nodeWith([A, X, W], EMPTY, MEMBER);
  await letIn();
  applied(2, [B]);
  assert.deepEqual(fatal, []);
  applied(3, [B, Y, W]);
  assert.match(fatal[0] ?? '', /tierOfOtherNodes/);
});

test('a node that applies its own replacement is retired', async () => {
  const { happened, applied, letIn } = nodeWith(TIER, EMPTY, MEMBER);
  await letIn();
  applied(3, TIER, { sinceIndex: 2 });
  assert.ok(!happened.includes('is retired'));
  applied(9, TIER, { sinceIndex: 9 });
  assert.equal(happened.at(-1), 'is retired');
});

test('a node that stops while it records its admission does not start', async () => {
  const { taking, happened, letIn } = nodeWith(TIER, EMPTY, MEMBER);
  const admitted = letIn();
  taking.cancel();
  await admitted;
  assert.deepEqual(happened, ['records entry 3 of term 2']);
});
