/** Checkpoints of running servers, and the choices that follow from them after a restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch, lineage, type ReplicaId } from '../../../src/core/primitives/identifiers.ts';
import { chooseCandidate } from '../../../src/core/promotion/candidates.ts';
import { nextCheckpoint } from '../../../src/core/promotion/checkpoint.ts';
import type { Fencing } from '../../../src/core/promotion/choice.ts';
import type { ServerRead } from '../../../src/core/promotion/coverage.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { A2, B1, fencing, group, M, processOf, read, syncSet } from './group-fixture.ts';

const file = (bytes: number, { keys = 10, baseBytes = 1_000, isRewriting = false } = {}) => ({
  disk: { keys, unsavedChanges: 0, appendOnlyFile: { bytes, baseBytes, isRewriting } },
});
const noFile = (unsavedChanges = 0, keys = 10) => ({ disk: { keys, unsavedChanges, appendOnlyFile: null } });
const fromFile = (id: ReplicaId, ...held: Parameters<typeof file>) =>
  read(id, 0n, { incarnation: processOf(id, 2), lineage: lineage(`own-${id}`), ...file(...held) });
const fromSnapshot = (id: ReplicaId, offset: bigint) =>
  read(id, offset, { incarnation: processOf(id, 2), ...noFile() });
const empty = (id: ReplicaId) => fromFile(id, 89, { keys: 0, baseBytes: 89 });

/** A master and its member b1 after these looks; a2 is away. */
function seen(...looks: readonly ServerRead[][]): BrokerGroup {
  const epochRecord = { epoch: epoch(1), syncSetVersion: 1, master: M };
  const checkpoint = looks.reduce<BrokerGroup['checkpoint']>(
    (before, reads) => nextCheckpoint(before, epochRecord, reads),
    undefined,
  );
  return group({ replicas: group().replicas.slice(0, 3), syncSets: [syncSet([B1], 1)], checkpoint });
}

function chosen(given: BrokerGroup, reads: readonly ServerRead[], phase: Partial<Fencing> = {}): string {
  const choice = chooseCandidate({
    group: { ...given, phase: fencing(phase) },
    reads,
    collectionOver: true,
  });
  if (choice.kind !== 'promote') return 'nobody';
  return [`${choice.candidate} ${choice.ground}`, ...choice.retained].join(', keeps ');
}

const UNSAFE = { unsafe: true };
const LEVEL = [read(M, 500n, file(5_000)), read(B1, 500n, file(7_000))];

test('files of different sizes are compared by what they have gained', () => {
  assert.equal(chosen(seen(LEVEL), [fromFile(M, 5_100), fromFile(B1, 7_100)]), 'm restarted');
  const slaveAhead = [fromFile(M, 5_100), fromFile(B1, 7_200)];
  assert.equal(chosen(seen(LEVEL), slaveAhead), 'nobody');
  assert.equal(chosen(seen(LEVEL), slaveAhead, UNSAFE), 'b1 unsafe, keeps m, keeps a2');
});

test('a slave that lagged at the last look is measured by an earlier one', () => {
  const lagging = seen(LEVEL, [read(M, 1_500n, file(5_600)), read(B1, 500n, file(7_000))]);
  assert.equal(chosen(lagging, [fromFile(M, 5_600), fromFile(B1, 7_600)]), 'm restarted');
  assert.equal(chosen(lagging, [fromFile(M, 5_600), fromFile(B1, 7_650)]), 'nobody');
});

test('every member has to be back, and one that is empty stops nothing', () => {
  assert.equal(chosen(seen(LEVEL), [fromFile(M, 5_000)]), 'nobody');
  assert.equal(chosen(seen(LEVEL), [fromFile(M, 5_000), empty(B1)]), 'm restarted');
  const changedSince = { ...seen(LEVEL), syncSets: [syncSet([B1], 1, { version: 3 })] };
  assert.equal(chosen(changedSince, [fromFile(M, 5_000), fromFile(B1, 7_000)]), 'nobody');
});

