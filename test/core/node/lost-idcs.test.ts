/** Tests that a lost IDC pages the operators only once, and that its alert hides no other failure. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { adoptedGroup, type GroupTier } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

const NODE_A = nodeName('pollux-a');
const NODE_B = nodeName('pollux-b');
const WITNESS = nodeName('pollux-w');

/** Returns the names of a node's alerts. An alert that is a consequence of the lost IDC is marked with `>`. */
const shown = ({ tier }: GroupTier, node = WITNESS): string[] =>
  tier
    .loop(node)
    .alerts()
    .map(({ name, causedBy }) => (causedBy === undefined ? name : `>${name}`))
    .sort();

const messageOf = ({ tier }: GroupTier): string =>
  tier
    .loop(WITNESS)
    .alerts()
    .find(({ name }) => name === 'idcLost')?.message ?? '';

function loseIdcA(onShortage: 'degrade' | 'block', state: 'down' | 'hung' = 'down'): GroupTier {
  const group = adoptedGroup({ policy: 'cross-idc', onShortage });
  group.tier.crash(NODE_A);
  for (const id of [M, A2]) group.servers.of(id).state = state;
  group.until(() => shown(group).includes('idcLost'), 'idcLost', 6_000);
  group.tier.run(15_000);
  return group;
}

for (const state of ['down', 'hung'] as const)
  test(`an IDC whose servers are ${state} is one alert on every node, with the others beneath it`, () => {
    const group = loseIdcA('degrade', state);
    for (const node of [NODE_B, WITNESS])
      assert.deepEqual(shown(group, node), ['>degraded', '>noAnswer', '>noAnswer', 'idcLost']);
    assert.match(
      messageOf(group),
      /^Taking writes, but acknowledging none to .* fixed count: main\/orders\. IDC idc-a is lost.* fewer copies .*: main\/orders\. .*last majority/,
    );
    assert.equal(group.tier.alertEvents.filter((event) => /pollux-w .* idcLost/.test(event)).length, 1);
  });

test('it names a group that takes no writes, whose alert stands alone once a node of the IDC is back', () => {
  const group = loseIdcA('block');
  assert.match(messageOf(group), /Taking no writes: main\/orders\./);
  assert.match(messageOf(group), /`pollux group set orders --on-shortage degrade --cluster main`/);
  assert.ok(shown(group).includes('>shortage'));
  group.tier.start(NODE_A);
  group.tier.run(4_000);
  assert.deepEqual(shown(group), ['noAnswer', 'noAnswer', 'shortage']);
});

test('a failure in the surviving IDC is no consequence', () => {
  const group = loseIdcA('degrade');
  group.servers.kill(B1);
  group.tier.run(10_000);
  assert.ok(shown(group).includes('unprovable'), shown(group).join());
});

test('an alert from long before the loss is no consequence', () => {
  const group = adoptedGroup({ policy: 'cross-idc', onShortage: 'block' });
  group.servers.kill(B1);
  group.tier.run(45_000);
  assert.deepEqual(shown(group), ['noAnswer', 'shortage']);
  group.tier.crash(NODE_B);
  group.tier.run(10_000);
  assert.deepEqual(shown(group), ['idcLost', 'noAnswer', 'shortage']);
});

test('an IDC is not lost while one of its servers answers', () => {
  const group = adoptedGroup();
  group.tier.crash(NODE_A);
  group.servers.kill(A2);
  group.tier.run(15_000);
  assert.deepEqual(shown(group), ['noAnswer']);
});

for (const afterMs of [15_000, 60_000])
  test(`an outage that begins ${afterMs} ms after the loss, when its page has left, is no consequence`, () => {
    const group = adoptedGroup({ policy: 'any-one', onShortage: 'block' });
    group.tier.crash(NODE_B);
    group.servers.kill(B1);
    group.tier.run(afterMs);
    assert.match(messageOf(group), /^Writes go on so far\./);
    group.servers.of(A2).noWayTo.add(M);
    group.until(() => shown(group).includes('shortage'), 'a shortage of its own', 15_000);
  });
