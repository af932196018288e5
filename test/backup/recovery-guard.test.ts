import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judgeServers, judgeVoters, type ServerFinding, type VoterFinding } from '../../src/backup/recovery-guard.ts';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import type { Result } from '../../src/core/primitives/refusal.ts';

const textOf = (result: Result<string>): string => (result.ok ? `goes on: ${result.value}` : result.refusal.message);

function ofVoters(kinds: readonly VoterFinding['kind'][], assumesLost = false): string {
  const voters = kinds.map((kind, nth) => ({ node: nodeName(`node-${nth}`), kind, why: 'certificate has expired' }));
  return textOf(judgeVoters(voters, assumesLost));
}

function ofServers(...kinds: readonly ServerFinding['kind'][]): string {
  const servers = kinds.map((kind, nth) => ({ server: `orders-${nth}`, kind, from: '10.1.0.5:4711', why: 'WRONGPASS' }));
  return textOf(judgeServers(servers));
}

test('only nodes that do not answer count as lost', () => {
  assert.match(ofVoters(['self', 'lost', 'lost']), /^goes on: No node of this tier answers for node-1, node-2/);
  assert.match(ofVoters(['self', 'refusing', 'lost']), /may still have its majority.*node-1 \(certificate has expired\)/);
  assert.match(ofVoters(['self', 'running', 'refusing', 'lost', 'lost']), /may still have its majority/);
  assert.match(ofVoters(['self', 'refusing', 'lost', 'lost', 'lost']), /^goes on/);
});

test('an operator can overrule a doubt, but no proven majority', () => {
  assert.match(ofVoters(['self', 'refusing', 'refusing'], true), /^goes on: The handshake fails with node-1/);
  assert.match(ofVoters(['self', 'running', 'lost'], true), /has not lost its majority/);
});

test('one probed server forbids a recovery, and so do servers that all refuse the question', () => {
  assert.match(ofServers('unprobed', 'probed'), /orders-1 is probed from 10.1.0.5:4711/);
  assert.match(ofServers('silent', 'refusing'), /orders-1 refuses this machine \(WRONGPASS\)/);
  assert.match(ofServers('refusing', 'unprobed', 'silent'), /^goes on: .*1 of 3 servers/);
  assert.match(ofServers('silent'), /^goes on: No Redis server answers, so a firewall/);
});
