/** The judge of messages on made-up ledgers: each rule, and the limits of each excuse. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { judgeMessages } from './judge.ts';
import {
  type ConsumerGroup,
  type Delivery,
  type Election,
  emptyLedger,
  type Ledger,
  type Send,
} from './ledger.ts';
import { breachesOf, headlineOf } from './report.ts';

const GROUP: ConsumerGroup = {
  name: 'billing',
  topic: 'orders',
  style: 'push',
  start: 'first',
  idcs: ['idc-a'],
};
const POSITION = { broker: 'master', queue: 0, offset: 0, logOffset: 1_000 };

const sent = (id: string, atMs: number, more: Partial<Send> = {}): Send => ({
  type: 'send',
  id,
  kind: 'plain',
  topic: 'orders',
  bytes: 200,
  key: null,
  fromMs: atMs - 10,
  atMs,
  status: 'SEND_OK',
  isRolledBack: false,
  position: POSITION,
  ...more,
});

const got = (id: string, atMs: number, more: Partial<Delivery> = {}): Delivery => ({
  type: 'delivery',
  id,
  group: GROUP.name,
  idc: 'idc-a',
  atMs,
  untilMs: atMs,
  queue: 0,
  offset: 0,
  retries: 0,
  outcome: 'handled',
  ...more,
});

const FAILED = { outcome: 'failed' } as const;
const UNANSWERED = { status: 'RemotingTimeoutException', position: null };
const read = (fromMs: number, ...ids: string[]) => ({ fromMs, broker: 'master', ids });
const ledgerOf = (parts: Partial<Ledger>): Ledger => ({ ...emptyLedger(), groups: [GROUP], ...parts });
const verdictOn = (parts: Partial<Ledger>): string[] =>
  judgeMessages(ledgerOf(parts)).map(({ rule, where, send }) => `${rule}: ${send.id} at ${where}`);

describe('a message with SEND_OK', () => {
  test('is late if a delivery comes more than two minutes after its last trace, unless it is a repeat', () => {
    const sends = ['first', 'retry', 'steps', 'repeat'].map((id) => sent(id, 1_000));
    const deliveries = [
      got('first', 130_000),
      ...[got('retry', 2_000, FAILED), got('retry', 130_000)],
      ...[got('steps', 100_000, FAILED), got('steps', 200_000)],
      ...[got('repeat', 2_000), got('repeat', 200_000)],
    ];
    assert.deepEqual(verdictOn({ sends, deliveries }), ['late: first at billing', 'late: retry at billing']);
  });

  const sends = [sent('one', 100)];

  test('needs a successful handler in each group of its topic', () => {
    const groups = [GROUP, { ...GROUP, name: 'audit' }, { ...GROUP, name: 'elsewhere', topic: 'files' }];
    assert.deepEqual(verdictOn({ sends, groups, deliveries: [got('one', 200)] }), [
      'never handled: one at audit',
    ]);
  });

  test("is not done by failures, nor by another group's dead letter", () => {
    const deliveries = [got('one', 200, FAILED)];
    assert.deepEqual(verdictOn({ sends, deliveries, deadLetters: { audit: ['one'] } }), [
      'never handled: one at billing',
    ]);
    assert.deepEqual(verdictOn({ sends, deliveries, deadLetters: { billing: ['one'] } }), []);
  });

  test('has to arrive unchanged', () => {
    const deliveries = [got('one', 200, { outcome: 'corrupt' }), got('one', 300)];
    assert.deepEqual(verdictOn({ sends, deliveries }), ['corrupt: one at billing']);
  });

  test('is owed although its file has expired', () => {
    const expiries = [{ atMs: 200, belowLogOffset: 2_000 }];
    assert.deepEqual(verdictOn({ sends, expiries }), ['never handled: one at billing']);
  });
});

test('a send without SEND_OK may arrive or not', () => {
  const sends = [sent('lost', 100, { status: 'FLUSH_SLAVE_TIMEOUT' }), sent('stored', 100, UNANSWERED)];
  assert.deepEqual(verdictOn({ sends, deliveries: [got('stored', 200)], readBacks: [read(9_000)] }), []);
});

describe('a transaction', () => {
  test('is owed if it commits', () => {
    assert.deepEqual(verdictOn({ sends: [sent('one', 100, { kind: 'transactional' })] }), [
      'never handled: one at billing',
    ]);
  });

  test('must not arrive if it rolls back, also after a failed send', () => {
    const rolledBack = { kind: 'transactional', isRolledBack: true } as const;
    const sends = [sent('one', 100, rolledBack), sent('two', 100, { ...rolledBack, ...UNANSWERED })];
    assert.deepEqual(verdictOn({ sends }), []);
    assert.deepEqual(
      verdictOn({ sends, deliveries: [got('two', 200, FAILED)], readBacks: [read(300, 'one')] }),
      ['rolled back: two at billing', 'rolled back: one at master'],
    );
  });
});

describe('a group that begins during the run', () => {
  const groups = [{ ...GROUP, start: 'last' } as const];

  test('is owed what is sent to a queue after its first message from that queue', () => {
    const inOtherQueue = sent('other', 400, { position: { ...POSITION, queue: 1 } });
    const sends = [
      sent('before', 100),
      sent('first', 200),
      sent('in flight', 305),
      sent('after', 400),
      inOtherQueue,
    ];
    assert.deepEqual(verdictOn({ groups, sends, deliveries: [got('first', 300)] }), [
      'never handled: after at billing',
    ]);
  });

  test('does not begin in a queue by a retry, which comes from another topic', () => {
    const sends = [sent('retried', 100), sent('after', 400)];
    assert.deepEqual(verdictOn({ groups, sends, deliveries: [got('retried', 300, { retries: 1 })] }), []);
  });

  test('is owed nothing after its retirement', () => {
    const sends = [sent('first', 100), sent('before', 300), sent('after', 500)];
    assert.deepEqual(
      verdictOn({ groups, sends, deliveries: [got('first', 200)], retirements: { billing: 400 } }),
      ['never handled: before at billing'],
    );
  });
});

describe('the deletion of a topic', () => {
  const deletions = [{ topic: 'orders', atMs: 5_000 }];

  test('excuses only the earlier messages of that topic', () => {
    const groups = [GROUP, { ...GROUP, name: 'archive', topic: 'files' }];
    const sends = [sent('old', 100), sent('new', 6_000), sent('file', 100, { topic: 'files' })];
    assert.deepEqual(verdictOn({ groups, sends, deletions, readBacks: [read(9_000, 'new', 'file')] }), [
      'never handled: new at billing',
      'never handled: file at archive',
    ]);
  });

  test('does not excuse an earlier read-back', () => {
    assert.deepEqual(verdictOn({ sends: [sent('old', 100)], deletions, readBacks: [read(4_000)] }), [
      'not stored: old at master',
    ]);
  });

  test('forbids the return of a message, unless its send had no answer', () => {
    const sends = [sent('early', 100), sent('back', 100), sent('late', 100, UNANSWERED)];
    const deliveries = [got('early', 200), got('back', 6_000), got('late', 6_000)];
    assert.deepEqual(verdictOn({ sends, deletions, deliveries }), ['deleted: back at billing']);
  });
});

describe('a read-back', () => {
  const handled = { sends: [sent('one', 100)], deliveries: [got('one', 200)] };
  const election = (masterEpoch: number, atMs: number, saysNothingLost: boolean): Election => ({
    atMs,
    masterEpoch,
    reason: 'masterLost',
    saysNothingLost,
  });

  test('has to find a message that all groups have handled, and reports it once', () => {
    assert.deepEqual(verdictOn({ ...handled, readBacks: [read(5_000), read(9_000)] }), [
      'not stored: one at master',
    ]);
  });

  test('may lack a message that is just being dispatched, or a delayed one that nobody has had', () => {
    const sends = [
      sent('recent', 4_000),
      sent('waiting', 100, { kind: 'timer' }),
      sent('due', 100, { kind: 'timer' }),
    ];
    const deliveries = [got('recent', 5_100), got('waiting', 5_100), got('due', 4_900)];
    assert.deepEqual(verdictOn({ sends, deliveries, readBacks: [read(5_000)] }), [
      'not stored: due at master',
    ]);
  });

  test('may lack only what had expired by then', () => {
    const withExpiry = (atMs: number, belowLogOffset: number): string[] =>
      verdictOn({ ...handled, readBacks: [read(5_000)], expiries: [{ atMs, belowLogOffset }] });
    assert.deepEqual(withExpiry(4_000, 1_001), []);
    assert.deepEqual(withExpiry(4_000, 1_000), ['not stored: one at master']);
    assert.deepEqual(withExpiry(6_000, 1_001), ['not stored: one at master']);
  });

  test('refutes the history if every election since the message was last found denies a loss', () => {
    const readBacks = [read(5_000, 'one'), read(9_000)];
    const outside = [election(2, 4_000, false), election(5, 9_500, false)];
    assert.deepEqual(
      verdictOn({ ...handled, readBacks, elections: [...outside, election(3, 6_000, true)] }),
      ['not stored: one at master', 'false history: one at epoch 3'],
    );
    const admitted = [election(3, 6_000, true), election(4, 7_000, false)];
    assert.deepEqual(verdictOn({ ...handled, readBacks, elections: admitted }), [
      'not stored: one at master',
    ]);
  });
});

describe('an ordered key', () => {
  const groups = [{ ...GROUP, style: 'orderly' } as const];
  const ofKey = { kind: 'ordered', key: 'key' } as const;
  const sends = [sent('one', 100, ofKey), sent('two', 200, ofKey)];

  test('may be repeated from an earlier message', () => {
    const deliveries = [got('one', 300), got('two', 400), got('one', 500), got('two', 600)];
    assert.deepEqual(verdictOn({ groups, sends, deliveries }), []);
  });

  test('must not overtake a message, also one that is still failing', () => {
    const overtaken = [got('two', 400), got('one', 500)];
    assert.deepEqual(verdictOn({ groups, sends, deliveries: overtaken }), ['out of order: two at billing']);
    const failing = [got('one', 300, FAILED), ...overtaken];
    assert.deepEqual(verdictOn({ groups, sends, deliveries: failing }), ['out of order: two at billing']);
  });

  test('goes on after a dead letter', () => {
    const deliveries = [got('one', 300, FAILED), got('two', 400)];
    assert.deepEqual(verdictOn({ groups, sends, deliveries, deadLetters: { billing: ['one'] } }), []);
  });

  test('has no order with a failed send, or with another key', () => {
    const others = [
      sent('one', 100, { ...ofKey, ...UNANSWERED }),
      sent('other', 100, { ...ofKey, key: 'other' }),
    ];
    const deliveries = [got('two', 300), got('one', 400), got('other', 400)];
    assert.deepEqual(verdictOn({ groups, sends: [...others, sent('two', 200, ofKey)], deliveries }), []);
  });
});

test("a breach is named after the episode of its message's last trace", () => {
  const ledger = ledgerOf({
    sends: [sent('one', 100)],
    deliveries: [got('one', 900, { ...FAILED, untilMs: 1_100 })],
    episodes: [0, 1_000, 2_000].map((fromMs, index) => ({ fromMs, name: `episode ${index + 1}` })),
  });
  assert.deepEqual(breachesOf(ledger, judgeMessages(ledger)).map(headlineOf), [
    'never handled, in episode 2: billing 1; orders/plain 1',
  ]);
});
