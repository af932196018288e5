/**
 * Lists of allowed addresses. Ranges have the same syntax and validation as those that place clients in IDCs.
 */
import { siteName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { buildAddressTable, idcOfAddress } from '../../core/routing/idc-of-address.ts';

/** True if the IP address is in an allowed range. Always false for a host name. */
export type AddressFilter = (address: string) => boolean;

const LISTED = siteName('this setting');

/** Builds a filter from address ranges. It refuses the same invalid ranges as `buildAddressTable`. */
export function addressFilterOf(ranges: readonly string[]): Result<AddressFilter> {
  const table = buildAddressTable([...new Set(ranges)].map((range) => ({ range, site: LISTED })));
  return table.ok ? accepted((address) => idcOfAddress(table.value, address) !== null) : table;
}
