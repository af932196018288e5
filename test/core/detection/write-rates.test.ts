import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sumTraffic, WriteRates } from '../../../src/core/detection/write-rates.ts';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { addActiveGroup, fakeNode, keyOf } from '../../http/fake-node.ts';
import { adoptedGroup } from '../failover/redis/adopted-group.ts';
import { B1, M } from '../failover/redis/fake-servers.ts';

const GROUP = keyOf('orders-a');

/** A master that is probed every 100 ms from 0 on. */
function probed(untilMs: number, offsetAt: (atMs: number) => number): WriteRates {
  const rates = new WriteRates();
  for (let atMs = 0; atMs <= untilMs; atMs += 100)
    rates.note(GROUP, 'one', { offset: BigInt(offsetAt(atMs)), atMs });
  return rates;
}

describe('write rates', () => {
  it('follow a change within two seconds, and give the mean of a longer time too', () => {
    const rates = probed(600_000, (atMs) => atMs + 9 * Math.max(0, atMs - 598_000));
    assert.equal(rates.bytesPerSecond(GROUP, 600_000), 10_000);
    const ofMinute = rates.bytesPerSecond(GROUP, 600_000, 60_000) ?? 0;
    assert.ok(ofMinute > 1_150 && ofMinute <= 1_300, String(ofMinute));
  });

  it('are 0 of an idle master, and unknown of one that is new, silent or never seen', () => {
    assert.equal(probed(2_000, () => 5).bytesPerSecond(GROUP, 2_000), 0);
    assert.equal(probed(200, (atMs) => atMs).bytesPerSecond(GROUP, 200), null);
    assert.equal(probed(2_000, (atMs) => atMs).bytesPerSecond(GROUP, 5_000), null);
    assert.equal(new WriteRates().bytesPerSecond(GROUP, 0), null);
  });

  it('never compare two streams, and ignore the late word of another node', () => {
    const rates = probed(2_000, (atMs) => atMs);
    rates.note(GROUP, 'one', { offset: 1_900n, atMs: 2_010 });
    rates.note(GROUP, 'former', { offset: 7n, atMs: 1_500 });
    assert.equal(rates.bytesPerSecond(GROUP, 2_010), 1_000);
    rates.note(GROUP, 'two', { offset: 2n ** 60n, atMs: 2_100 });
    assert.equal(rates.bytesPerSecond(GROUP, 2_100), null);
    rates.note(GROUP, 'two', { offset: 2n ** 60n + 3n, atMs: 3_100 });
    assert.equal(rates.bytesPerSecond(GROUP, 3_100), 3);
  });

  it('come back after a master has cut its stream back', () => {
    const rates = probed(9_000, (atMs) => (atMs < 2_000 ? 1_000_000 : 0) + atMs);
    assert.equal(rates.bytesPerSecond(GROUP, 9_000), 1_000);
  });

  it('show no lag of a slave that was only read earlier, and never more than there is', () => {
    const rates = probed(60_000, (atMs) => atMs * 1_000);
    assert.deepEqual(rates.lagOf(GROUP, 'one', { offset: 59_950_000n, atMs: 59_950 }), { bytes: 0n, ms: 0 });
    const lag = rates.lagOf(GROUP, 'one', { offset: 40_000_000n, atMs: 60_000 });
    assert.equal(lag?.bytes, 20_000_000n);
    assert.ok(lag.ms > 10_000 && lag.ms <= 20_000, String(lag.ms));
    assert.equal(rates.lagOf(GROUP, 'other', { offset: 0n, atMs: 60_000 }), null);
  });

  it('are summed by the IDC of the master, which is unknown only where none is measured', () => {
    const node = fakeNode();
    addActiveGroup(node, 'orders-c', ['idc-a', 'idc-a', 'idc-b'], 7_301);
    const traffic = finish(sumTraffic(node.store, (group) => (group === GROUP ? 70 : null)));
    assert.deepEqual(traffic.get(siteName('idc-a')), {
      masters: 2,
      unmeasuredMasters: 1,
      bytesPerSecond: 70,
    });
    assert.deepEqual(traffic.get(siteName('idc-b')), {
      masters: 1,
      unmeasuredMasters: 1,
      bytesPerSecond: null,
    });
  });

  it('are known to a witness that reaches no server, with the lag of a slave', () => {
    const witness = nodeName('pollux-w');
    const { tier, servers } = adoptedGroup({}, 1, (all) => {
      for (const server of [M, B1]) all.of(server).unreachableFrom.add(witness);
    });
    servers.of(B1).lags = true;
    for (let tenth = 0; tenth < 30; tenth += 1) {
      servers.write(100n);
      tier.run(100);
    }
    const figures = tier.loop(witness).figures(tier.now);
    const [group] = tier.loop(witness).state().groups.values();
    assert.ok(group !== undefined);
    const rate = figures.bytesPerSecond(group.key) ?? 0;
    assert.ok(rate > 850 && rate < 1_150, String(rate));
    const lag = figures.ofGroup(group).find(({ health }) => health.id === B1)?.lag;
    assert.ok(
      lag != null && lag.bytes > 1_500n && lag.ms > 1_000 && lag.ms <= 3_000,
      `${lag?.bytes} ${lag?.ms}`,
    );
  });
});
