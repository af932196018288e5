/**
 * The body of a registration (103): all topics of a broker and their data version. It is plain JSON or compressed. The
 * first byte decides which, because RocketMQ 5 compresses and sets the header's flag to false.
 */
import { constants, crc32, inflateSync } from 'node:zlib';
import { z } from 'zod';
import { damaged, type Read, read } from '../damage.ts';
import { REMOTING_LIMITS } from '../limits.ts';
import { listOf, parseBody, tableOf } from '../parse.ts';
import { type RemotingCommand, sendsWholeRegistration } from '../remoting-command.ts';
import { utf8Of } from '../utf8.ts';
import {
  type KnownPieces,
  NO_PIECES,
  type ParsedPiece,
  type Piece,
  readStockRegistration,
} from './stock-registration.ts';
import {
  NO_ATTRIBUTES,
  TOPIC_DEFAULTS,
  TOPIC_FILTER_TYPES,
  type TopicConfig,
  type TopicQueueMapping,
  topicConfigSchema,
  topicQueueMappingSchema,
} from './topics.ts';

/** The version of a broker's topic table. Two versions are equal if all three numbers are. */
type DataVersion = {
  /** The master's epoch under a controller; brokers of release 4 do not have it. */
  readonly stateVersion: number;
  readonly timestamp: number;
  readonly counter: number;
};

const NO_DATA_VERSION: DataVersion = { stateVersion: 0, timestamp: 0, counter: 0 };

const versionNumber = z
  .int('a whole number')
  .nullish()
  .transform((value) => value ?? 0);

const dataVersionSchema = z.object(
  { stateVersion: versionNumber, timestamp: versionNumber, counter: versionNumber },
  'a data version',
);

/** An empty body stands for no version at all. */
export const decodeDataVersion = (body: Buffer): Read<DataVersion> =>
  body.length === 0 ? read(NO_DATA_VERSION) : parseBody(dataVersionSchema, body);

/** Java's checksums have no sign bit. */
const WITHOUT_SIGN = 0x7fff_ffff;

export const bodyChecksum = ({ body }: Pick<RemotingCommand, 'body'>): number => crc32(body) & WITHOUT_SIGN;

export type RegisterBrokerBody = {
  readonly dataVersion: DataVersion;
  /** The settings of each topic, by topic name. */
  readonly topicConfigTable: ReadonlyMap<string, TopicConfig>;
  /** Static topics by name; mostly none. */
  readonly topicQueueMappingInfoMap: ReadonlyMap<string, TopicQueueMapping>;
  readonly filterServerList: readonly string[];
  /** Topics whose settings or mapping cannot be read. They do not invalidate the other topics. */
  readonly unreadable?: readonly string[];
};

const NOTHING_REGISTERED: RegisterBrokerBody = {
  dataVersion: NO_DATA_VERSION,
  topicConfigTable: new Map(),
  topicQueueMappingInfoMap: new Map(),
  filterServerList: [],
};

/**
 * A compressed body is one zlib stream of texts, each prefixed with its length: the data version, then each
 * topic as words with spaces between them, then the filter servers. Release 5 adds the mappings of static
 * topics. The flags and the order of a topic are not in it.
 */

/** The first byte of every zlib stream with a window of 32 KiB. No JSON begins with it. */
const ZLIB = 0x78;
const LENGTH_BYTES = 4;

const isCompressed = (body: Buffer): boolean => body[0] === ZLIB;

function inflate(body: Buffer): Read<Buffer> {
  try {
    return read(inflateSync(body, { maxOutputLength: REMOTING_LIMITS.inflatedBytes }));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return damaged(`a zlib stream of at most ${REMOTING_LIMITS.inflatedBytes} bytes`, reason);
  }
}

/** Reads length-prefixed texts in sequence. */
class Texts {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** How many texts follow. */
  count(of: string): Read<number> {
    const left = this.#bytes.length - this.#at - LENGTH_BYTES;
    const count = left < 0 ? -1 : this.#bytes.readInt32BE(this.#at);
    if (count < 0 || count * LENGTH_BYTES > left) return damaged(`a number of ${of}`, `${count}`);
    this.#at += LENGTH_BYTES;
    return read(count);
  }

