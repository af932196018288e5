import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import { epoch, incarnation, lineage, replicaId } from '../../../src/core/primitives/identifiers.ts';
import { hasTruncated, keepableOf } from '../../../src/core/promotion/truncation.ts';

/** The third epoch began before the second: its master had not caught up, and an operator accepted the loss. */
const EPOCHS = [0n, 100n, 80n, 200n].map((cut, index) => ({
  epoch: epoch(index + 1),
  master: replicaId(`master-${index + 1}`),
  incarnation: incarnation('run'),
  lineage: lineage(`L${index + 1}`),
  cut,
}));

const reportOn = (own: string, second: string | null = null): ServerReport => ({
  incarnation: incarnation('run'),
  role: 'slave',
  loading: false,
  follows: null,
  connectedSlaves: 0,
  epoch: 4,
  lineage: lineage(own),
  offset: 300n,
  secondLineage: second === null ? null : lineage(second),
  secondOffset: 0n,
});

const keepable = (...given: Parameters<typeof keepableOf>): string[] =>
  keepableOf(...given).map((one) => `${one.lineage} ${one.offset}`);

it('a log may be kept up to the lowest cut of all later epochs', () => {
  assert.deepEqual(keepable(EPOCHS, reportOn('L4', 'L3')), ['L1 80', 'L2 80', 'L3 200']);
});

it("where the records begin anew, only the epoch's master says which lineage it continued", () => {
  assert.deepEqual(keepable(EPOCHS.slice(-1), reportOn('L4', 'L3')), ['L3 200']);
  assert.deepEqual(keepable(EPOCHS.slice(-1), reportOn('L3', 'L2')), []);
});

it("an epoch's lineage counts only with a truncation at or before the cut, or at the epoch's master", () => {
  const counts = (replica: string, own: string, left?: string, offset = 0n): boolean =>
    hasTruncated(
      EPOCHS,
      replicaId(replica),
      reportOn(own),
      left === undefined ? null : { lineage: lineage(left), offset },
    );
  assert.deepEqual(
    [
      counts('s', 'L4', 'L3', 200n),
      counts('s', 'L2', 'L1', 100n),
      counts('s', 'L4', 'other'),
      counts('master-4', 'L4'),
    ],
    [true, true, true, true],
  );
  assert.deepEqual(
    [
      counts('s', 'L4', 'L3', 201n),
      counts('s', 'L4', 'L1', 100n),
      counts('s', 'L4', 'other', 1n),
      counts('master-3', 'L4'),
    ],
    [false, false, false, false],
  );
});
