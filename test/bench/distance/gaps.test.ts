import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type GapRound, outcomeOfGaps } from './gaps.ts';

const round = (system: string, gapMs: number, changes: Partial<GapRound> = {}): GapRound => ({
  fault: 'killed',
  system,
  leaderSite: null,
  gapMs,
  hasResumed: true,
  acknowledged: 10,
  lost: 0,
  ...changes,
});

const isMet = (...rounds: readonly GapRound[]): boolean =>
  outcomeOfGaps(rounds, { killed: { ratio: 0.5 } }, 'peers').met;

test('a gap is compared with that of the quickest peer', () => {
  assert.equal(isMet(round('pollux', 100), round('slow', 900), round('quick', 200)), true);
  assert.equal(isMet(round('pollux', 100), round('slow', 900), round('quick', 199)), false);
});

test('a goal is missed without a peer, after a loss, and if the writer did not resume', () => {
  assert.equal(isMet(round('pollux', 100)), false);
  assert.equal(isMet(round('pollux', 100, { lost: 1 }), round('peer', 900)), false);
  assert.equal(isMet(round('pollux', 100, { hasResumed: false }), round('peer', 900)), false);
});

test("another client of pollux is no peer, and its losses do not miss pollux's goal", () => {
  const other = round('pollux', 50, { otherClient: 'ioredis', lost: 1 });
  assert.equal(isMet(round('pollux', 100), other, round('peer', 200)), true);
});
