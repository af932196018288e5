/** RocketMQ numbers its releases. From 4.0.0 on, each digit of a version is one decimal digit of half that ordinal. */
const ORDINAL_OF_4_0_0 = 213;

/** The release that a broker or a Java client means by this ordinal, such as `5.5.0`. Null if it is older than 4.0.0, or unknown. */
export function releaseOfOrdinal(ordinal: number): string | null {
  const digits = 400 + Math.floor((ordinal - ORDINAL_OF_4_0_0) / 2);
  return digits < 400 || digits > 999 ? null : [...String(digits)].join('.');
}
