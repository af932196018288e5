import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Currency, LeaderWatch } from '../../../src/core/node/leader-watch.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import type { RaftMessage, RaftStatus } from '../../../src/core/raft/types.ts';

const A = nodeName('pollux-a');
const B = nodeName('pollux-b');

const status: RaftStatus = {
  role: 'follower',
  term: 3,
  leader: B,
  commitIndex: 0,
  appliedIndex: 0,
  matchIndex: new Map(),
  lastIndex: 0,
  snapshotIndex: 0,
  leaseUntilMs: 0,
  hasCommittedInTerm: false,
  configuration: { voters: [B], learners: [], index: 0 },
};

const append = (commitIndex: number, term = 3): RaftMessage => ({
  type: 'append',
  term,
  previousIndex: 0,
  previousTerm: 0,
  commitIndex,
  entries: [],
  round: 1,
});

test('the leader is heard by its appends, and by nobody else’s', () => {
  const watch = new LeaderWatch();
  assert.equal(watch.heardAgoMs(1_000), null);
  watch.heard(B, append(0), status, 1_000);
  watch.heard(A, append(7), status, 1_100);
  watch.heard(B, append(7, 2), status, 1_200);
  assert.equal(watch.heardAgoMs(1_300), 300);
});

test('a leader that steps down has heard a leader until then', () => {
  const watch = new LeaderWatch();
  watch.update({ ...status, role: 'leader', leader: A }, 1_000);
  watch.update({ ...status, leader: null }, 60_000);
  assert.equal(watch.heardAgoMs(60_200), 200);
});

describe('how old a follower’s state may be', () => {
  const TIMEOUT_MS = 400;

  test('it is as new as the newest question whose answer is applied', () => {
    const currency = new Currency(TIMEOUT_MS);
    assert.equal(currency.isCurrent(9, 0), false, 'nobody was asked');
    currency.ask(1, 1_000);
    assert.equal(currency.answered(1, 7, 6), true);
    assert.equal(currency.isCurrent(6, 1_010), false, 'what it was told is not applied yet');
    assert.equal(currency.isCurrent(7, 1_399), true);
    assert.equal(currency.isCurrent(7, 1_400), false);
    currency.ask(2, 1_100);
    currency.answered(2, 8, 7);
    assert.equal(currency.isCurrent(7, 1_399), true, 'as old as what it had before');
    assert.equal(currency.isCurrent(7, 1_450), false);
    assert.equal(currency.isCurrent(8, 1_450), true);
  });

  test('an answer that took long says what was so when the question left', () => {
    const currency = new Currency(TIMEOUT_MS);
    currency.ask(1, 1_000);
    currency.answered(1, 7, 7);
    assert.equal(currency.isCurrent(7, 9_000), false);
  });

  test('a refusal, and the answer to somebody else’s question, say nothing', () => {
    const currency = new Currency(TIMEOUT_MS);
    currency.ask(1, 1_000);
    assert.equal(currency.answered(5, 7, 7), false);
    assert.equal(currency.answered(1, null, 7), true);
    assert.equal(currency.isCurrent(7, 1_000), false);
  });

  test('it asks four times in an election timeout, a new leader at once, and keeps few questions', () => {
    const currency = new Currency(TIMEOUT_MS);
    assert.equal(currency.isDue(0), true);
    for (let id = 1; id <= 5; id += 1) currency.ask(id, id * 100);
    assert.deepEqual([currency.isDue(599), currency.isDue(600)], [false, true]);
    currency.ask(6, 600);
    currency.leaderChanged();
    assert.equal(currency.isDue(600), true);
    assert.deepEqual([currency.answered(2, 7, 7), currency.answered(3, 7, 7)], [false, true]);
  });
});
