import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import { incarnation, lineage, parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { judgeIdentity, type ServerIdentity } from '../../../src/core/promotion/identity.ts';
import { epochRecord, group, M } from './group-fixture.ts';

const OURS = lineage('ours');
const THEIRS = lineage('theirs');
const orders = group({ reigns: [{ ...epochRecord(1, M, 0n), lineage: OURS }] });
const billing = group({
  key: parseGroupKey('main/billing'),
  reigns: [{ ...epochRecord(1, M, 0n), lineage: THEIRS }],
});

const UNKNOWN: ServerIdentity = {
  report: {
    incarnation: incarnation('new'),
    role: 'master',
    loading: false,
    lineage: lineage('new'),
    secondLineage: null,
    secondOffset: 0n,
    offset: 0n,
    follows: null,
    connectedSlaves: 0,
    epoch: null,
  },
  keys: 5,
  unsavedChanges: 0,
  keeper: 'none',
  otherTier: null,
  dataOf: null,
  isFenced: false,
  wasSteered: false,
  hasJustStartedEmpty: false,
  isOneOfSeveral: false,
};

const reporting = (change: Partial<ServerReport>) => ({ report: { ...UNKNOWN.report, ...change } });
const marked = (hasSteered: boolean) => ({ keeper: 'own', otherTier: { id: 'other', hasSteered } }) as const;

const CASES: readonly (readonly [server: string, Partial<ServerIdentity>, verdict: string])[] = [
  ['has keys and no proof', {}, 'unknownData'],
  ['is empty', { keys: 0 }, 'proven'],
  ['has loaded no key yet', { keys: 0, ...reporting({ loading: true }) }, 'loading'],
  ['took its first writes a moment ago', { hasJustStartedEmpty: true }, 'proven'],
  ["booted from the group's snapshot", reporting({ secondLineage: OURS }), 'proven'],
  ["booted from the group's AOF", { dataOf: orders.key }, 'proven'],
  ["booted from another group's snapshot", reporting({ lineage: THEIRS }), 'otherGroup'],
  ['belongs to another group without keys', { keys: 0, dataOf: billing.key }, 'otherGroup'],
  [
    "began another group with this one's data",
    { dataOf: billing.key, ...reporting({ secondLineage: OURS }) },
    'otherGroup',
  ],
  ['was made a master by hand', { wasSteered: true, ...reporting({ secondLineage: OURS }) }, 'steeredByHand'],
  ['lost its users while it ran', { wasSteered: true, ...reporting({ lineage: OURS }) }, 'proven'],
  ["has a sibling's keeper", { keeper: 'other', dataOf: orders.key }, 'otherReplica'],
  ['is empty under another keeper', { keeper: 'other', keys: 0 }, 'otherLogin'],
  ['has its keeper and its fence', { keeper: 'own', isFenced: true }, 'managed'],
  ['has its keeper and no fence', { keeper: 'own' }, 'proven'],
  ['is controlled by another tier', { ...marked(true), dataOf: orders.key }, 'otherTier'],
  ["booted with a former tier's file", { ...marked(false), dataOf: orders.key }, 'proven'],
  ['has the same names in another tier', marked(false), 'otherTier'],
  ['shares its address', { keys: 0, isOneOfSeveral: true }, 'severalServers'],
];

for (const [server, change, expected] of CASES) {
  test(`a server that ${server}: ${expected}`, () => {
    const verdict = judgeIdentity(orders, { ...UNKNOWN, ...change }, [orders, billing]);
    assert.equal(verdict.kind === 'stranger' ? verdict.cause : verdict.kind, expected);
  });
}
