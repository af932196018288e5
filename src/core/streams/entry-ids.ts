/** The order of entry ids. Each of their two parts has 64 bits, which a number cannot hold. */
const PART = 2n ** 64n;

export const HIGHEST_ENTRY_ID = `${PART - 1n}-${PART - 1n}`;

const rankOf = (id: string): bigint => id.split('-').reduce((rank, part) => rank * PART + BigInt(part), 0n);

export const isLater = (entryId: string, otherId: string): boolean => rankOf(entryId) > rankOf(otherId);

/** The next possible entry id. The highest id has no successor, and is returned as it is. */
export function entryIdAfter(id: string): string {
  const rank = rankOf(id) + 1n;
  return id === HIGHEST_ENTRY_ID ? id : `${rank / PART}-${rank % PART}`;
}
