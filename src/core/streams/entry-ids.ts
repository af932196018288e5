/** The order of entry ids. Their two parts have 64 bits, which a number cannot hold. */
export function isLater(entryId: string, otherId: string): boolean {
  const [ms = 0n, sequence = 0n, otherMs = 0n, otherSequence = 0n] = `${entryId}-${otherId}`
    .split('-')
    .map(BigInt);
  return ms === otherMs ? sequence > otherSequence : ms > otherMs;
}
