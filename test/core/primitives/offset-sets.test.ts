import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  countFrom,
  endOf,
  NO_OFFSETS,
  nextOutside,
  type OffsetSet,
  withOffsets,
} from '../../../src/core/primitives/offset-sets.ts';

const LETTERS = 12_000;
const PAGE = 200;

/** Adds every third offset from `first` on, page by page, as `resend --all` does for one of three topics. */
function withOneTopic(set: OffsetSet, first: number): OffsetSet {
  let grown = set;
  for (let from = first; from < LETTERS; from += 3 * PAGE)
    grown = withOffsets(
      grown,
      Array.from({ length: PAGE }, (_, at) => from + 3 * at),
      0,
    );
  return grown;
}

test('offsets merge into ranges, and those that the broker has deleted are forgotten', () => {
  const set = withOffsets(withOffsets(NO_OFFSETS, [0, 1, 5, 6], 0), [8, 7, 12], 3);
  assert.equal(JSON.stringify(set), '{"ranges":[[5,9],[12,13]]}');
  assert.deepEqual([nextOutside(set, 4), nextOutside(set, 5), countFrom(set, 6), endOf(set)], [4, 9, 4, 13]);
});

test('interleaved offsets are kept exactly, and become one range when the gaps are filled', () => {
  const two = withOneTopic(withOneTopic(NO_OFFSETS, 0), 1);
  for (let offset = 0; offset < LETTERS; offset += 1)
    assert.equal(nextOutside(two, offset), offset - (offset % 3) + 2);
  assert.deepEqual([countFrom(two, 0), countFrom(two, 6_001), endOf(two)], [8_000, 3_999, LETTERS - 1]);
  assert.equal(countFrom(withOneTopic(two, 1), 0), 8_000);
  assert.deepEqual(withOneTopic(two, 2), { ranges: [[0, LETTERS]] });
  assert.deepEqual(withOffsets(two, [20_000], 20_000), { ranges: [[20_000, 20_001]] });
});
