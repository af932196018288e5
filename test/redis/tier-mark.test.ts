import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch } from '../../src/core/primitives/identifiers.ts';
import { isInherited, ownMarks, provenRanks, tierMark } from '../../src/redis/tier-mark.ts';

const SECRET = 'the steering secret';

function tierOf(id: string, restoredEpoch: number, { origin = 'founded', wasAway = true } = {}) {
  const rank = { id, origin, epoch: epoch(restoredEpoch) };
  return { id, claim: null, succession: { rank, predecessors: [origin], wasAway } };
}

test('only a mark that is signed with the steering secret proves a rank', () => {
  const tier = tierOf('second', 200);
  const marks = ownMarks(SECRET, tier);
  assert.deepEqual(provenRanks(SECRET, marks), [tier.succession.rank]);
  assert.deepEqual(provenRanks(SECRET, ownMarks('another secret', tier)), []);
  assert.deepEqual(
    provenRanks(
      SECRET,
      marks.map((mark) => mark.replace(':200:', ':900:')),
    ),
    [],
  );
});

test('a tier inherits the servers of its predecessors, also of one that its backup does not know', () => {
  const inherits = (users: readonly string[]) =>
    isInherited(SECRET, tierOf('second', 200), [...users, 'ns-7']);
  assert.ok(inherits([tierMark('founded')]));
  assert.ok(inherits(ownMarks(SECRET, tierOf('first', 100))));
  assert.ok(!inherits(ownMarks(SECRET, tierOf('third', 300))));
  assert.ok(!inherits(ownMarks(SECRET, tierOf('staging', 100, { origin: 'another' }))));
  assert.ok(!inherits([tierMark('founded'), tierMark('unknown')]));
});

test('a server that is not retained is inherited only if no predecessor has controlled its process', () => {
  const tier = tierOf('second', 200, { wasAway: false });
  assert.ok(isInherited(SECRET, tier, [tierMark('founded')]));
  assert.ok(!isInherited(SECRET, tier, [tierMark('founded'), 'ns-7']));
});
