/** Tests that a cut line between the IDCs pages, and that the fault of one node does not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { adoptedGroup, type GroupTier } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';
import { PLUG_IN, runningSet } from '../failover/rocketmq/set-ups.ts';

const NODE_A = nodeName('pollux-a');
const NODE_B = nodeName('pollux-b');
const WITNESS = nodeName('pollux-w');

const messageOf = ({ tier }: Pick<GroupTier, 'tier'>): string | undefined =>
  tier
    .loop(WITNESS)
    .alerts()
    .find(({ name }) => name === 'idcsPartitioned')?.message;

const CUTS = {
  'the peer ports': ({ tier }: GroupTier) => tier.cut.add(`${NODE_A}>${NODE_B}`).add(`${NODE_B}>${NODE_A}`),
  'node a from idc-b': ({ servers }: GroupTier) => servers.of(B1).unreachableFrom.add(NODE_A),
  'node b from idc-a': ({ servers }: GroupTier) =>
    [M, A2].map((id) => servers.of(id).unreachableFrom.add(NODE_B)),
  'the witness from all servers': ({ servers }: GroupTier) =>
    [M, A2, B1].map((id) => servers.of(id).unreachableFrom.add(WITNESS)),
};
const SERVERS = ['node a from idc-b', 'node b from idc-a'] as const;

for (const cuts of [
  SERVERS,
  [...SERVERS, 'the peer ports'],
  [...SERVERS, 'the peer ports', 'the witness from all servers'],
] as const)
  test(`a cut of ${cuts.join(', ')} is an alert until its repair`, () => {
    const group = adoptedGroup();
    for (const cut of cuts) CUTS[cut](group);
    group.until(() => messageOf(group) !== undefined, 'raised', 15_000);
    assert.match(messageOf(group) ?? '', /Out of reach from idc-b: main\/orders\. Repair/);
    group.tier.cut.clear();
    for (const id of [M, A2, B1]) group.servers.of(id).unreachableFrom.clear();
    group.until(() => messageOf(group) === undefined, 'cleared', 10_000);
  });

test('a group that the cut line blocks is listed beneath it, also by the next leader, until a server dies', () => {
  const group = adoptedGroup({ policy: 'cross-idc', onShortage: 'block' });
  const critical = () =>
    group.tier
      .loop(WITNESS)
      .alerts()
      .flatMap(({ name, subject, severity, causedBy }) =>
        severity === 'critical' ? `${causedBy ? '>' : ''}${subject.group ?? name}` : [],
      )
      .sort();
  for (const cut of SERVERS) CUTS[cut](group);
  group.servers.of(B1).noWayTo.add(M);
  group.tier.run(15_000);
  assert.match(
    messageOf(group) ?? '',
    /Taking no writes: main\/orders\..*group set orders --on-shortage degrade/,
  );
  assert.deepEqual(critical(), ['>main/orders', 'idcsPartitioned']);
  group.tier.input(group.leader, { kind: 'handOver' });
  group.tier.run(15_000);
  assert.deepEqual(critical(), ['>main/orders', 'idcsPartitioned']);
  group.servers.kill(A2);
  group.tier.run(5_000);
  assert.deepEqual(critical(), ['idcsPartitioned', 'main/orders']);
});

test('a cut line pages for the clients that stay in an evacuated IDC', () => {
  const group = adoptedGroup();
  const idc = siteName('idc-a');
  const terms = { groups: null, parallel: 1, resyncs: 1, healthyMs: 0, by: 'eve', wallMs: 1 };
  group.ask({
    type: 'propose',
    command: { type: 'drill.begin', drillId: 'drill-1', kind: 'evacuation', idc, ...terms },
  });
  group.until(() => group.tier.loop(WITNESS).state().idcStates.get(idc) === 'drained', 'drained', 15_000);
  for (const cut of [...SERVERS, 'the peer ports'] as const) CUTS[cut](group);
  group.until(() => messageOf(group) !== undefined, 'raised', 15_000);
  assert.match(messageOf(group) ?? '', /Out of reach from idc-a: main\/orders\. Repair/);
});

for (const cut of ['the peer ports', 'node b from idc-a'] as const)
  test(`a cut of only ${cut} is no partition`, () => {
    const group = adoptedGroup();
    CUTS[cut](group);
    group.tier.run(15_000);
    assert.doesNotMatch(group.tier.alertEvents.join(), /idcsPartitioned/);
  });

test("the heartbeats of RocketMQ's brokers show a partition too", () => {
  const world = runningSet(PLUG_IN);
  world.run(3_000);
  world.cutLink();
  world.until(() => messageOf(world) !== undefined, 'raised', 15_000);
  world.heal();
  world.until(() => messageOf(world) === undefined, 'cleared', 10_000);
});
