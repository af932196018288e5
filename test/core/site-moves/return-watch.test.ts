import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { BrokerSets } from '../../../src/core/failover/rocketmq/broker-sets.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { ProbedGaps } from '../../../src/core/site-moves/probed-gaps.ts';
import { type HomeView, ReturnWatch, whyNotWell } from '../../../src/core/site-moves/return-watch.ts';
import { DrillDriver } from '../../../src/core/site-moves/site-moves.ts';
import { adoptedGroup, KEY } from '../failover/redis/adopted-group.ts';
import { addressOf } from '../failover/redis/fake-servers.ts';
import { leadingContext } from '../failover/redis/leading-context.ts';
import { A2, B1, B2, fencing, group, M, memberOf, SITE_A, syncSet } from '../promotion/group-fixture.ts';

describe('return watch', () => {
  test('a group that is declared under the name of a removed one is well since its own time only', () => {
    const { group, servers, state, leader } = adoptedGroup();
    const context = leadingContext(() => state);
    const watch = new ReturnWatch(context);
    const driver = new DrillDriver(
      context,
      watch,
      new BrokerSets(context).plannedElections,
      new ProbedGaps(context),
    );
    const whyNotAt = (monotonicMs: number): string | null => {
      const now = { monotonicMs, wallMs: 0 };
      for (const { id } of group.replicas) {
        const outcome = servers.probe(addressOf(id), leader);
        context.evidenceStore.record({ ref: { group: KEY, replica: id }, fresh: false, outcome }, now);
      }
      return watch.whyNotYet(must(state.groups.get(KEY), 'declared'), siteName('idc-b'), 1_500, now);
    };
    assert.equal(whyNotAt(10_000), 'well for 0 of 1500 ms');
    assert.equal(whyNotAt(11_000), 'well for 1000 of 1500 ms');
    driver.applied({ type: 'group.remove', key: KEY }, { monotonicMs: 11_500, wallMs: 0 });
    assert.equal(whyNotAt(12_000), 'well for 0 of 1500 ms');
    assert.equal(whyNotAt(13_000), 'well for 1000 of 1500 ms');
  });
});

describe('home health', () => {
  /** b1 reigns; m and a2 are at home. */
  const currentMaster = {
    master: B1,
    syncSets: [syncSet([M, A2, B2], 2)],
  } as const;

  const why = (change: Partial<HomeView> = {}): string | null =>
    whyNotWell({
      group: group(currentMaster),
      idc: SITE_A,
      isLinked: () => true,
      observerReports: () => 2,
      voters: 3,
      ...change,
    });

  test('all at home are members that follow and are reached by a majority', () => {
    assert.equal(why(), null);
  });

  test('each thing that is not well is named', () => {
    assert.equal(why({ group: group({ ...currentMaster, phase: fencing() }) }), 'main/orders is fencing');
    const degraded = group({ ...currentMaster, syncSets: [syncSet([M, A2, B2], 2, { degraded: true })] });
    assert.match(why({ group: degraded }) ?? '', /degraded/);
    const lagging = syncSet([], 2, { members: [memberOf(M), memberOf(A2), memberOf(B2, false)] });
    assert.equal(why({ group: group({ ...currentMaster, syncSets: [lagging] }) }), 'b2 has not caught up');
    assert.equal(
      why({ group: group({ ...currentMaster, syncSets: [syncSet([M, B2], 2)] }) }),
      'a2 is not in the sync set',
    );
    assert.equal(why({ isLinked: (id) => id !== A2 }), 'a2 does not follow the master');
    assert.equal(why({ observerReports: (id) => (id === M ? 1 : 3) }), 'm is reached by 1 of 3 nodes');
  });

  test('servers of other IDCs need not be reached', () => {
    assert.equal(why({ observerReports: (id) => (id === B2 ? 0 : 2), isLinked: (id) => id !== B2 }), null);
  });
});
