import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judgeHealth } from '../../../src/core/node/tier-health.ts';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import type { RestoredLog } from '../../../src/core/raft/types.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { encodeCommand } from '../../../src/core/state/command-codec.ts';
import { BASE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { activate, addGroup, addTopic, bootstrap, ORDERS, promote } from '../state/ledger.ts';
import { LoopHarness, PLACES } from './loop-harness.ts';

const NODES = PLACES.map(({ node }) => node);
const SET: Command = { type: 'keyValue.set', key: 'k', value: 'v' };

/** Starts these nodes on the log of a tier that an old release has left at `level`. Its last entry is not known to be committed. */
function startOldTier(level: number, last: Command, nodes: readonly NodeName[] = NODES) {
  const members = PLACES.map(({ node, site }) => ({ name: node, site, httpUrl: 'http://127.0.0.1:1' }));
  const commands: Command[] = [
    { ...bootstrap, members },
    { type: 'tier.raiseLevel', level },
    addGroup(),
    promote(1),
    activate(1),
    last,
  ];
  const log: RestoredLog = {
    hardState: { term: 1, votedFor: null, commitIndex: commands.length - 1 },
    snapshot: null,
    entries: commands.map((command, at) => ({
      index: at + 1,
      term: 1,
      kind: 'command',
      data: encodeCommand(command),
    })),
  };
  const tier = new LoopHarness();
  const watched = new Set<NodeName>();
  tier.onEffect = (node, effect) => {
    if ((effect.kind === 'watch' || effect.kind === 'watchMore') && effect.targets.length > 0)
      watched.add(node);
  };
  for (const node of NODES) tier.crash(node);
  for (const node of nodes) tier.start(node, log);
  tier.run(10_000);
  return { tier, watched, levels: () => nodes.map((node) => tier.loop(node).state().featureLevel) };
}

function refusalOf(tier: LoopHarness, node: NodeName, command: Command): string {
  const reply = tier.ask(node, { type: 'propose', command });
  return reply.ok ? 'accepted' : `${reply.refusal.code}: ${reply.refusal.message}`;
}

test('a majority raises an old tier to the base level, takes a snapshot, and manages its groups', () => {
  const majority = NODES.slice(0, 2);
  const { tier, watched, levels } = startOldTier(BASE_LEVEL - 1, addTopic(), majority);
  assert.deepEqual(levels(), [BASE_LEVEL, BASE_LEVEL]);
  assert.deepEqual([...watched].sort(), majority);
  for (const node of majority) {
    assert.notEqual(tier.diskOf(node).snapshot, null);
    assert.equal(tier.loop(node).state().topics.size, 1);
    assert.equal(refusalOf(tier, node, SET), 'accepted');
  }
});

test('a node of an old tier that has no majority manages nothing, and is not healthy', () => {
  const { node } = PLACES[0];
  const { tier, watched, levels } = startOldTier(BASE_LEVEL - 1, SET, [node]);
  const loop = tier.loop(node);
  assert.deepEqual([levels(), [...watched], tier.diskOf(node).snapshot], [[BASE_LEVEL - 1], [], null]);
  assert.deepEqual(loop.masterStanding(ORDERS, tier.now), { kind: 'unproven' });
  assert.match(refusalOf(tier, node, SET), /^noLeader: .*stop all nodes/);
  const api = {
    state: () => loop.state(),
    isCurrent: () => loop.isCurrent(tier.now),
    alerts: () => loop.alerts(),
    nodeHealth: () => loop.nodeHealth(tier.now),
  };
  const { level, reasons } = finish(judgeHealth(api, [], []));
  assert.equal(level, 'critical');
  assert.match(reasons.join(), /pollux tier upgrade/);
});

test('a tier from before the trimming of Streams waits for the retention of its topics', () => {
  const { tier, watched, levels } = startOldTier(0, addTopic());
  const raise = { type: 'tier.raiseLevel', level: BASE_LEVEL } as const;
  for (const node of NODES) {
    assert.match(refusalOf(tier, node, SET), /^upgradeUnfinished: .*--keep-acknowledged/);
    assert.match(refusalOf(tier, node, raise), /^upgradeUnfinished: .*--keep-acknowledged/);
    assert.equal(tier.loop(node).isCurrent(tier.now), false);
  }
  assert.deepEqual([levels(), [...watched], tier.controlled], [[0, 0, 0], [], []]);

  assert.equal(refusalOf(tier, tier.follower(), { ...raise, keepAcknowledgedMs: 86_400_000 }), 'accepted');
  tier.run(1_000);
  assert.deepEqual(levels(), [BASE_LEVEL, BASE_LEVEL, BASE_LEVEL]);
  assert.deepEqual([...watched].sort(), NODES);
  const [topic] = tier.loop(tier.follower()).state().topics.values();
  assert.equal(topic?.retention?.keepAcknowledgedMs, 86_400_000);
});

test('a tier from before the trimming of Streams that has no topic does not wait', () => {
  assert.deepEqual(startOldTier(0, SET).levels(), [BASE_LEVEL, BASE_LEVEL, BASE_LEVEL]);
});

test('a tier at the base level waits for its operator, so that it can be rolled back', () => {
  assert.deepEqual(startOldTier(BASE_LEVEL, SET).levels(), [BASE_LEVEL, BASE_LEVEL, BASE_LEVEL]);
});
