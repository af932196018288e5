/** Horizontal positions of a group's servers. Each IDC gets an equal share of the row, and positions are stable. */
import { byName } from './groups.ts';

type Placed = { readonly id: string; readonly site: string | null };

/** `x` and `width` are shares of the line. `slot` counts from the left. */
export type Spot = { readonly x: number; readonly width: number; readonly slot: number };

export function spotsOf(servers: readonly Placed[], idcs: readonly string[]): ReadonlyMap<string, Spot> {
  const sorted = servers.toSorted((one, other) => byName(one.id, other.id));
  const parts = idcs.map((idc) => sorted.filter(({ site }) => site === idc));
  // A broker that names no known zone gets a part of its own, so that no IDC seems to have it.
  const homeless = sorted.filter(({ site }) => !idcs.includes(site ?? ''));
  if (homeless.length > 0) parts.push(homeless);
  const spots = new Map<string, Spot>();
  for (const [part, members] of parts.entries()) {
    const width = 1 / parts.length / members.length;
    for (const [at, { id }] of members.entries())
      spots.set(id, { x: part / parts.length + (at + 0.5) * width, width, slot: spots.size });
  }
  return spots;
}

/** From 1 to 4 pixels, by the logarithm of the rate. */
export const thicknessOf = (bytesPerSecond: number | null): number =>
  Math.min(Math.max(Math.log10(bytesPerSecond ?? 0) * 0.6 - 0.6, 1), 4);
