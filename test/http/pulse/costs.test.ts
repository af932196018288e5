import assert from 'node:assert/strict';
import { it } from 'node:test';
import { viewOfGroup } from '../../../src/core/node/views.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { costOfNextFailure } from '../../../src/core/what-if/next-failure.ts';
import { presentOf } from '../../../src/core/what-if/present.ts';
import { FailureCosts } from '../../../src/http/pulse/costs.ts';
import { adoptedGroup } from '../../core/failover/redis/adopted-group.ts';
import { B1 } from '../../core/failover/redis/fake-servers.ts';

it('shares a forecast only among groups whose own would be the same', () => {
  const { tier, servers, leader } = adoptedGroup({ policy: 'cross-idc', onShortage: 'degrade' });
  tier.run(2_000);
  const loop = tier.loop(leader);
  const present = presentOf(
    loop.state(),
    loop.nodeHealth(tier.now),
    leader,
    loop.figures(tier.now).timing,
    tier.now.wallMs,
  );
  const costs = new FailureCosts();
  costs.renew(present, 0);
  const generation = costs.generation;
  const costWith = (changes: Partial<BrokerGroup>): string => {
    costs.renew(present, 0);
    const figures = loop.figures(tier.now);
    const [group] = loop.state().groups.values();
    const value = { ...(group ?? assert.fail()), ...changes };
    const asked = [
      { kind: 'group', value },
      figures.ofGroup(value),
      { state: loop.state(), figures, present },
    ] as const;
    const shared = costs.costOf(...asked);
    const cost = shared === 'later' ? shared : (shared?.cost ?? 'unknown');
    const own = costOfNextFailure(present, viewOfGroup(figures, { ...value }));
    assert.deepEqual([cost, costs.inWords(...asked)], [own?.cost ?? 'unknown', own]);
    return cost;
  };
  assert.equal(costWith({}), 'nothing');
  assert.equal(costWith({ onShortage: 'block' }), 'stop');
  assert.equal(costWith({ watchOnly: true }), 'unknown');
  const looksWell = (): boolean =>
    [...loop.state().groups.values()].every((group) => loop.figures(tier.now).looksWell(group, 2_000));
  assert.equal(looksWell(), true);
  const [calm] = loop.state().groups.values();
  assert.equal(loop.figures(tier.now).looksWell(calm ?? assert.fail(), 0), false, 'no lag is below 0 ms');
  servers.kill(B1);
  tier.run(5_000);
  assert.equal(looksWell(), false, 'the quick look of a page sees a dead slave');
  assert.equal(costWith({}), 'loss');
  assert.equal(costs.generation, generation, 'every forecast was still kept');
});
