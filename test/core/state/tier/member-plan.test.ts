/** Tests that a change of the tier's nodes is refused if the tier would lose its majority. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../../../src/core/primitives/identifiers.ts';
import { memberOrderSchema, planMemberChange } from '../../../../src/core/state/tier/member-plan.ts';
import { fakeNode } from '../../../http/fake-node.ts';

const ALL_UP = ['node-a', 'node-b', 'node-w'];
const addresses = { peer: '127.0.0.1:7431' };
const ADDITION = { kind: 'add', name: 'node-c', site: 'idc-a', httpUrl: 'http://127.0.0.1:7430', addresses };

/**
 * Creates a tier of three nodes. The returned function carries out a membership change in that tier, and returns the
 * change's refusal or its warnings.
 */
function newTier() {
  const { store } = fakeNode();
  return (order: object, { up = ALL_UP, allowOneSite = false } = {}): string => {
    const request = { order: memberOrderSchema.parse(order), configured: [], allowOneSite };
    const plan = planMemberChange(store, request, { up: up.map((name) => nodeName(name)), index: 100 });
    if (!plan.ok) return `${plan.refusal.code}: ${plan.refusal.message}`;
    store.members.clear();
    for (const member of plan.value.members) store.members.set(member.name, member);
    return `accepted: ${plan.value.warnings.join(' ')}`;
  };
}

test('while a node is down, it can be removed or replaced, and no other can', () => {
  const up = ['node-a', 'node-b'];
  for (const order of [{ kind: 'remove' }, { kind: 'replace', addresses }]) {
    const change = newTier();
    assert.match(change({ ...order, name: 'node-b' }, { up }), /^majorityAtRisk: .*without node-w/);
    assert.match(change({ ...order, name: 'node-w' }, { up }), /^accepted/);
  }
});

test('one site gets the majority only with --allow-one-site, and a node that does not vote yet counts', () => {
  const change = newTier();
  assert.match(change(ADDITION), /^accepted: 4 nodes survive no more failures than 3/);
  const removal = { kind: 'remove', name: 'node-w' };
  assert.match(change(removal), /^majorityAtRisk: idc-a would hold the majority/);
  assert.match(change(removal, { allowOneSite: true }), /^accepted: The tier has no majority without idc-a/);
});

test('one node joins at a time, and none at the address of another', () => {
  const change = newTier();
  assert.match(change({ ...ADDITION, httpUrl: 'http://127.0.0.1:7410' }), /^duplicateName: .*of node-b/);
  assert.match(change(ADDITION), /^accepted/);
  assert.match(
    change({ kind: 'replace', name: 'node-w', addresses: { peer: '127.0.0.1:7441' } }),
    /^busy: node-c/,
  );
});

test('a repeated replacement is refused while the new node runs, and accepted once it has stopped', () => {
  const change = newTier();
  const replacement = { kind: 'replace', name: 'node-w', addresses };
  assert.match(change(replacement), /^accepted/);
  for (const repeated of [replacement, { ...replacement, addresses: {} }])
    assert.match(change(repeated), /^duplicateName: .*node-w runs at 127.0.0.1:7431 already/);
  assert.match(change(replacement, { up: ['node-a', 'node-b'] }), /^accepted/);
});
