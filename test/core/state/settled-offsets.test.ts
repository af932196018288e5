import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_OFFSETS, withOffsets } from '../../../src/core/primitives/offset-sets.ts';
import { SETTLED_OFFSETS_LEVEL, withSettled } from '../../../src/core/state/settled-offsets.ts';
import { BROKER_A } from './broker-set-fixture.ts';
import { bootstrap, Ledger } from './ledger.ts';

test('a record gets no bitmap while the tier can roll back to 0.4.0', () => {
  const everySecond = (from: number) => Array.from({ length: 200 }, (_, at) => from + 2 * at);
  const firstPage = withOffsets(NO_OFFSETS, everySecond(0), 0);
  const secondPage = { offsets: everySecond(400), oldest: 0 };
  assert.match(JSON.stringify(withSettled(firstPage, secondPage, 9)), /limitReached.*upgrade finish/);
  assert.ok(withSettled(firstPage, secondPage, SETTLED_OFFSETS_LEVEL).ok);
});

test('concurrent requests on RocketMQ are united, also when both have found the former record void', () => {
  const ledger = new Ledger().accept(bootstrap);
  const named = { set: BROKER_A, consumerGroup: 'billing' };
  const add = (offset: number, lastStoredWallMs: number, voidWallMs: number | null) =>
    ledger.accept({
      type: 'rocketmqTopic.addSettled',
      ...named,
      offsets: [offset],
      oldest: 0,
      lastStoredWallMs,
      voidWallMs,
    });
  add(9, 100, null);
  add(1, 201, 100);
  add(0, 200, 100);
  assert.deepEqual(
    [...ledger.store.settledLetters.values()],
    [{ ...named, ranges: [[0, 2]], lastStoredWallMs: 201 }],
  );
});
