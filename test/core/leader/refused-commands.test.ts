import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch } from '../../../src/core/primitives/identifiers.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { decodeCommand, encodeCommand } from '../../../src/core/state/command-codec.ts';
import { KEY } from '../failover/redis/adopted-group.ts';
import { leadingContext } from '../failover/redis/leading-context.ts';

const fenceAt = (wallMs: number, by = 'pollux', expected = 1): Command => ({
  wallMs,
  by,
  type: 'group.fence',
  key: KEY,
  expectedEpoch: epoch(expected),
  epoch: epoch(expected + 1),
  reason: 'masterLost',
  preferred: null,
  unsafe: false,
  recordId: `record-${wallMs}`,
  note: '',
  evidence: [],
});

/**
 * Simulates a rule that proposes its command every 100 ms, while the state machine refuses every proposal. Returns the
 * times at which a proposal reached the log.
 */
function proposalTimes(commandAt: (nowMs: number) => Command, forMs: number): number[] {
  const context = leadingContext(() => assert.fail('the backoff needs no state'));
  const times: number[] = [];
  for (let nowMs = 0; nowMs < forMs; nowMs += 100) {
    const now = { monotonicMs: nowMs, wallMs: nowMs };
    const command = commandAt(nowMs);
    context.refusedCommands.tick(now);
    context.emit({ kind: 'propose', command, requester: null });
    if (context.takeEffects().length === 0) {
      const run = context.run(KEY, now);
      assert.equal(context.propose(run, command, now), false);
      assert.equal(context.awaitsProposal(run, now), false, 'an operator would be refused with busy');
      continue;
    }
    times.push(nowMs);
    context.refusedCommands.applied(decodeCommand(encodeCommand(command)), refused('busy', 'No.'), now);
  }
  return times;
}

test('the pause before a refused command is proposed again doubles, up to a limit', () => {
  assert.deepEqual(proposalTimes(fenceAt, 20_000), [0, 100, 300, 700, 1_500, 3_100, 6_300, 12_700, 19_100]);
});

test('another command, and that of an operator, do not wait', () => {
  assert.equal(proposalTimes((nowMs) => fenceAt(nowMs, 'pollux', nowMs + 1), 1_000).length, 10);
  assert.equal(proposalTimes((nowMs) => fenceAt(nowMs, 'alice'), 1_000).length, 10);
});
