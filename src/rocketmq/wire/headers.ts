/** Headers of commands, in both forms that RocketMQ has: JSON and binary. */

import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { damaged, type Read, read } from './damage.ts';
import { decodeFastjson, REFERENCE } from './fastjson.ts';
import { REMOTING_LIMITS } from './limits.ts';
import {
  codeOfLanguage,
  type Fields,
  type Language,
  languageByCode,
  languageByName,
  type RemotingCommand,
} from './remoting-command.ts';
import { utf8Of } from './utf8.ts';

export type Header = Omit<RemotingCommand, 'body' | 'serializeType'>;

const RESPONSE_FLAG = 1;
const ONE_WAY_FLAG = 2;

const flagOf = (header: Pick<Header, 'isResponse' | 'isOneWay'>): number =>
  (header.isResponse ? RESPONSE_FLAG : 0) | (header.isOneWay ? ONE_WAY_FLAG : 0);

/** Decodes the response and one-way bits of a header's flag, and ignores all others. */
const flagsIn = (flag: number): Pick<Header, 'isResponse' | 'isOneWay'> => ({
  isResponse: (flag & RESPONSE_FLAG) !== 0,
  isOneWay: (flag & ONE_WAY_FLAG) !== 0,
});

/**
 * A header in RocketMQ's binary form: code int16, language int8, version int16, opaque int32, flag int32, then the
 * remark and the fields, each behind its length in bytes. Names have lengths of 16 bits, everything else of 32, all
 * of them with a sign.
 */
const FIXED_BYTES = 21;
const REMARK_LENGTH_AT = 13;
const NAME_LENGTH_BYTES = 2;
const VALUE_LENGTH_BYTES = 4;

type Piece = { readonly text: string | null; readonly end: number };

/** Reads a length-prefixed text. An empty one becomes null, as in Java. */
function takeText(bytes: Buffer, at: number, lengthBytes: 2 | 4): Read<Piece> {
  const from = at + lengthBytes;
  if (from > bytes.length) return damaged('a length inside the header', `its end at ${bytes.length}`);
  const length = lengthBytes === NAME_LENGTH_BYTES ? bytes.readInt16BE(at) : bytes.readInt32BE(at);
  if (length < 0 || length > bytes.length - from) {
    return damaged(`a text of at most the ${bytes.length - from} bytes left`, `${length} bytes`);
  }
  if (length === 0) return read({ text: null, end: from });
  const text = utf8Of(bytes.subarray(from, from + length));
  return text === null ? damaged('UTF-8', `${length} other bytes`) : read({ text, end: from + length });
}

function decodeFields(bytes: Buffer, from: number): Read<Fields> {
  const fields = new Map<string, string>();
  let at = from;
  for (let count = 0; at < bytes.length; count += 1) {
    if (count >= REMOTING_LIMITS.headerFields) {
      return damaged(`at most ${REMOTING_LIMITS.headerFields} header fields`, 'more');
    }
    const name = takeText(bytes, at, NAME_LENGTH_BYTES);
    if (name.kind === 'damaged') return name;
    const value = takeText(bytes, name.value.end, VALUE_LENGTH_BYTES);
    if (value.kind === 'damaged') return value;
    // If a name comes twice, the last value counts.
    if (name.value.text !== null && value.value.text !== null) fields.set(name.value.text, value.value.text);
    at = value.value.end;
  }
  return read(fields);
}

