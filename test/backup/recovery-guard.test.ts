import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  judgeBrokers,
  judgeVoters,
  type ServerFinding,
  type VoterFinding,
} from '../../src/backup/recovery-guard.ts';
import { nodeName, siteName } from '../../src/core/primitives/identifiers.ts';
import type { Result } from '../../src/core/primitives/refusal.ts';

type Voters = readonly VoterFinding['kind'][];

const textOf = (result: Result<string>): string =>
  result.ok ? `goes on: ${result.value}` : result.refusal.message;

const votersOf = (kinds: Voters): VoterFinding[] =>
  kinds.map((kind, nth) => ({
    node: nodeName(`node-${nth}`),
    site: siteName(`site-${nth}`),
    kind,
    why: 'certificate has expired',
  }));

const ofVoters = (kinds: Voters, assumesLost = false): string =>
  textOf(judgeVoters(votersOf(kinds), assumesLost));

const SILENT: Voters = ['self', 'silent', 'silent'];
const STOPPED: Voters = ['self', 'absent', 'absent'];

function ofServers(kinds: readonly ServerFinding['kind'][], voters = SILENT): string {
  const servers = kinds.map((kind, nth) => ({
    server: `orders-${nth}`,
    kind,
    from: '10.1.0.5:4711',
    why: 'WRONGPASS',
  }));
  return textOf(judgeBrokers({ voters: votersOf(voters), servers, brokers: [] }));
}

/** Each site has one RocketMQ broker. */
function ofBrokers(answering: readonly boolean[], voters = SILENT): string {
  const brokers = answering.map((answers, nth) => ({
    broker: `broker-${nth}`,
    site: siteName(`site-${nth}`),
    answers,
  }));
  return textOf(judgeBrokers({ voters: votersOf(voters), servers: [], brokers }));
}

test('a node that refuses the handshake does not count as lost', () => {
  assert.match(ofVoters(SILENT), /^goes on: No answer comes from node-1, node-2/);
  assert.match(
    ofVoters(['self', 'refusing', 'silent']),
    /may still have its majority.*node-1 \(certificate has expired\)/,
  );
  assert.match(ofVoters(['self', 'running', 'refusing', 'absent', 'silent']), /may still have its majority/);
  assert.match(ofVoters(['self', 'refusing', 'absent', 'silent', 'silent']), /^goes on/);
});

test('an operator can overrule a doubt, but no proven majority', () => {
  assert.match(ofVoters(['self', 'refusing', 'refusing'], true), /^goes on: The handshake fails with node-1/);
  assert.match(ofVoters(['self', 'running', 'silent'], true), /has not lost its majority/);
});

test('one probed Redis server forbids a recovery, and else one that answers allows it', () => {
  for (const voters of [SILENT, STOPPED])
    assert.match(ofServers(['unprobed', 'probed'], voters), /orders-1 is probed from 10.1.0.5:4711/);
  assert.match(ofServers(['refusing', 'unprobed', 'silent']), /^goes on: .*1 of 3 servers/);
});

test('silent nodes are not lost if this machine can ask no broker', () => {
  assert.match(ofServers(['silent', 'refusing']), /orders-1 refuses this machine \(WRONGPASS\)/);
  assert.match(ofServers(['silent']), /may be the one that is cut off/);
  assert.match(ofBrokers([false, false]), /may be the one that is cut off/);
  assert.match(ofServers(['silent'], STOPPED), /may be the one that is cut off/);
  assert.match(ofServers([]), /^goes on/);
});

test('a silent node is not lost while a RocketMQ broker at its site answers', () => {
  assert.match(ofBrokers([true, true]), /node-1 is silent, but broker-1 at its site site-1 answers/);
  assert.match(ofBrokers([true, false]), /^goes on: No Redis server was reached/);
  assert.match(ofBrokers([true, true], ['self', 'absent', 'silent']), /^goes on/);
  assert.match(ofBrokers([true, true], ['self', 'silent', 'silent', 'silent', 'silent']), /^goes on/);
});
