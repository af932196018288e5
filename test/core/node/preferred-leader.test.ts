import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeFindings } from '../../../src/core/node/node-health.ts';
import { foundedTier, type LoopHarness, PLACES } from './loop-harness.ts';

const [{ node: A }, { node: B }, { node: WITNESS }] = PLACES;

test('the witness leads while the link between the IDCs is cut, and hands over afterwards', () => {
  const { tier } = foundedTier();
  assert.notEqual(tier.leader(), WITNESS);
  tier.cut.add(`${A}>${B}`).add(`${B}>${A}`);
  for (const node of [A, B]) tier.cut.add(`${node}>${WITNESS}`);
  tier.run(3_000);
  for (const node of [A, B]) tier.cut.delete(`${node}>${WITNESS}`);
  assert.ok(tier.runUntil(() => tier.leader() === WITNESS));
  const { term } = tier.loop(WITNESS).status(tier.now);
  tier.run(15_000);
  assert.deepEqual([tier.leader(), tier.loop(WITNESS).status(tier.now).term], [WITNESS, term]);
  tier.cut.clear();
  assert.ok(tier.runUntil(() => tier.leader() === A || tier.leader() === B));
});

function commitSlowly(tier: LoopHarness, node: typeof A, turn: number): void {
  tier.stalledDisks.add(node);
  const command = { type: 'keyValue.set', key: 'turn', value: String(turn) } as const;
  tier.request(node, { type: 'propose', command });
  tier.run(300);
  tier.releaseDisk(node);
}

test('a leader with a slow disk hands over to the other IDC, and is named in an alert', () => {
  const { tier, leader } = foundedTier();
  const other = leader === A ? B : A;
  tier.run(2_000);
  for (let turn = 0; turn < 5; turn += 1) commitSlowly(tier, leader, turn);
  assert.ok(tier.runUntil(() => tier.leader() === other));
  tier.run(2_000);
  const findings = nodeFindings(tier.loop(other).nodeHealth(tier.now), () => null);
  assert.deepEqual(
    findings.map(({ node, name }) => [node, name]),
    [[leader, 'nodeDiskSlow']],
  );
});