export function decodeBinaryHeader(bytes: Buffer): Read<Header> {
  if (bytes.length < FIXED_BYTES)
    return damaged(`at least ${FIXED_BYTES} bytes of header`, `${bytes.length}`);
  const remark = takeText(bytes, REMARK_LENGTH_AT, VALUE_LENGTH_BYTES);
  if (remark.kind === 'damaged') return remark;
  const fieldsFrom = remark.value.end + VALUE_LENGTH_BYTES;
  if (fieldsFrom > bytes.length) return damaged('the length of the fields', 'the end of the header');
  const fieldBytes = bytes.readInt32BE(remark.value.end);
  if (fieldBytes !== bytes.length - fieldsFrom) {
    return damaged(`${bytes.length - fieldsFrom} bytes of fields`, `${fieldBytes}`);
  }
  const fields = decodeFields(bytes, fieldsFrom);
  if (fields.kind === 'damaged') return fields;
  return read({
    code: bytes.readInt16BE(0),
    language: languageByCode(bytes.readInt8(2)),
    version: bytes.readInt16BE(3),
    opaque: bytes.readInt32BE(5),
    ...flagsIn(bytes.readInt32BE(9)),
    remark: remark.value.text,
    fields: fields.value,
  });
}

function encodeFields(fields: Fields): Buffer {
  const parts: Buffer[] = [];
  for (const [name, value] of fields) {
    const nameBytes = Buffer.from(name);
    const valueBytes = Buffer.from(value);
    const nameLength = Buffer.allocUnsafe(NAME_LENGTH_BYTES);
    nameLength.writeInt16BE(nameBytes.length);
    const valueLength = Buffer.allocUnsafe(VALUE_LENGTH_BYTES);
    valueLength.writeInt32BE(valueBytes.length);
    parts.push(nameLength, nameBytes, valueLength, valueBytes);
  }
  return Buffer.concat(parts);
}

export function encodeBinaryHeader(header: Header): Buffer {
  const remark = Buffer.from(header.remark ?? '');
  const fields = encodeFields(header.fields);
  const fixed = Buffer.allocUnsafe(REMARK_LENGTH_AT + VALUE_LENGTH_BYTES);
  fixed.writeInt16BE(header.code, 0);
  fixed.writeInt8(codeOfLanguage(header.language ?? 'OTHER'), 2);
  fixed.writeInt16BE(header.version, 3);
  fixed.writeInt32BE(header.opaque, 5);
  fixed.writeInt32BE(flagOf(header), 9);
  fixed.writeInt32BE(remark.length, REMARK_LENGTH_AT);
  const fieldsLength = Buffer.allocUnsafe(VALUE_LENGTH_BYTES);
  fieldsLength.writeInt32BE(fields.length);
  return Buffer.concat([fixed, remark, fieldsLength, fields]);
}

/**
 * Size of each of the cache's two generations. A header is evicted after this many others arrived without it.
 */
const HEADERS_KEPT = 4_096;
/** Longer headers are rare and are always parsed. */
const LONGEST_BYTES = 512;
const NUMBER_AFTER = '"opaque":';
/** An opaque with fewer digits than this always fits into 32 bits. */
const MANY_DIGITS = 10;
const ZERO = 0x30;
const NINE = 0x39;
const COMMA = 0x2c;
const CLOSE = 0x7d;
/** The field in which a registration names the checksum of its body. */
export const BODY_CHECKSUM = 'bodyCrc32';
const CHECKSUM_DIGITS = new RegExp(String.raw`"${BODY_CHECKSUM}":"(\d+)"`);
const ZERO_CHECKSUM = `"${BODY_CHECKSUM}":"0"`;

/**
 * Fields whose value changes with nearly every command, such as the offset in a broker's heartbeat. A header with one of
 * them would never be found again: it would only take memory, and evict the headers that do repeat.
 */
const CHANGING_FIELDS = ['maxOffset', 'invokeTime', 'offset', 'msgId'];
const isUnique = ({ fields }: Header): boolean => CHANGING_FIELDS.some((name) => fields.has(name));

/**
 * Caches parsed headers, because clients send the same header again and again with another opaque, and brokers with another
 * checksum too. Invariant: the cache is bounded in number and bytes, and a hit needs the same bytes apart from those digits.
 */
export class KnownHeaders {
  #young = new Map<string, Header>();
  #old = new Map<string, Header>();

