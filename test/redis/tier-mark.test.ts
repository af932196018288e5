import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterName, epoch, groupKey, groupName, replicaId } from '../../src/core/primitives/identifiers.ts';
import { isInherited, ownMarks, provenRanks, tierMark } from '../../src/redis/tier-mark.ts';

const SECRET = 'the steering secret';
const serverOf = (group: string, id: string) => ({
  group: groupKey(clusterName('main'), groupName(group)),
  replica: replicaId(id),
});
const SERVER = serverOf('orders', 'first');

function tierOf(id: string, restoredEpoch: number, { origin = 'founded', wasAway = true } = {}) {
  const rank = { id, origin, epoch: epoch(restoredEpoch) };
  return { id, claim: null, succession: { rank, predecessors: [origin], wasAway } };
}

test('only a mark that is signed with the steering secret proves a rank', () => {
  const tier = tierOf('second', 200);
  const marks = ownMarks(SECRET, SERVER, tier);
  assert.deepEqual(provenRanks(SECRET, SERVER, marks), [tier.succession.rank]);
  assert.deepEqual(provenRanks(SECRET, SERVER, ownMarks('another secret', SERVER, tier)), []);
  assert.deepEqual(
    provenRanks(
      SECRET,
      SERVER,
      marks.map((mark) => mark.replace(':200:', ':900:')),
    ),
    [],
  );
});

test('marks that were copied to another server prove no rank there', () => {
  const marks = ownMarks(SECRET, SERVER, tierOf('second', 200));
  for (const other of [serverOf('orders', 'second'), serverOf('billing', 'first')])
    assert.deepEqual(provenRanks(SECRET, other, marks), []);
});

test('the mark of 0.5.0 is still read, but not written', () => {
  const released = 'pollux-tier-second:founded:200:00413188e0f961d3f141fafb2298e99b';
  const tier = tierOf('second', 200);
  assert.deepEqual(provenRanks(SECRET, SERVER, [tierMark('second'), released]), [tier.succession.rank]);
  assert.ok(!ownMarks(SECRET, SERVER, tier).includes(released));
});

test('a tier inherits the servers of its predecessors, also of one that its backup does not know', () => {
  const inherits = (users: readonly string[]) =>
    isInherited(SECRET, SERVER, tierOf('second', 200), [...users, 'ns-7']);
  assert.ok(inherits([tierMark('founded')]));
  assert.ok(inherits(ownMarks(SECRET, SERVER, tierOf('first', 100))));
  assert.ok(!inherits(ownMarks(SECRET, SERVER, tierOf('third', 300))));
  assert.ok(!inherits(ownMarks(SECRET, SERVER, tierOf('staging', 100, { origin: 'another' }))));
  assert.ok(!inherits([tierMark('founded'), tierMark('unknown')]));
});

test('a server that is not retained is inherited only if no predecessor has controlled its process', () => {
  const tier = tierOf('second', 200, { wasAway: false });
  assert.ok(isInherited(SECRET, SERVER, tier, [tierMark('founded')]));
  assert.ok(!isInherited(SECRET, SERVER, tier, [tierMark('founded'), 'ns-7']));
});
