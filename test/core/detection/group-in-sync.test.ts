import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReplicaEvidence, ServerReport } from '../../../src/core/detection/evidence.ts';
import { isInSync } from '../../../src/core/detection/group-in-sync.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import {
  A2,
  addressOf,
  B1,
  B2,
  group,
  M,
  memberOf,
  processOf,
  SITE_B,
  syncSet,
} from '../promotion/group-fixture.ts';
import { answered, evidenceOf, masterReport, silent, slaveReport } from './evidence-fixture.ts';

type Link = Partial<NonNullable<ServerReport['follows']>>;

const master = (change: Partial<ServerReport> = {}): ReplicaEvidence =>
  evidenceOf([0, answered(masterReport({ incarnation: processOf(M), connectedSlaves: 1, ...change }))]);

const slave = (link: Link = {}, life = 1): ReplicaEvidence => {
  const follows = { address: addressOf(M), lastReceivedSecondsAgo: 1, ...link };
  return evidenceOf([0, answered(slaveReport(1_000n, follows, { incarnation: processOf(A2, life) }))]);
};

type Case = {
  readonly m?: ReplicaEvidence | null;
  readonly a2?: ReplicaEvidence;
  readonly isIdcLost?: boolean;
  readonly change?: Partial<BrokerGroup>;
};

/** The master m has the member a2. The servers of idc-b are outside the sync set. */
const judge = ({ m = master(), a2 = slave(), isIdcLost = true, change }: Case): boolean =>
  isInSync(group({ syncSets: [syncSet([A2], 1)], ...change }), {
    evidenceOf: (id) => (id === M ? m : id === A2 ? a2 : null),
    isLost: (site) => isIdcLost && site === SITE_B,
  });

test('a group is in sync if its member replicates and its other servers are in a lost IDC', () => {
  assert.equal(judge({}), true);
});

const OUT_OF_SYNC: Readonly<Record<string, Case>> = {
  [`${B1} and ${B2} may rejoin`]: { isIdcLost: false },
  'this node has never probed the master': { m: null },
  "the master's newest probe got no answer": { m: evidenceOf([0, answered(masterReport())], [1, silent()]) },
  'the master has restarted': { m: master({ incarnation: processOf(M, 2) }) },
  'the master does not count its member yet': { m: master({ goodSlaves: 0 }) },
  'the member has restarted': { a2: slave({}, 2) },
  "the member's link is down": { a2: slave({ linkUp: false }) },
  'the member has missed a ping': { a2: slave({ lastReceivedSecondsAgo: 2 }) },
  'the member follows another server': { a2: slave({ address: addressOf(B1) }) },
  'the member has not caught up': {
    change: { syncSets: [syncSet([A2], 1, { members: [memberOf(A2, false)] })] },
  },
};

for (const [why, outOfSync] of Object.entries(OUT_OF_SYNC))
  test(`a group is not in sync if ${why}`, () => assert.equal(judge(outOfSync), false));
