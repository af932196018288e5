/**
 * JSON with bigints, behind a version byte: the format of commands in the log and of the state in a snapshot. A
 * bigint is written as `{"$bigint":"123"}`; no object of ours has a key that starts with `$` (the schemas of labels
 * see to it).
 */
import { InvariantError } from '../primitives/assert.ts';

const TAG = '$bigint';
const TAG_TEXT = `"${TAG}"`;
const encoder = new TextEncoder();
// Bytes that are not UTF-8 must not turn into some other text.
const decoder = new TextDecoder('utf-8', { fatal: true });

const tagBigint = (_key: string, value: unknown): unknown =>
  typeof value === 'bigint' ? { [TAG]: value.toString() } : value;

const hasMembers = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

/**
 * Converts tagged bigints in place after parsing. That is much faster than a reviver, which is called for
 * every value.
 */
function untagBigints(value: unknown): unknown {
  if (!hasMembers(value)) return value;
  const digits = value[TAG];
  if (typeof digits === 'string' && /^-?\d+$/.test(digits)) return BigInt(digits);
  for (const key of Object.keys(value)) if (hasMembers(value[key])) value[key] = untagBigints(value[key]);
  return value;
}

/** JSON text of the value, object keys in the order in which they were set. */
export function taggedJson(value: unknown): string {
  // Try without a replacer first, because it is slow and most values hold no bigint. `JSON.stringify` throws
  // on those that do.
  try {
    return JSON.stringify(value);
  } catch {
    return JSON.stringify(value, tagBigint);
  }
}

function inKeyOrder(value: unknown): unknown {
  if (typeof value === 'bigint') return tagBigint('', value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(inKeyOrder);
  const members = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(members.map(([key, member]) => [key, inKeyOrder(member)]));
}

/**
 * JSON text with sorted keys, so that equal values give equal text. Copying the value in key order for
 * `JSON.stringify` is faster than writing the text piece by piece.
 */
export const canonicalJson = (value: unknown): string => JSON.stringify(inKeyOrder(value));

/** Reads back what {@link taggedJson} wrote; throws SyntaxError for text that is no JSON. */
export const parseTaggedJson = (text: string): unknown =>
  // Most texts carry no bigint.
  text.includes(TAG_TEXT) ? untagBigints(JSON.parse(text)) : JSON.parse(text);

/** Like {@link parseTaggedJson}, from UTF-8 bytes. Throws TypeError for invalid UTF-8. */
export const parseTaggedBytes = (bytes: Uint8Array): unknown => parseTaggedJson(decoder.decode(bytes));

/**
 * Encodes the text behind a version byte. `version` must be below 128, so that it encodes as one byte and can be
 * prepended to the text without another copy.
 */
export const frameJson = (version: number, text: string): Uint8Array =>
  encoder.encode(String.fromCharCode(version) + text);

/** Throws InvariantError, naming `what`, unless the bytes are of exactly this version and hold JSON. */
export function unframeJson(version: number, framed: Uint8Array, what: string): unknown {
  if (framed[0] !== version) {
    throw new InvariantError(
      `${what} is of format ${framed[0] ?? 'none'}; this release reads format ${version}`,
    );
  }
  try {
    return parseTaggedBytes(framed.subarray(1));
  } catch (error) {
    throw new InvariantError(`${what} cannot be read: ${String(error)}`);
  }
}

/** Bytes of the value's JSON text in UTF-8, without making that text. */
export function jsonBytes(value: unknown): number {
  if (typeof value === 'string') return textBytes(value);
  if (typeof value === 'bigint') return jsonBytes(tagBigint('', value));
  if (!hasMembers(value)) return String(value).length;
  // The opening bracket; each member brings a comma or the closing one.
  let bytes = 1;
  if (Array.isArray(value)) for (const member of value) bytes += jsonBytes(member) + ','.length;
  else {
    for (const key in value) {
      const member = value[key];
      if (member !== undefined) bytes += textBytes(key) + jsonBytes(member) + ':,'.length;
    }
  }
  return Math.max(bytes, '[]'.length);
}

/** Anything but printable ASCII without the quote and the backslash. */
const NOT_ONE_BYTE = /[^ !#-[\]-~]/;

function textBytes(text: string): number {
  if (!NOT_ONE_BYTE.test(text)) return text.length + 2;
  let bytes = 2;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.codePointAt(at) ?? 0;
    bytes += characterBytes(code);
    if (code > 0xffff) at += 1;
  }
  return bytes;
}

function characterBytes(code: number): number {
  // \b \t \n \f \r have short names, \v has none.
  if (code < 0x20) return code >= 0x08 && code <= 0x0d && code !== 0x0b ? 2 : 6;
  if (code < 0x80) return code === 0x22 || code === 0x5c ? 2 : 1;
  if (code < 0x800) return 2;
  if (code > 0xffff) return 4;
  // Half of a pair of surrogates is no character, and is escaped.
  return code >= 0xd800 && code < 0xe000 ? 6 : 3;
}
