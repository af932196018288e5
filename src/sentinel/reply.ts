/**
 * Replies and messages before they are encoded. A text is a string of bytes, one character a byte as in latin1. So a
 * client's own bytes come back unchanged, and lengths are right.
 */
export type SentinelReply =
  /** `+OK` */
  | { readonly kind: 'simple'; readonly text: string }
  /** `-CODE text`; clients match the first word. */
  | { readonly kind: 'error'; readonly text: string }
  | { readonly kind: 'integer'; readonly value: number }
  | { readonly kind: 'bulk'; readonly text: string }
  /** Text for people; a bulk in RESP2. */
  | { readonly kind: 'verbatim'; readonly text: string }
  /** RESP2 has two nulls, and `array` is the one for arrays. RESP3 has one. */
  | { readonly kind: 'null'; readonly of: 'bulk' | 'array' }
  | { readonly kind: 'array'; readonly items: readonly SentinelReply[] }
  /** A RESP3 map; in RESP2 an array of keys and values. */
  | { readonly kind: 'map'; readonly pairs: readonly (readonly [SentinelReply, SentinelReply])[] }
  /** A pub/sub message: an array in RESP2, and an out-of-band push in RESP3. */
  | { readonly kind: 'push'; readonly items: readonly SentinelReply[] }
  /** A large reply that is already encoded in the client's protocol. */
  | { readonly kind: 'encoded'; readonly bytes: Buffer }
  /** Several replies to one command: SUBSCRIBE answers once for each channel. */
  | { readonly kind: 'sequence'; readonly items: readonly SentinelReply[] };

export type Protocol = 2 | 3;

export const simple = (text: string): SentinelReply => ({ kind: 'simple', text });
export const error = (text: string): SentinelReply => ({ kind: 'error', text });
export const integer = (value: number): SentinelReply => ({ kind: 'integer', value });
export const bulk = (text: string): SentinelReply => ({ kind: 'bulk', text });
export const verbatim = (text: string): SentinelReply => ({ kind: 'verbatim', text });
export const array = (items: readonly SentinelReply[]): SentinelReply => ({ kind: 'array', items });
export const bulks = (texts: readonly string[]): SentinelReply => array(texts.map(bulk));
export const NULL_BULK: SentinelReply = { kind: 'null', of: 'bulk' };
export const NULL_ARRAY: SentinelReply = { kind: 'null', of: 'array' };
export const OK: SentinelReply = simple('OK');

/** A record: names and values as text, in the order in which they are sent. */
export const record = (fields: readonly (readonly [string, string])[]): SentinelReply => ({
  kind: 'map',
  pairs: fields.map(([name, value]) => [bulk(name), bulk(value)]),
});

/**
 * For text that redis-cli prints unquoted: all but visible ASCII is escaped. Replies are written as latin1, where U+010A would
 * become a line feed.
 */
export const printable = (text: string): string =>
  text.replace(/[^ -~]/g, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length <= 2 ? `\\x${code.padStart(2, '0')}` : `\\u${code.padStart(4, '0')}`;
  });
