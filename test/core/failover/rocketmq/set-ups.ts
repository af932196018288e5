/** The ways to run a broker set that the manual describes, as simulated tiers. */

import type { SiteName } from '../../../../src/core/primitives/identifiers.ts';
import { NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import type { FakeBroker } from './fake-brokers.ts';

export const THREE = [IDC_A, IDC_A, IDC_B] as const;
export const FOUR = [IDC_A, IDC_A, IDC_B, IDC_B] as const;

export const BEFORE_5_4 = { registers: true, release: '5.3.3', minInSyncReplicas: 1 } as const;
export const STOCK = {
  registers: true,
  release: '5.5.0',
  minInSyncReplicas: 2,
  noticesSilence: false,
} as const;
export const PLUG_IN = { registers: true, release: '5.5.0', minInSyncReplicas: 1, hasPlugIn: true } as const;
export const HANDS_OVER = { ...PLUG_IN, handsOver: true } as const;

/** Ticks of this length keep a seed cheap. They are still well below every timeout of the nodes. */
export const COARSE_TICK_MS = 50;

/** A whole set under a tier that has read the brokers' settings. */
export function runningSet(
  traits: Partial<FakeBroker>,
  sites: readonly SiteName[] = THREE,
  seed = 1,
): BrokerTier {
  const world = new BrokerTier(sites, seed, COARSE_TICK_MS).with(traits).begin();
  const { minInSyncReplicas, countedCopies: fixedCopies } = world.broker(1);
  world.commit({ type: 'brokerSet.noteWrites', name: NAME, minInSyncReplicas, fixedCopies });
  for (const { id: brokerId } of world.brokers)
    world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId, minInSyncReplicas });
  return world;
}

export function blockOnShortage(world: BrokerTier): void {
  const settings = { policy: null, onShortage: 'block', detectionMs: null } as const;
  world.commit({ type: 'brokerSet.setPolicy', name: NAME, ...settings, by: 'eve', wallMs: 1 });
}
