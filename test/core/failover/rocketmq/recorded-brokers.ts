/** A simulated broker set whose brokers' settings the tier has recorded, as its worker and its listener would. */

import { registration } from '../../state/broker-set-fixture.ts';
import { CLUSTER, NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';

export const DEFAULT_SETTINGS = { fixedCopies: null, channelExpiredMs: 120_000 };

/** Brokers 1 and 2 are in idc-a, and broker 3 is in idc-b. `minimums` has the `minInSyncReplicas` of each. */
export function recordedWorld(minimums: readonly number[]): BrokerTier {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  for (const [at, minInSyncReplicas] of minimums.entries()) {
    const brokerId = at + 1;
    world.broker(brokerId).minInSyncReplicas = minInSyncReplicas;
    world.commit({
      type: 'brokerSet.noteBroker',
      name: NAME,
      brokerId,
      minInSyncReplicas,
      settings: DEFAULT_SETTINGS,
    });
  }
  world.run(3_000);
  return world;
}

export function setOnShortage(world: BrokerTier, onShortage: 'block' | 'degrade'): void {
  const unchanged = { policy: null, detectionMs: null };
  world.commit({ type: 'brokerSet.setPolicy', name: NAME, ...unchanged, onShortage, by: 'eve', wallMs: 1 });
}

export function loseIdcA(world: BrokerTier): void {
  world.cutSite(IDC_A);
  for (const id of [1, 2]) world.broker(id).state = 'down';
}

export function notePlugIn(world: BrokerTier, brokerId: number): void {
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId, hasPlugIn: true });
}

/** Registers all brokers with the ordinal of RocketMQ 5.5.0. */
export function registerAsNewest(world: BrokerTier): void {
  for (const { id, address, site } of world.brokers) {
    const brokerId = id === world.set.master ? 0 : id;
    world.commit(registration(id, { cluster: CLUSTER, name: NAME, address, site, brokerId, version: 513 }));
  }
}
