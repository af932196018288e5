import assert from 'node:assert/strict';
import { test } from 'node:test';
import { groupKey, groupName } from '../../../../src/core/primitives/identifiers.ts';
import type { Ranges } from '../../../../src/core/primitives/offset-sets.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { AUTHOR, CLUSTER, IDC_A } from '../broker-set-fixture.ts';
import { bootstrap, Ledger } from '../ledger.ts';

const key = groupKey(CLUSTER, groupName('events'));

const declare = (address: string): Command => ({
  type: 'externalCluster.set',
  external: { key, kind: 'kafka', addresses: [{ idc: IDC_A, address }] },
  ...AUTHOR,
});

const settle = (former: Ranges, ranges: Ranges, topicId = 'first-id'): Command => ({
  type: 'externalCluster.noteSettled',
  key,
  settled: { consumerGroup: 'billing', topicId, ranges },
  former,
});

const withTwoSettled = (): Ledger =>
  new Ledger().accept(bootstrap, declare('10.0.0.7:9092'), settle([], [[0, 2]]));

const rangesIn = ({ store }: Ledger) =>
  store.externalClusters.get(key)?.settledLetters?.flatMap(({ ranges }) => ranges);

test("settled dead letters stay settled when their cluster's addresses change", () => {
  assert.deepEqual(rangesIn(withTwoSettled().accept(declare('10.0.0.8:9092'))), [[0, 2]]);
});

test('of two simultaneous requests, the second does not undo the first', () => {
  const ledger = withTwoSettled();
  ledger.refuse(settle([], [[5, 6]]), 'stale');
  assert.deepEqual(rangesIn(ledger), [[0, 2]]);
});

test('the ranges of a dead-letter topic that was created again replace the old ones', () => {
  assert.deepEqual(rangesIn(withTwoSettled().accept(settle([], [[5, 6]], 'second-id'))), [[5, 6]]);
});

test('after the upgrade, simultaneous requests both add to the record of 0.4.0', () => {
  const ledger = withTwoSettled();
  for (const offset of [3, 2])
    ledger.accept({
      type: 'externalCluster.addSettled',
      key,
      consumerGroup: 'billing',
      topicId: 'first-id',
      offsets: [offset],
      oldest: 0,
    });
  assert.deepEqual(rangesIn(ledger), [[0, 4]]);
});
