/** Resolves a service for one caller. */
import { type Lane, laneOf, type ServiceClass } from '../primitives/applications.ts';
import { siteName } from '../primitives/identifiers.ts';
import type { Service } from '../state/applications/service.ts';
import type { MetadataState } from '../state/state.ts';

type Caller = { readonly serviceClass: ServiceClass | null; readonly idc: string | null };

/**
 * An unknown caller counts as not core. A service with only one lane, which class S1 does not allow, gives that to all.
 * The caller's own IDC comes first, and one that is being evacuated last.
 */
export function addressesFor(
  { idcStates }: MetadataState,
  lanes: NonNullable<Service['lanes']>,
  { serviceClass, idc }: Caller,
) {
  const listed = (lane: Lane) =>
    Object.entries(lanes[lane] ?? {}).flatMap(([site, addresses]) =>
      addresses.map((address) => ({ address, idc: site })),
    );
  const own = serviceClass === null ? 'standalone' : laneOf(serviceClass);
  const lane = listed(own).length > 0 ? own : own === 'stable' ? 'standalone' : 'stable';
  const distanceOf = (site: string): number => (idcStates.has(siteName(site)) ? 2 : site === idc ? 0 : 1);
  const addresses = listed(lane).sort(
    (one, other) =>
      distanceOf(one.idc) - distanceOf(other.idc) ||
      Number(one.idc > other.idc) - Number(one.idc < other.idc),
  );
  return { lane, addresses } as const;
}
