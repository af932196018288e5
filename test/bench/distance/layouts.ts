/** The distances between the three sites. `bench delay-proxy` measures how closely the proxies keep to them. */
import { delaySites } from '../../support/site-delay.ts';
import type { Sites } from '../../support/sites.ts';
import type { Defer } from '../closing.ts';
import { scheduledTimeMs } from '../processes/processor-time.ts';
import { sum } from '../samples.ts';

export const LAYOUT_NAMES = ['none', 'usual', 'far'] as const;
export type LayoutName = (typeof LAYOUT_NAMES)[number];

export const LINK_NAMES = ['betweenIdcs', 'toWitness'] as const;

export const ROUND_TRIPS_MS = {
  none: { betweenIdcs: 0, toWitness: 0 },
  usual: { betweenIdcs: 2, toWitness: 20 },
  far: { betweenIdcs: 30, toWitness: 60 },
} as const satisfies Record<LayoutName, unknown>;

/** The programs that sites with distance need. */
export const DISTANCE_NEEDS = ['ip', 'nft', 'python3'] as const;

export function describeLayout(layout: LayoutName): string {
  const { betweenIdcs, toWitness } = ROUND_TRIPS_MS[layout];
  return `${layout}, with round trips of ${betweenIdcs} ms between the IDCs and ${toWitness} ms to the witness`;
}

export type Proxies = {
  /** The processor time that the proxies have used so far. */
  processorMs(): number;
};

/** Delays the packets between the hosts that exist now. A link without a round trip gets no proxy. */
export async function applyLayout(sites: Sites, layout: LayoutName, defer: Defer): Promise<Proxies> {
  const pids: number[] = [];
  for (const link of LINK_NAMES) {
    const roundTripMs = ROUND_TRIPS_MS[layout][link];
    if (roundTripMs === 0) continue;
    const proxy = await delaySites(sites, { meanMs: roundTripMs / 2, jitterMs: 0 }, link);
    defer(proxy.heal);
    pids.push(proxy.pid);
  }
  return { processorMs: () => sum(pids.map(scheduledTimeMs)) };
}