  next(what: string): Read<Buffer> {
    const left = this.#bytes.length - this.#at - LENGTH_BYTES;
    const length = left < 0 ? -1 : this.#bytes.readInt32BE(this.#at);
    if (length < 0 || length > left)
      return damaged(`${what} of at most ${Math.max(left, 0)} bytes`, `${length}`);
    const from = this.#at + LENGTH_BYTES;
    this.#at = from + length;
    return read(this.#bytes.subarray(from, this.#at));
  }
}

const WORDS = /^([^ ]+) (\d{1,9}) (\d{1,9}) (\d{1,9}) (\w{1,32})(?: (.*))?$/s;
const attributesSchema = tableOf(z.string('a text'));

/** Parses a topic's attributes. Routes do not use them, so malformed ones are ignored, and the topic is accepted. */
function decodeAttributes(text: string): TopicConfig['attributes'] {
  const attributes = text === '' || text === '{}' ? null : parseBody(attributesSchema, Buffer.from(text));
  return attributes?.kind === 'read' ? attributes.value : NO_ATTRIBUTES;
}

function decodeTopic(text: string): TopicConfig | null {
  const [, topicName, readQueues, writeQueues, perm, filterType, attributes = ''] = WORDS.exec(text) ?? [];
  if (topicName === undefined) return null;
  return {
    topicName,
    readQueueNums: Number(readQueues),
    writeQueueNums: Number(writeQueues),
    perm: Number(perm),
    topicFilterType: TOPIC_FILTER_TYPES.find((type) => type === filterType) ?? 'SINGLE_TAG',
    topicSysFlag: TOPIC_DEFAULTS.topicSysFlag,
    order: false,
    attributes: decodeAttributes(attributes.trim()),
  };
}

/** Topics or mappings by topic name; null for an entry that cannot be read. */
type Entries<Entry> = ReadonlyMap<string, Entry | null>;

function decodeTopics(texts: Texts): Read<Entries<TopicConfig>> {
  const count = texts.count('topics');
  if (count.kind === 'damaged') return count;
  const topics = new Map<string, TopicConfig | null>();
  for (let at = 0; at < count.value; at += 1) {
    const bytes = texts.next('a topic');
    if (bytes.kind === 'damaged') return bytes;
    const topic = decodeTopic(utf8Of(bytes.value) ?? '');
    topics.set(topic?.topicName ?? bytes.value.toString().split(' ', 1).join(''), topic);
  }
  return read(topics);
}

const mappingNameSchema = z.object({ topic: z.string('a name') }, 'the mapping of a static topic');

/** Reads the queue mappings of static topics. RocketMQ 4 sends none. */
function decodeMappings(texts: Texts): Read<Entries<TopicQueueMapping>> {
  const mappings = new Map<string, TopicQueueMapping | null>();
  if (texts.isAtEnd) return read(mappings);
  const count = texts.count('mappings');
  if (count.kind === 'damaged') return count;
  for (let at = 0; at < count.value; at += 1) {
    const bytes = texts.next('a mapping');
    if (bytes.kind === 'damaged') return bytes;
    const named = parseBody(mappingNameSchema, bytes.value);
    if (named.kind === 'damaged') return named;
    const mapping = parseBody(topicQueueMappingSchema, bytes.value);
    mappings.set(named.value.topic, mapping.kind === 'read' ? mapping.value : null);
  }
  return read(mappings);
}

function decodeCompressed(body: Buffer): Read<RegisterBrokerBody> {
  const inflated = inflate(body);
  if (inflated.kind === 'damaged') return inflated;
  const texts = new Texts(inflated.value);
  const versionBytes = texts.next('a data version');
  const dataVersion =
    versionBytes.kind === 'damaged' ? versionBytes : parseBody(dataVersionSchema, versionBytes.value);
  if (dataVersion.kind === 'damaged') return dataVersion;
  const topics = decodeTopics(texts);
  if (topics.kind === 'damaged') return topics;
  const serverBytes = texts.next('filter servers');
  const servers =
    serverBytes.kind === 'damaged' ? serverBytes : parseBody(listOf(z.string('a text')), serverBytes.value);
  if (servers.kind === 'damaged') return servers;
  const mappings = decodeMappings(texts);
  if (mappings.kind === 'damaged') return mappings;
  return read({
    dataVersion: dataVersion.value,
    ...readableOf(topics.value, mappings.value),
    filterServerList: servers.value,
  });
}

function readableOf(topics: Entries<TopicConfig>, mappings: Entries<TopicQueueMapping>) {
  const unreadable: string[] = [];
  const readable = <Entry>(entries: Entries<Entry>): ReadonlyMap<string, Entry> => {
    const kept = new Map<string, Entry>();
    for (const [name, entry] of entries) {
      if (entry === null) unreadable.push(name);
      else kept.set(name, entry);
    }
    return kept;
  };
  const tables = { topicConfigTable: readable(topics), topicQueueMappingInfoMap: readable(mappings) };
  return { ...tables, ...(unreadable.length > 0 && { unreadable }) };
}

const settingsSchema = topicConfigSchema
  .omit({ topicName: true })
  .extend({ attributes: attributesSchema.catch(NO_ATTRIBUTES) });

/** Name servers use the table's key as the topic's name, and ignore its `topicName`. */
const topics = tableOf(settingsSchema.nullable().catch(null)).transform(
  (table): Entries<TopicConfig> =>
    new Map([...table].map(([topicName, topic]) => [topicName, topic && { ...topic, topicName }])),
);

const wrapperSchema = z
  .object(
    {
      dataVersion: dataVersionSchema.nullish().transform((version) => version ?? NO_DATA_VERSION),
      topicConfigTable: topics,
      topicQueueMappingInfoMap: tableOf(topicQueueMappingSchema.nullable().catch(null)),
    },
    'topics and their version',
  )
  .transform(({ dataVersion, topicConfigTable, topicQueueMappingInfoMap }) => ({
    dataVersion,
    ...readableOf(topicConfigTable, topicQueueMappingInfoMap),
  }));

const bodySchema = z.object(
  {
    topicConfigSerializeWrapper: wrapperSchema
      .nullish()
      .transform((wrapper) => wrapper ?? NOTHING_REGISTERED),
    filterServerList: listOf(z.string('a text')),
  },
  'the body of a registration',
);

type BodyInPieces<Known> = {
  /** The parsed body, without the topics that were skipped as already known. */
  readonly body: RegisterBrokerBody;
  readonly skipped: readonly Known[];
  readonly parsed: readonly ParsedPiece[];
};

/**
 * Parses a registration body. `known` lists runs of topics (pieces) that were seen before, and are skipped. Skipping
 * works only for a body that is written exactly as stock brokers write it.
 */
export function decodeRegisterBrokerBody<Known extends Piece>(
  { body, version }: Pick<RemotingCommand, 'body' | 'version'>,
  known: KnownPieces<Known> = NO_PIECES,
): Read<BodyInPieces<Known>> {
  const stock = sendsWholeRegistration(version) ? readStockRegistration(body, known) : null;
  const ofStock = stock === null ? null : bodyAround(stock.topics, stock.rest);
  if (stock !== null && ofStock !== null)
    return read({ body: ofStock, skipped: stock.skipped, parsed: stock.parsed });
  const whole = decodeAnyForm(body, version);
  return whole.kind === 'damaged' ? whole : read({ body: whole.value, skipped: [], parsed: [] });
}

/** A pattern for the data version as stock brokers write it. RocketMQ 4 has no `stateVersion`. */
const USUAL_VERSION = String.raw`\{"counter":(\d{1,15}),(?:"stateVersion":(\d{1,15}),)?"timestamp":(\d{1,15})\}`;
/** A pattern for a body's beginning up to the data version, from a broker without filter servers. */
const USUAL_BEGINNING = String.raw`^\{"filterServerList":\[\],"topicConfigSerializeWrapper":\{"dataVersion":${USUAL_VERSION}`;
/** A pattern for a body with its topics removed, from a broker without filter servers and static topics. */
const USUAL_REST = new RegExp(
  String.raw`${USUAL_BEGINNING},(?:"mappingDataVersion":${USUAL_VERSION},)?"topicConfigTable":\{\}` +
    String.raw`(?:,"topicQueueMappingDetailMap":\{\},"topicQueueMappingInfoMap":\{\})?\}\}$`,
);

const usualVersion = (match: RegExpExecArray): DataVersion => ({
  stateVersion: Number(match[2] ?? 0),
  timestamp: Number(match[3]),
  counter: Number(match[1]),
});

/** Combines the parsed topics with the rest of the body. Null if the whole body has to go to the JSON parser. */
function bodyAround(
  topicConfigTable: RegisterBrokerBody['topicConfigTable'],
  rest: Buffer,
): RegisterBrokerBody | null {
  const usual = USUAL_REST.exec(rest.toString('latin1'));
  if (usual !== null) {
    const { topicQueueMappingInfoMap, filterServerList } = NOTHING_REGISTERED;
    return { dataVersion: usualVersion(usual), topicConfigTable, topicQueueMappingInfoMap, filterServerList };
  }
  const parsed = parseBody(bodySchema, rest);
  return parsed.kind === 'damaged' ? null : { ...bodyOf(parsed.value), topicConfigTable };
}

function decodeAnyForm(body: Buffer, version: number): Read<RegisterBrokerBody> {
  if (body.length === 0) return read(NOTHING_REGISTERED);
  if (isCompressed(body)) return decodeCompressed(body);
  if (!sendsWholeRegistration(version)) {
    const wrapper = parseBody(wrapperSchema, body);
    return wrapper.kind === 'damaged' ? wrapper : read({ ...NOTHING_REGISTERED, ...wrapper.value });
  }
  const parsed = parseBody(bodySchema, body);
  return parsed.kind === 'damaged' ? parsed : read(bodyOf(parsed.value));
}

const bodyOf = ({
  topicConfigSerializeWrapper,
  filterServerList,
}: z.infer<typeof bodySchema>): RegisterBrokerBody => ({ ...topicConfigSerializeWrapper, filterServerList });

/**
 * Finds the data version without parsing the rest. Where the version is not written as brokers write it, the result is null
 * and the whole body has to be parsed.
 */

/**
 * The JSON key of the data version. A topic with this name fails the test of `NUMBERS`, and quotes within a string are
 * escaped, so nothing else is mistaken for it.
 */
const KEY = '"dataVersion":';
const NUMBERS = /^\{(?:"(?:counter|stateVersion|timestamp)":\d{1,16}[,}]){2,3}$/;
/** An upper bound on the length of a data version in JSON. */
const MOST_BYTES = 128;
const CLOSE = 0x7d;
const BEGINS_AS_USUAL = new RegExp(USUAL_BEGINNING);

/** This many bytes of a zlib stream are enough for its first Huffman table and the data version. */
const HEAD_BYTES = 512;
const MOST_INFLATED_BYTES = 1024 * 1024;

/** Finds the data version in a body, or in the beginning of a long one. Null if that needs a full parse. */
export function findVersion(body: Buffer): DataVersion | null {
  const usual = BEGINS_AS_USUAL.exec(body.toString('latin1', 0, 2 * MOST_BYTES));
  if (usual !== null) return usualVersion(usual);
  return isCompressed(body) ? compressedVersion(body) : versionBehindKey(body);
}

function versionBehindKey(body: Buffer): DataVersion | null {
  const keyAt = body.indexOf(KEY);
  return keyAt < 0 ? null : versionAt(body.subarray(keyAt + KEY.length));
}

function versionAt(bytes: Buffer): DataVersion | null {
  const object = bytes.subarray(0, bytes.subarray(0, MOST_BYTES).indexOf(CLOSE) + 1);
  if (!NUMBERS.test(object.toString('latin1'))) return null;
  const version = parseBody(dataVersionSchema, object);
  return version.kind === 'read' ? version.value : null;
}

/** A compressed body begins with the length of the version, then the version. */
function compressedVersion(body: Buffer): DataVersion | null {
  const inflated = inflatedHead(body);
  if (inflated === null || inflated.length < LENGTH_BYTES) return null;
  const bytes = inflated.readInt32BE(0);
  if (bytes < 0 || bytes > MOST_BYTES || inflated.length < LENGTH_BYTES + bytes) return null;
  return versionAt(inflated.subarray(LENGTH_BYTES, LENGTH_BYTES + bytes));
}

function inflatedHead(body: Buffer): Buffer | null {
  try {
    return inflateSync(body.subarray(0, HEAD_BYTES), {
      finishFlush: constants.Z_SYNC_FLUSH,
      maxOutputLength: MOST_INFLATED_BYTES,
    });
  } catch {
    return null;
  }
}
