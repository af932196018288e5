import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BROKER_A } from './broker-set-fixture.ts';
import { bootstrap, Ledger } from './ledger.ts';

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
