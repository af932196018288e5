import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PeerMessage } from '../../src/core/node/ports.ts';
import { type NodeName, nodeName, siteName } from '../../src/core/primitives/identifiers.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import type { RestoredLog } from '../../src/core/raft/types.ts';
import type { Command } from '../../src/core/state/command.ts';
import { encodeCommand } from '../../src/core/state/command-codec.ts';
import type { PeerSeen } from '../../src/main/join-gate.ts';
import { type Membership, membershipOf, type Voter } from '../../src/main/membership.ts';
import type { RunnableLoop, Runtime } from '../../src/main/runtime.ts';
import { takePart } from '../../src/main/taking-part.ts';
import { recordingLogger } from '../platform/recording-logger.ts';

const [A, B, W, X, Y] = ['node-a', 'node-b', 'node-w', 'node-x', 'node-y'].map(
  (name): Voter => ({ node: nodeName(name), site: siteName('idc-a') }),
) as [Voter, Voter, Voter, Voter, Voter];
const TIER = [A, B, W];
const EMPTY: RestoredLog = {
  hardState: { term: 0, votedFor: null, commitIndex: 0 },
  snapshot: null,
  entries: [],
};

function foundedWith(members: readonly Voter[]): RestoredLog {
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
function nodeWith(nodes: readonly Voter[], held: RestoredLog, peer: PeerSeen) {
  const happened: string[] = [];
  const fatal: string[] = [];
  let tellFounded: Parameters<Runtime['onFounded']>[0] = () => assert.fail('nobody waits for the founding');
  let fromPeer: (from: NodeName, message: PeerMessage) => void = () => undefined;
  let forwardId = 0;
  const disk = { held };
  const configured = { self: W.node, nodes };
  const membership = membershipOf(held, configured);
  assert.ok(membership.ok);
  const note = (what: string) => (): void => void happened.push(what);
  const taking = takePart(held, membership.value, {
    node: W.node,
    directoryId: 'directory-1',
    dataDirectory: '/data',
    logger: recordingLogger(),
    transport: {
      peers: () => new Map(nodes.filter((one) => one !== W).map(({ node }) => [node, peer])),
      send: (_to, message) => {
        if (message.kind === 'forward') forwardId = message.forwardId;
      },
      onMessage: (handler) => {
        fromPeer = handler;
      },
    },
    runtime: {
      start: note('starts'),
      follow: note('follows'),
      pause: note('pauses'),
      resume: note('goes on'),
      onFounded: (tell) => {
        tellFounded = tell;
      },
    },
    configured,
    mayFound: () => true,
    load: async () => disk.held,
    makeLoop: (_restored: RestoredLog, { voters }: Membership) => {
      happened.push(`a loop with ${voters.map(({ node }) => node).join(' ')}`);
      return {} as RunnableLoop;
    },
    onFatal: (message) => fatal.push(message),
  });
  return {
    ...{ taking, happened, fatal },
    letIn: async () => {
      fromPeer(A.node, { kind: 'forwardReply', forwardId, reply: accepted({ kind: 'committed', index: 3 }) });
      await new Promise(setImmediate);
    },
    /** The loop has applied the founding of a tier of these nodes. */
    founded: async (members: readonly Voter[]) => {
      disk.held = foundedWith(members);
      tellFounded(
        new Map(members.map(({ node, site }) => [node, { name: node, site, httpUrl: 'http://127.0.0.1:1' }])),
      );
      await taking.settled();
    },
  };
}

const FRESH: PeerSeen = { connected: true, tierId: null };
const MEMBER: PeerSeen = { connected: true, tierId: 'tier-1' };

test('a node that holds the names of its tier starts with them at once', async () => {
  const { happened, founded } = nodeWith(TIER, foundedWith(TIER), MEMBER);
  await founded(TIER);
  assert.deepEqual(happened, ['starts']);
});

test('founders start with the names of their files, and stay with them if the tier took these', async () => {
  const { happened, founded } = nodeWith(TIER, EMPTY, FRESH);
  await new Promise(setImmediate);
  await founded(TIER);
  assert.deepEqual(happened, ['starts']);
});

test('a founder whose tier took the names of another file starts anew with those', async () => {
  const { happened, founded } = nodeWith([A, W, X], EMPTY, FRESH);
  await new Promise(setImmediate);
  await founded(TIER);
  assert.deepEqual(happened, ['starts', 'pauses', 'a loop with node-a node-b node-w', 'goes on']);
});

test('a node that joins follows until it knows the names of the tier', async () => {
  const { happened, founded, letIn } = nodeWith([...TIER, X, Y], EMPTY, MEMBER);
  await letIn();
  assert.deepEqual(happened, ['follows']);
  await founded(TIER);
  assert.deepEqual(happened, ['follows', 'pauses', 'a loop with node-a node-b node-w', 'goes on']);
});

test('a node that joins with the right file keeps its loop', async () => {
  const { happened, founded, letIn } = nodeWith(TIER, EMPTY, MEMBER);
  await letIn();
  await founded(TIER);
  assert.deepEqual(happened, ['follows', 'starts']);
});

test('a node that learns to be in the tier of other nodes ends', async () => {
  const { happened, fatal, founded, letIn } = nodeWith([A, X, W], EMPTY, MEMBER);
  await letIn();
  await founded([B, Y, W]);
  assert.deepEqual(happened, ['follows', 'pauses']);
  assert.match(fatal[0] ?? '', /tierOfOtherNodes/);
});

test('a node that stops meanwhile does not go on', async () => {
  const { taking, happened, founded, letIn } = nodeWith([...TIER, X, Y], EMPTY, MEMBER);
  await letIn();
  const learned = founded(TIER);
  taking.cancel();
  await learned;
  assert.deepEqual(happened, ['follows', 'pauses']);
});
