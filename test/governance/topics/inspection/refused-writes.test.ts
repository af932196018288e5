import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GroupRecord } from '../../../../src/governance/topics/inspection/group-record.ts';
import {
  HOLDS_WRITES,
  lastingRefusal,
  NO_SEND_OK,
} from '../../../../src/governance/topics/inspection/refused-writes.ts';

const CLOSED =
  'The broker at a:1 refuses request 310: broker unable to service, until 2030-01-01 00:00:00,000.';
const IDCS = new Map([
  ['idc-a', null],
  ['idc-b', null],
]);

/**
 * Records a probe every 5 s from each IDC in `errors`, with that IDC's error, and returns the verdict of
 * `lastingRefusal`.
 */
function refusalAfter(nowMs: number, errors: Record<string, string | null>): string | null {
  const record = new GroupRecord();
  const judging = { nowMs, slowMs: 800, freshMs: 25_000, idcs: IDCS };
  for (let atMs = 0; atMs <= nowMs; atMs += 5_000)
    for (const [idc, error] of Object.entries(errors)) {
      const probe = { target: '', tookMs: error === null ? 1 : null, error, isDryRun: false, usage: null };
      record.noteProbe(idc, probe, atMs, judging.freshMs);
    }
  return lastingRefusal(record, false, judging);
}

test('a master that refuses three probes in a row takes no writes, also if only one IDC probes it', () => {
  assert.equal(refusalAfter(5_000, { 'idc-a': CLOSED, 'idc-b': CLOSED }), null);
  assert.match(refusalAfter(10_000, { 'idc-a': CLOSED, 'idc-b': CLOSED }) ?? '', /The master is closed/);
  assert.match(refusalAfter(10_000, { 'idc-a': CLOSED }) ?? '', /The master is closed/);
});

test("a master that takes the other IDC's probes, or refuses only the nodes' account, is no outage", () => {
  assert.equal(refusalAfter(60_000, { 'idc-a': CLOSED, 'idc-b': null }), null);
  assert.equal(refusalAfter(60_000, { 'idc-a': 'User:pollux has no permission to access Topic:a.' }), null);
});

test('a master whose sends time out takes no writes, unless one IDC gets SEND_OK', () => {
  for (const error of [
    `The master of a ${NO_SEND_OK} within 3 s.`,
    'The broker at a:1 refuses request 310: code 12.',
  ]) {
    assert.match(refusalAfter(10_000, { 'idc-a': error, 'idc-b': error }) ?? '', /the line to them/);
    assert.equal(refusalAfter(60_000, { 'idc-a': error, 'idc-b': null }), null);
  }
});

test('one unanswered write is no outage, even after a probe that waited for the slaves', () => {
  const record = new GroupRecord();
  const isRefusing = ['1 slaves confirmed the message.', HOLDS_WRITES, HOLDS_WRITES].map((error, round) => {
    const judging = { nowMs: round * 5_000, slowMs: 800, freshMs: 25_000, idcs: IDCS };
    const probe = { target: '', tookMs: null, error, isDryRun: false, usage: null };
    record.noteProbe('idc-a', probe, judging.nowMs, judging.freshMs);
    return lastingRefusal(record, false, judging) !== null;
  });
  assert.deepEqual(isRefusing, [false, false, true]);
});