for (const [what, master] of Object.entries({
  empty: empty(M),
  older: fromFile(M, 4_900),
  'from before a rewrite': fromFile(M, 5_010, { baseBytes: 300 }),
  'of the same size with other keys': fromFile(M, 5_000, { keys: 99 }),
  'larger than any slave has seen': fromFile(M, 50_000, { keys: 99 }),
}))
  test(`a master's disk that is ${what} asks an operator, who gets the slave`, () => {
    const reads = [master, fromFile(B1, 7_000), empty(A2)];
    assert.equal(chosen(seen(LEVEL), reads), 'nobody');
    assert.equal(chosen(seen(LEVEL), reads, UNSAFE), what === 'empty' ? 'b1 unsafe' : 'b1 unsafe, keeps m');
  });

test('a base may shrink over a restart by what was written during its rewrite', () => {
  const rewritten = seen(
    LEVEL,
    [read(M, 600n, file(5_100, { isRewriting: true }))],
    [read(M, 700n, file(3_000, { baseBytes: 3_000 }))],
  );
  assert.equal(chosen(rewritten, [fromFile(M, 3_000, { baseBytes: 2_810 }), empty(B1)]), 'm restarted');
  assert.equal(chosen(rewritten, [fromFile(M, 3_000, { baseBytes: 2_700 }), empty(B1)]), 'nobody');
});

test('a snapshot has to hold the last write, but no later ping; the furthest one is promoted', () => {
  const idle = seen([read(M, 100n, noFile(1))], [read(M, 500n, noFile(2))], [read(M, 640n, noFile(0))]);
  assert.equal(chosen(idle, [fromSnapshot(M, 500n), fromSnapshot(B1, 514n)]), 'b1 restarted');
  assert.equal(chosen(idle, [fromSnapshot(M, 499n), fromSnapshot(B1, 499n)]), 'nobody');
  assert.equal(chosen(idle, [fromSnapshot(M, 500n), fromFile(B1, 7_000)]), 'm restarted, keeps b1');
});

test('membership decides before keys and names do, and the operator before membership', () => {
  const reads = [fromFile(A2, 9_000, { keys: 99 }), fromFile(B1, 7_000)];
  assert.equal(chosen(seen(), reads, UNSAFE), 'b1 unsafe, keeps m, keeps a2');
  assert.equal(chosen(seen(), reads, { ...UNSAFE, preferred: A2 }), 'a2 unsafe, keeps m, keeps b1');
});

test('an empty server is taken only by name, or where all are empty', () => {
  assert.equal(chosen(seen(), [empty(B1)], UNSAFE), 'nobody');
  assert.equal(chosen(seen(), [empty(B1)], { ...UNSAFE, preferred: B1 }), 'b1 unsafe, keeps m, keeps a2');
  assert.equal(chosen(seen(), [M, A2, B1].map(empty), UNSAFE), 'm unsafe');
});

test('under async a restarted master goes before a running slave only if it holds more', () => {
  const async = { ...seen(LEVEL), syncSets: [syncSet([B1], 0)] };
  const slave = read(B1, 500n, file(7_000));
  assert.equal(chosen(async, [fromFile(M, 5_000), slave]), 'b1 async');
  assert.equal(chosen(async, [fromFile(M, 5_500), slave]), 'm restarted');
});

test('a first master that has lost its data since preflight overwrites nobody', () => {
  const replicas = seen().replicas.map((replica) => ({ ...replica, incarnation: null }));
  const declared = group({ replicas, master: null, reigns: [], syncSets: [] });
  const reads = [empty(M), read(A2, 400n, noFile()), read(B1, 500n, noFile())];
  assert.equal(chosen(declared, reads, { reason: 'adoption', preferred: M }), 'nobody');
  assert.equal(chosen(declared, reads, UNSAFE), 'b1 unsafe');
  assert.equal(chosen(declared, reads, { ...UNSAFE, preferred: M }), 'm unsafe, keeps a2, keeps b1');
});

test('a slave outside the sync set that holds more than the snapshot is not overwritten', () => {
  const before = seen([read(M, 500n, noFile()), read(B1, 500n, noFile())]);
  const restarted = [fromSnapshot(M, 600n), fromSnapshot(B1, 600n)];
  assert.equal(chosen(before, [...restarted, read(A2, 600n, noFile())]), 'm restarted');
  assert.equal(chosen(before, [...restarted, read(A2, 700n, noFile())]), 'nobody');
});
