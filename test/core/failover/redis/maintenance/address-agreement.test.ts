import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addressChanges } from '../../../../../src/core/failover/redis/maintenance/address-agreement.ts';
import type { AddressReading } from '../../../../../src/core/promotion/maintenance.ts';
import { B1, group, M, processOf } from '../../../promotion/group-fixture.ts';

const MASTER_IP = '10.0.0.1';
const SLAVE_IP = '10.0.1.1';
const OTHER_IP = '172.16.0.1';
const AGREED = [
  { replica: M, resolved: { ip: MASTER_IP, incarnation: processOf(M) } },
  { replica: B1, resolved: { ip: SLAVE_IP, incarnation: processOf(B1) } },
];
const RECORDED = group({
  replicas: group().replicas.map((server) => ({
    ...server,
    resolved: AGREED.find(({ replica }) => replica === server.id)?.resolved,
  })),
});

function readings(master: Partial<AddressReading> = {}, slave: Partial<AddressReading> = {}) {
  const slaves = [{ replica: B1, ip: SLAVE_IP }];
  return new Map([
    [
      M,
      {
        incarnation: processOf(M),
        dialledIp: MASTER_IP,
        upstreamIp: null,
        followsName: false,
        slaves,
        ...master,
      },
    ],
    [
      B1,
      {
        incarnation: processOf(B1),
        dialledIp: SLAVE_IP,
        upstreamIp: MASTER_IP,
        followsName: true,
        slaves: [],
        ...slave,
      },
    ],
  ]);
}

test('addresses about which the node and the servers agree are recorded once', () => {
  assert.deepEqual(addressChanges(group(), readings()), AGREED);
  assert.deepEqual(addressChanges(RECORDED, readings()), []);
});

test('one server that sees another address keeps the whole group on names', () => {
  const withdrawn = AGREED.map(({ replica, resolved }) => ({
    replica,
    resolved: { ...resolved, incarnation: null },
  }));
  const resolvedDifferently = readings({}, { upstreamIp: OTHER_IP });
  const behindNat = readings({ slaves: [{ replica: B1, ip: OTHER_IP }] });
  for (const disagreeing of [resolvedDifferently, behindNat]) {
    assert.deepEqual(addressChanges(group(), disagreeing), []);
    assert.deepEqual(addressChanges(RECORDED, disagreeing), withdrawn);
  }
});

test('a leader that reaches a server at another address records nothing, and withdraws nothing', () => {
  for (const known of [group(), RECORDED])
    assert.deepEqual(addressChanges(known, readings({ dialledIp: OTHER_IP })), []);
});

test('a broken link or a restart during the readings decides nothing', () => {
  assert.equal(addressChanges(RECORDED, readings({ slaves: [] })), null);
  assert.equal(addressChanges(RECORDED, readings({}, { upstreamIp: null })), null);
  assert.equal(addressChanges(RECORDED, readings({}, { incarnation: processOf(B1, 2) })), null);
});
