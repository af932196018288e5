import assert from 'node:assert/strict';
import { test } from 'node:test';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import {
  addressOf,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  elect,
  registerBroker,
} from '../broker-set-fixture.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { bootstrap, Ledger } from '../ledger.ts';

const hiddenAt = (offset: bigint) => ({ offset, mayBeHidden: true, tailOf: null });
const forkOf = ({ store }: Ledger, id: number) => store.brokerSets.get(BROKER_A)?.brokers.get(id)?.fork;
const verdict = (brokerId: number, tailBytes: bigint, keepsTail = false) =>
  ({
    type: 'brokerSet.judgeFork',
    name: BROKER_A,
    expectedMasterEpoch: 2,
    brokerId,
    tailBytes,
    keepsTail,
  }) as const;

/** Broker 2 has replaced broker 1 at offset 100, and broker 3 has rejoined. */
const forked = (): Ledger =>
  new Ledger().accept(
    bootstrap,
    applyId(1),
    applyId(2),
    applyId(3),
    elect(1, 0),
    alterSyncStateSet([1, 2, 3]),
    elect(2, 1, { loss: 'unknown', fork: { ...hiddenAt(100n), tailOf: 1 } }),
    verdict(3, 0n),
    alterSyncStateSet([2, 3], { masterBrokerId: 2, masterEpoch: 2, syncStateSetEpoch: 3 }),
  );

test('a verdict survives a new address and a snapshot, and the first measured tail stays in the history', () => {
  const ledger = forked().accept(verdict(1, 30n, true), registerBroker(1, { address: addressOf(9) }));
  ledger.store = restoreSnapshot(encodeSnapshot(ledger.store));
  assert.equal(forkOf(ledger, 1)?.verdict, 'diverged');
  ledger.accept(verdict(1, 0n));
  assert.deepEqual([forkOf(ledger, 1), ledger.store.brokerSetHistory.at(-1)?.tailBytes], [undefined, 30n]);
});

test('a slave that was admitted but has not joined is checked again under the next master', () => {
  const ledger = forked().accept(verdict(1, 30n), elect(3, 2, { fork: hiddenAt(150n) }));
  assert.deepEqual(forkOf(ledger, 1), { masterEpoch: 2, offset: 100n, mayBeHidden: true, isRepeated: true });
  ledger.refuse(verdict(1, 30n), 'fencedMasterEpoch', 'expectedMasterEpoch');
});

test('the unsafe election of a diverged broker passes its fork to the others', () => {
  const fork = { ...hiddenAt(130n), mayBeHidden: false };
  const ledger = forked().accept(verdict(1, 30n, true), elect(1, 2, { unsafe: true, fork }));
  assert.deepEqual(
    [1, 2, 3].map((id) => forkOf(ledger, id)?.offset),
    [undefined, 100n, 100n],
  );
});