  get count(): number {
    return this.#young.size + this.#old.size;
  }

  /** Returns the cached header for these bytes, or else decodes them with `decode`. */
  read(bytes: Buffer, decode: (bytes: Buffer) => Header | null): Header | null {
    if (bytes.length > LONGEST_BYTES) return decode(bytes);
    // One character a byte, so that no encoding loses anything.
    const text = bytes.toString('latin1');
    const begin = text.indexOf(NUMBER_AFTER) + NUMBER_AFTER.length;
    const end = endOfNumber(text, begin);
    if (end === null) return decode(bytes);
    const before = text.slice(0, begin);
    const checksum = CHECKSUM_DIGITS.exec(before);
    const key = (checksum === null ? before : withZeroChecksum(checksum)) + text.slice(end);
    const known = this.#find(key);
    if (known !== undefined) return withNumbers(known, Number(text.slice(begin, end)), checksum?.[1]);
    const header = decode(bytes);
    if (header === null || isUnique(header)) return header;
    const isChecksumPlain =
      checksum === null || (isOnce(text, BODY_CHECKSUM) && header.fields.has(BODY_CHECKSUM));
    if (isOnce(text, 'opaque') && isChecksumPlain) this.#add(key, header);
    return header;
  }

  #find(key: string): Header | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.#add(key, old);
    return old;
  }

  #add(key: string, header: Header): void {
    if (this.#young.size >= HEADERS_KEPT) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(key, header);
  }
}

/** Where the number at `begin` ends. Null unless it is written without a sign, a fraction or leading zeros. */
function endOfNumber(text: string, begin: number): number | null {
  if (begin < NUMBER_AFTER.length) return null;
  let end = begin;
  while (isDigit(text.charCodeAt(end))) end += 1;
  const digits = end - begin;
  const next = text.charCodeAt(end);
  if (digits === 0 || digits >= MANY_DIGITS || (next !== COMMA && next !== CLOSE)) return null;
  return digits > 1 && text.charCodeAt(begin) === ZERO ? null : end;
}

const isDigit = (code: number): boolean => code >= ZERO && code <= NINE;

/** True if a text search for this JSON member is safe: nothing is escaped, and the name occurs only once. */
const isOnce = (text: string, name: string): boolean =>
  !text.includes('\\') && text.indexOf(`"${name}"`) === text.lastIndexOf(`"${name}"`);

const withZeroChecksum = ({ input, index, 0: member }: RegExpExecArray): string =>
  input.slice(0, index) + ZERO_CHECKSUM + input.slice(index + member.length);

const withNumbers = (header: Header, opaque: number, checksum: string | undefined): Header => ({
  code: header.code,
  language: header.language,
  version: header.version,
  opaque,
  isResponse: header.isResponse,
  isOneWay: header.isOneWay,
  remark: header.remark,
  fields: checksum === undefined ? header.fields : new Map(header.fields).set(BODY_CHECKSUM, checksum),
});

/**
 * A JSON header is written key for key as Java writes it, and read as Java reads it: only code, opaque and flag are
 * required, and the values of fields may be numbers or booleans.
 */
const EXPECTED = 'a JSON header with code, opaque and flag';
/** How much of a damaged header a message repeats. */
const SHOWN_BYTES = 80;

const fieldValue = z.union([z.string(), z.number(), z.bigint(), z.boolean(), z.null()]);

const headerSchema = z.object({
  code: z.int32(),
  language: z.union([z.string(), z.int()]).nullish(),
  version: z.int32().default(0),
  opaque: z.int32(),
  flag: z.int32().default(0),
  remark: z.string().nullish(),
  extFields: z.record(z.string(), fieldValue).nullish(),
});

function languageOf(value: string | number | null | undefined): Language | null {
  if (value === null || value === undefined) return 'JAVA';
  return typeof value === 'string' ? languageByName(value) : languageByCode(value);
}

const isInteger = (value: unknown): value is number => typeof value === 'number' && value === (value | 0);

