import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DeclaredReader } from '../../../../src/core/state/state.ts';
import { addGroup, type CommandOf, currentMaster, ORDERS } from '../ledger.ts';

const ADDRESS = 'reports:6379';
const REPORTS: DeclaredReader = {
  name: 'reports',
  role: 'replica',
  address: ADDRESS,
  sealedPassword: null,
  sealedOrigin: null,
};
const set = (change: Partial<DeclaredReader> = {}): CommandOf<'reader.set'> => ({
  type: 'reader.set',
  key: ORDERS,
  reader: { ...REPORTS, ...change },
  by: 'ann',
  wallMs: 1,
});
const withReports = () => currentMaster().accept(set());

test('a reader needs an address of its own', () => {
  const changes = [
    { name: 'other' },
    { address: addGroup().replicas[0]?.endpoints.client ?? '' },
    { address: null },
  ];
  const results = changes.map((change) => withReports().apply(set(change)));
  assert.deepEqual(
    results.map((result) => result.ok || result.refusal.code),
    ['duplicateName', 'replicaInOtherGroup', 'invalidRequest'],
  );
});

test('the first origin of a server outlives a new password, but not a new address', () => {
  const note = (sealedOrigin: string) =>
    ({ type: 'reader.noteOrigin', key: ORDERS, address: ADDRESS, sealedOrigin }) as const;
  const ledger = withReports().accept(note('first'), note('second'), set({ sealedPassword: 'new' }));
  assert.deepEqual(ledger.store.groups.get(ORDERS)?.readers, [
    { ...REPORTS, sealedPassword: 'new', sealedOrigin: 'first' },
  ]);
  ledger.accept(set({ address: 'moved:6379' }));
  assert.equal(ledger.store.groups.get(ORDERS)?.readers?.[0]?.sealedOrigin, null);
});
