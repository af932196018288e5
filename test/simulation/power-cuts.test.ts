/** A power cut as the only fault of a run under traffic: when a group goes on by itself, and when it asks an operator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GroupPlan } from './brokers/broker-plan.ts';
import { AGE_OF_COPIES_MS, type PowerCut } from './brokers/power-cuts.ts';
import { failover } from './profiles/failover.ts';
import { drawFailoverPlan } from './profiles/failover-plan.ts';

type Fate = Partial<PowerCut['servers'][number]>;
type Row = readonly [
  what: string,
  group: Partial<GroupPlan>,
  cut: Partial<PowerCut>,
  master?: Fate,
  slaves?: Fate,
];

async function live(seed: number, [, group, change, master = {}, slaves = {}]: Row) {
  const drawn = drawFailoverPlan(seed);
  const servers = [master, slaves, slaves, slaves].map((fate) => ({
    endsAfterMs: 0,
    downMs: 600,
    disk: 'own',
    ...fate,
  }));
  const cut = {
    kind: 'powerCut',
    ending: 'synced',
    withNodes: false,
    keepsOffsets: false,
    afterMs: AGE_OF_COPIES_MS,
    servers,
    ...change,
  };
  const groups = [{ ...drawn.brokers.groups[0], policy: 'cross-idc', persistence: 'aof', ...group }];
  const plan = {
    ...drawn,
    brokers: { ...drawn.brokers, groups, lateShare: 0 },
    faults: [{ atMs: 1_000, after: null, strike: { brokers: cut } }],
  };
  const { counts } = await failover.resume(plan).live();
  return { resumed: (counts['resumed'] ?? 0) > 0, asked: (counts['lossAccepted'] ?? 0) > 0 };
}

const GOES_ON: readonly Row[] = [
  ['files that are synced', { onShortage: 'block' }, {}],
  ['files that are synced, with the nodes', {}, { withNodes: true }],
  ['the offsets of Redis 8', {}, { keepsOffsets: true }],
  ['snapshots saved at shutdown', { persistence: 'rdb' }, { ending: 'shutdown', withNodes: true }],
  ['the policy async', { policy: 'async' }, {}],
  ['a failover between the ends', {}, {}, {}, { endsAfterMs: 400 }],
  ['a lone master', { onShortage: 'degrade' }, {}, { endsAfterMs: 3_500 }, { downMs: 9_000 }],
];

const ASKS: readonly Row[] = [
  ['no disks', { persistence: 'none' }, {}],
  ['an empty disk of the master', {}, {}, { disk: 'empty' }],
  ['older files everywhere', {}, { withNodes: true }, { disk: 'older' }, { disk: 'older' }],
  [
    'older snapshots everywhere',
    { persistence: 'rdb' },
    { withNodes: true },
    { disk: 'older' },
    { disk: 'older' },
  ],
];

for (const [index, row] of GOES_ON.entries())
  test(`the group goes on by itself: ${row[0]}`, async () => {
    assert.deepEqual(await live(index + 1, row), { resumed: true, asked: false });
  });

for (const [index, row] of ASKS.entries())
  test(`an operator is asked: ${row[0]}`, async () => {
    assert.deepEqual(await live(index + 1, row), { resumed: false, asked: true });
  });
