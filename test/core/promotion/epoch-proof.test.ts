import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import { incarnation, lineage, type ReplicaId } from '../../../src/core/primitives/identifiers.ts';
import { awaitsSlaves, proveEpoch } from '../../../src/core/promotion/epoch-proof.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { first, groupWith, second, third } from '../../sentinel/events/group-life.ts';

type Seen = readonly [ReplicaId, ServerReport];

const LINK = { address: 'master:1', linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };
const LATER = { lineage: lineage('lineage-2') };

const master = (id: ReplicaId, changes: Partial<ServerReport> = {}): Seen => [
  id,
  {
    incarnation: incarnation(`run-${id}`),
    role: 'master',
    loading: false,
    lineage: lineage('lineage-1'),
    secondLineage: null,
    secondOffset: 0n,
    offset: 1n,
    follows: null,
    connectedSlaves: 2,
    epoch: null,
    ...changes,
  },
];
const slave = (id: ReplicaId, changes: Partial<ServerReport> = {}): Seen =>
  master(id, { role: 'slave', follows: LINK, ...changes });

function waitingFor(k: number): BrokerGroup {
  const group = groupWith().group();
  return { ...group, syncSets: group.syncSets.map((set) => ({ ...set, rule: { kind: 'anyOf', k } })) };
}

const CASES: readonly (readonly [title: string, k: number, seen: readonly Seen[], kind: string])[] = [
  ['all follow under async', 0, [master(first), slave(second), slave(third)], 'allFollow'],
  [
    'all follow a successor',
    2,
    [master(third, LATER), slave(first, LATER), slave(second, LATER)],
    'allFollow',
  ],
  ['the missing slave cannot be promoted alone', 1, [master(first), slave(second)], 'enoughFollow'],
  ['the missing slave can be promoted', 2, [master(first), slave(second)], 'none'],
  ['async promotes any missing slave', 0, [master(first), slave(second)], 'none'],
  ['a slave is revoked', 1, [master(first), slave(second, { follows: { ...LINK, linkUp: false } })], 'none'],
  ['a slave follows a successor', 1, [master(first), slave(second, LATER)], 'none'],
  ['a member has restarted', 1, [master(first), slave(second, { incarnation: incarnation('new') })], 'none'],
  ['an operator has forced a second master', 1, [master(first), slave(second), master(third, LATER)], 'none'],
  [
    'the master has an unknown slave',
    2,
    [master(first, { connectedSlaves: 3 }), slave(second), slave(third)],
    'none',
  ],
  ['the master is revoked', 1, [slave(first), slave(second), slave(third)], 'none'],
  ['no server is reached', 1, [], 'none'],
];

for (const [title, k, seen, kind] of CASES)
  test(`${title}: ${kind}`, () => assert.equal(proveEpoch(waitingFor(k), new Map(seen)).kind, kind));

test('reports from before a known switch do not lead back, and the deposed master is no rival', () => {
  const { fence, promote, activate } = groupWith();
  fence('masterLost');
  promote(second, [third]);
  const group = activate();
  assert.equal(proveEpoch(group, new Map([master(first), slave(second), slave(third)])).kind, 'none');
  assert.deepEqual(proveEpoch(group, new Map([master(first), master(second, LATER), slave(third, LATER)])), {
    kind: 'enoughFollow',
    master: second,
    versions: [2],
  });
});

test('a new master awaits the slaves of its time fence, unless it has none or they cannot come', () => {
  assert.equal(awaitsSlaves(waitingFor(2), [master(first, { goodSlaves: 1 })[1]]), true);
  assert.equal(awaitsSlaves(waitingFor(2), [master(first, { goodSlaves: 2 })[1]]), false);
  assert.equal(awaitsSlaves({ ...waitingFor(2), timeFenceSeconds: 0 }, []), false);
  assert.equal(awaitsSlaves(waitingFor(3), []), false);
});

test('a slave that is drained before it has attached is still awaited', () => {
  const group = waitingFor(2);
  const syncSets = group.syncSets.map((set) => ({
    ...set,
    leaving: { replicas: set.members.slice(1).map(({ replica }) => replica), k: 1 },
  }));
  assert.equal(awaitsSlaves({ ...group, syncSets }, [master(first, { goodSlaves: 1 })[1]]), true);
});
