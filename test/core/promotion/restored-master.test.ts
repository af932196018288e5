/** What the simulated groups never meet: promotions by hand, append-only files, and servers that nobody declared. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import { lineage } from '../../../src/core/primitives/identifiers.ts';
import { findRestoredMaster } from '../../../src/core/promotion/restored-master.ts';
import { A2, B1, B2, group, M, read } from './group-fixture.ts';

/** B1 runs as the master, two epochs after the backup. `former` is what the master of the backup says. */
function found(former: Partial<ServerReport>, rank: number | null = 7): string {
  const now = { lineage: lineage('L3'), secondLineage: lineage('L2'), secondOffset: 50n };
  const answer = findRestoredMaster(group(), { rank: 1, lineages: [lineage('L1')] }, [
    { ...read(B1, 100n, { ...now, role: 'master', follows: null }), rank },
    ...[read(A2, 100n, now), read(B2, 100n, now), read(M, 900n, former)].map((one) => ({
      ...one,
      rank: null,
    })),
  ]);
  return answer.kind === 'found' ? answer.master.replica : answer.detail;
}

test('a server that stayed in an epoch of the backup is older, whatever its offset', () => {
  assert.equal(found({}), B1);
  assert.match(found({ lineage: lineage('unknown') }), /^m may hold a later epoch/);
});

test('a restarted server is passed over only if it is empty', () => {
  const restarted = (keys: number) =>
    found({ lineage: lineage('own'), offset: 0n, holds: { keys, lastSave: null } });
  assert.equal(restarted(0), B1);
  assert.match(restarted(5), /^m may hold/);
});

test('a master that was promoted by hand has to hold all that the others do', () => {
  assert.equal(found({ lineage: lineage('L2'), offset: 50n }, null), B1);
  assert.match(found({ lineage: lineage('L2') }, null), /^m may hold/);
  assert.match(found({ role: 'master', follows: null }), /^m may hold/);
});

test('a link to an undeclared server holds the group', () => {
  assert.match(found({ connectedSlaves: 1 }), /does not know/);
});

test('a master from before the backup does not outrank the epochs that the backup knows', () => {
  assert.match(found({}, 0), /^m may hold/);
});

test('the master of the backup is not believed while the other IDC is silent', () => {
  const answer = findRestoredMaster(group(), { rank: 1, lineages: [lineage('L1')] }, [
    { ...read(M, 100n, { role: 'master', follows: null }), rank: 1 },
    { ...read(A2, 100n), rank: null },
  ]);
  assert.match(answer.kind === 'found' ? '' : answer.detail, /^b1, b2 cannot be read/);
});

test('after a recovery that the backup does not know, the old side may have acknowledged writes too', () => {
  const leapt = 60_000_000_001;
  assert.match(found({}, leapt), /^m may hold/);
  assert.match(found({ lineage: lineage('L2') }, leapt), /^m may hold/);
  assert.equal(found({ lineage: lineage('L2'), offset: 50n }, leapt), B1);
});