function parsedByEngine(bytes: Buffer): unknown {
  if (!isUtf8(bytes)) return undefined;
  try {
    return JSON.parse(bytes.toString());
  } catch {
    return undefined;
  }
}

/** The header's fields as a map. Null unless all are strings, because JSON.parse loses digits of large numbers. */
function stringFields(extFields: unknown): Map<string, string> | null {
  const fields = new Map<string, string>();
  if (extFields === undefined) return fields;
  if (typeof extFields !== 'object' || extFields === null || Array.isArray(extFields)) return null;
  const members: readonly (readonly [string, unknown])[] = Object.entries(extFields);
  if (members.length > REMOTING_LIMITS.headerFields) return null;
  for (const [name, value] of members) {
    if (typeof value !== 'string' || name === REFERENCE) return null;
    fields.set(name, value);
  }
  return fields;
}

/**
 * Fast path for the form that nearly every header has. Null for any other header, which goes through the full
 * parser.
 */
function decodeCommonHeader(bytes: Buffer): Header | null {
  const json = parsedByEngine(bytes);
  if (typeof json !== 'object' || json === null || !('code' in json) || !('opaque' in json)) return null;
  const { code, opaque } = json;
  const language = 'language' in json ? json.language : undefined;
  const version = 'version' in json ? json.version : 0;
  const flag = 'flag' in json ? json.flag : 0;
  const remark = 'remark' in json ? json.remark : null;
  const fields = stringFields('extFields' in json ? json.extFields : undefined);
  if (!isInteger(code) || !isInteger(opaque) || !isInteger(version) || !isInteger(flag)) return null;
  if (fields === null || (remark !== null && typeof remark !== 'string')) return null;
  if (language !== undefined && typeof language !== 'string') return null;
  const { isResponse, isOneWay } = flagsIn(flag);
  return { code, language: languageOf(language), version, opaque, isResponse, isOneWay, remark, fields };
}

/** The cache of parsed headers. All connections share it, because many clients send the same requests. */
const known = new KnownHeaders();

export function decodeJsonHeader(bytes: Buffer): Read<Header> {
  const header = known.read(bytes, decodeCommonHeader);
  return header === null ? decodeWithCare(bytes) : read(header);
}

function decodeWithCare(bytes: Buffer): Read<Header> {
  const json = decodeFastjson(bytes);
  const parsed = headerSchema.safeParse(json.kind === 'read' ? json.value : undefined);
  if (!parsed.success) return damaged(EXPECTED, bytes.toString('utf8', 0, SHOWN_BYTES));
  const { code, language, version, opaque, flag, remark, extFields } = parsed.data;
  const values = Object.entries(extFields ?? {});
  if (values.length > REMOTING_LIMITS.headerFields) {
    return damaged(`at most ${REMOTING_LIMITS.headerFields} header fields`, String(values.length));
  }
  const fields = new Map<string, string>();
  for (const [name, value] of values) if (value !== null) fields.set(name, String(value));
  return read({
    code,
    language: languageOf(language),
    version,
    opaque,
    ...flagsIn(flag),
    remark: remark ?? null,
    fields,
  });
}

/**
 * Builds a JSON header by concatenation, for speed: the listener writes one for each answer. Names of languages need no
 * escapes.
 */
export function encodeJsonHeader(header: Header): string {
  const { code, fields, language, opaque, remark, version } = header;
  const extFields = fields.size === 0 ? '' : `,"extFields":${JSON.stringify(Object.fromEntries(fields))}`;
  const spoken = language === null ? '' : `,"language":"${language}"`;
  const remarked = remark === null ? '' : `,"remark":${JSON.stringify(remark)}`;
  return (
    `{"code":${code}${extFields},"flag":${flagOf(header)}${spoken},"opaque":${opaque}${remarked}` +
    `,"serializeTypeCurrentRPC":"JSON","version":${version}}`
  );
}
