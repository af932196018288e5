/**
 * Finds the IDC of a client that does not name its own, from its IP address. The table has CIDR ranges; of those that
 * contain the address, the one with the longest prefix wins.
 */
import type { SiteName } from '../primitives/identifiers.ts';
import { ADDRESS_BITS, type IpAddress, parseIpAddress, parseRange } from '../primitives/ip-address.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';

/** An address range and its site. `range` is `10.1.0.0/16`, `2001:db8::/32`, or a single address. */
type AddressRange = { readonly range: string; readonly site: SiteName };

/** Sites by the leading bits of their ranges, one layer for each length of prefix, longest first. */
export type AddressTable = Readonly<Record<IpAddress['family'], readonly Layer[]>>;
type Layer = { readonly prefixBits: number; readonly sites: Map<bigint, SiteName> };

/**
 * Builds the lookup table. The refusals are invalidRequest (no CIDR range, or address bits beyond its prefix) and
 * duplicateName (the same range twice), both with the position of the range as `field`, and limitReached. The caller
 * must check that the sites exist.
 */
export function buildAddressTable(ranges: readonly AddressRange[]): Result<AddressTable> {
  if (ranges.length > LIMITS.addressRanges) {
    return refused(
      'limitReached',
      `${ranges.length} address ranges are given; ${LIMITS.addressRanges} are allowed.`,
    );
  }
  const layers: Record<IpAddress['family'], Map<number, Layer>> = { 4: new Map(), 6: new Map() };
  for (const [position, { range, site }] of ranges.entries()) {
    const parsed = parseRange(range, `${position}.range`);
    if (!parsed.ok) return parsed;
    const { family, prefixBits, prefix } = parsed.value;
    const layer = layers[family].get(prefixBits) ?? { prefixBits, sites: new Map<bigint, SiteName>() };
    layers[family].set(prefixBits, layer);
    const other = layer.sites.get(prefix);
    if (other !== undefined) {
      return refused('duplicateName', `Address range ${range} is listed twice, first for ${other}.`, {
        field: `${position}.range`,
        expected: 'every range once',
      });
    }
    layer.sites.set(prefix, site);
  }
  return accepted({ 4: longestFirst(layers[4]), 6: longestFirst(layers[6]) });
}

/** The IDC of an IP address; null if the text is no address, or no range contains it. */
export function idcOfAddress(table: AddressTable, address: string): SiteName | null {
  if (table[4].length + table[6].length === 0) return null;
  const parsed = parseIpAddress(address);
  if (parsed === null) return null;
  for (const { prefixBits, sites } of table[parsed.family]) {
    const site = sites.get(parsed.bits >> BigInt(ADDRESS_BITS[parsed.family] - prefixBits));
    if (site !== undefined) return site;
  }
  return null;
}

const longestFirst = (layers: ReadonlyMap<number, Layer>): readonly Layer[] =>
  [...layers.values()].sort((left, right) => right.prefixBits - left.prefixBits);
