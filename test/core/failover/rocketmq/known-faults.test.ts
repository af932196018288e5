import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isTrouble } from '../../../../src/core/alerts/board.ts';
import { registration } from '../../state/broker-set-fixture.ts';
import { CLUSTER, NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A } from './broker-tier.ts';

test('a release with a known fault is named for as long as such a broker is registered, under any leader', () => {
  const world = new BrokerTier([IDC_A]).begin();
  const { address } = world.broker(1);
  const alertAt = (version: number): string | undefined => {
    world.commit(registration(1, { cluster: CLUSTER, name: NAME, address, brokerId: 0, version }));
    world.run(1_000);
    return world.alertOf('knownFault');
  };
  assert.equal(alertAt(441), undefined);
  assert.match(alertAt(437) ?? '', /5\.1\.2 .*does not start with enableControllerMode=true/);
  assert.match(alertAt(477) ?? '', /5\.3\.2 .*topics/);
  assert.match(
    alertAt(479) ?? '',
    /^Broker set broker-a runs RocketMQ 5\.3\.3 \(10\.0\.0\.1:10911\).*Upgrade/,
  );
  const before = world.leader;
  world.tier.input(before, { kind: 'handOver' });
  world.run(3_000);
  assert.notEqual(world.leader, before);
  assert.deepEqual(world.tier.loop(world.leader).alerts().map(isTrouble), [false]);
  assert.equal(alertAt(513), undefined);
});
