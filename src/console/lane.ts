/** Horizontal positions of a group's servers. Each IDC gets an equal share of the row, and positions are stable. */
import { byName } from './groups.ts';

type Placed = { readonly id: string; readonly site: string | null };

/**
 * A server's position. `x` (its centre) and `width` are fractions of the row's width; `slot` is its index in the row.
 */
export type Spot = { readonly x: number; readonly width: number; readonly slot: number };

export function spotsOf(servers: readonly Placed[], idcs: readonly string[]): ReadonlyMap<string, Spot> {
  const sorted = servers.toSorted((one, other) => byName(one.id, other.id));
  const parts = idcs.map((idc) => sorted.filter(({ site }) => site === idc));
  // Brokers without a known IDC get their own section of the row, so that they do not seem to be in an IDC.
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

/** The width of a replication link's line: 1 to 4 pixels, by the logarithm of the write rate. */
export const thicknessOf = (bytesPerSecond: number | null): number =>
  Math.min(Math.max(Math.log10(bytesPerSecond ?? 0) * 0.6 - 0.6, 1), 4);
