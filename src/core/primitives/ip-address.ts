/** Parses IP addresses and CIDR ranges. */
import { accepted, type Result, refused } from './refusal.ts';

export type IpAddress = { readonly family: 4 | 6; readonly bits: bigint };

export const ADDRESS_BITS: Readonly<Record<IpAddress['family'], number>> = { 4: 32, 6: 128 };

/** Leading 96 bits of an IPv4-mapped IPv6 address. */
const MAPPED_PREFIX = 0xffffn;
const MAPPED_PREFIX_BITS = 96;

/** Longest text of an address without its zone: eight groups, the last two in dotted form. */
const LONGEST_ADDRESS_TEXT = 45;

/**
 * An IPv4 or IPv6 address as a number; null when the text is no address. IPv4-mapped IPv6 addresses become IPv4, so that one
 * table entry fits both: a dual-stack socket reports an IPv4 client as `::ffff:10.1.2.3`. A zone (`fe80::1%eth0`) is ignored,
 * because ranges do not name interfaces.
 */
export function parseIpAddress(text: string): IpAddress | null {
  const [address = ''] = text.split('%', 1);
  if (address.length > LONGEST_ADDRESS_TEXT) return null;
  if (!address.includes(':')) {
    const bits = parseIpv4(address);
    return bits === null ? null : { family: 4, bits };
  }
  const bits = parseIpv6(address);
  if (bits === null) return null;
  return bits >> 32n === MAPPED_PREFIX ? { family: 4, bits: bits & 0xffff_ffffn } : { family: 6, bits };
}

function parseIpv4(text: string): bigint | null {
  const parts = text.split('.');
  if (parts.length !== 4) return null;
  let bits = 0n;
  for (const part of parts) {
    // A leading zero is octal to some programs and decimal to others: refused, not guessed.
    if (!/^(?:0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return null;
    bits = (bits << 8n) | BigInt(part);
  }
  return bits;
}

function parseIpv6(text: string): bigint | null {
  const halves = text.split('::');
  if (halves.length > 2) return null;
  const head = groupsOf(halves[0] ?? '', halves.length === 1);
  const tail = halves.length === 2 ? groupsOf(halves[1] ?? '', true) : [];
  if (head === null || tail === null) return null;
  const missing = 8 - head.length - tail.length;
  if (halves.length === 2 ? missing < 1 : missing !== 0) return null;
  return [...head, ...Array.from({ length: missing }, () => 0n), ...tail].reduce(
    (bits, group) => (bits << 16n) | group,
    0n,
  );
}

/**
 * Parses colon-separated groups of 16 bits; null if malformed. With `dottedAllowed`, the last one may be a dotted IPv4
 * address.
 */
function groupsOf(text: string, dottedAllowed: boolean): readonly bigint[] | null {
  if (text === '') return [];
  const groups: bigint[] = [];
  const parts = text.split(':');
  for (const [position, part] of parts.entries()) {
    if (part.includes('.')) {
      const bits = dottedAllowed && position === parts.length - 1 ? parseIpv4(part) : null;
      if (bits === null) return null;
      groups.push(bits >> 16n, bits & 0xffffn);
    } else {
      if (!/^[0-9a-fA-F]{1,4}$/.test(part)) return null;
      groups.push(BigInt(`0x${part}`));
    }
  }
  return groups;
}

type ParsedRange = {
  readonly family: IpAddress['family'];
  readonly prefixBits: number;
  readonly prefix: bigint;
};

export function parseRange(range: string, field: string): Result<ParsedRange> {
  const expected = 'a CIDR range such as 10.1.0.0/16 or 2001:db8::/32';
  const [addressText = '', lengthText, ...rest] = range.split('/');
  const address = addressText.includes('%') ? null : parseIpAddress(addressText);
  if (address === null || rest.length > 0) {
    return refused('invalidRequest', `${range} is not an address range.`, { field, expected });
  }
  const prefixBits = prefixBitsOf(address, addressText.includes(':'), lengthText);
  if (prefixBits === null) {
    return refused('invalidRequest', `${range} has no valid length of prefix.`, { field, expected });
  }
  const hostBits = BigInt(ADDRESS_BITS[address.family] - prefixBits);
  const prefix = address.bits >> hostBits;
  if (prefix << hostBits !== address.bits) {
    return refused('invalidRequest', `${range} has address bits set beyond its prefix.`, { field, expected });
  }
  return accepted({ family: address.family, prefixBits, prefix });
}

/**
 * The prefix length of a range, in bits of the address's own family; null if it is invalid. An IPv4-mapped range is
 * written with an IPv6 length.
 */
function prefixBitsOf(
  address: IpAddress,
  writtenAsIpv6: boolean,
  lengthText: string | undefined,
): number | null {
  const written = writtenAsIpv6 ? ADDRESS_BITS[6] : ADDRESS_BITS[4];
  if (lengthText !== undefined && !/^(?:0|[1-9]\d{0,2})$/.test(lengthText)) return null;
  const length = lengthText === undefined ? written : Number(lengthText);
  const prefixBits = writtenAsIpv6 && address.family === 4 ? length - MAPPED_PREFIX_BITS : length;
  return length <= written && prefixBits >= 0 ? prefixBits : null;
}
