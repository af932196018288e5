/**
 * One message of RocketMQ's protocol: a request, a one-way or a response. It does not depend on the form of its
 * header. All fields of a header are strings.
 */
import type { AdminRequestCode, RequestCode, ResponseCode } from './codes.ts';

/** Programming languages of peers. A JSON header has the name, a binary one the position in this list. */
export const LANGUAGES = [
  'JAVA',
  'CPP',
  'DOTNET',
  'PYTHON',
  'DELPHI',
  'ERLANG',
  'RUBY',
  'OTHER',
  'HTTP',
  'GO',
  'PHP',
  'OMS',
  'RUST',
  'NODE_JS',
] as const;

export type Language = (typeof LANGUAGES)[number];

/** This node's frames claim to be Java, as those of stock servers do. */
const OUR_LANGUAGE: Language = 'JAVA';

const NAMES: ReadonlySet<string> = new Set(LANGUAGES);

const isLanguage = (name: string): name is Language => NAMES.has(name);

/** The language of this name. Null for an unknown name, which is no error, as in Java. */
export const languageByName = (name: string): Language | null => (isLanguage(name) ? name : null);

export const languageByCode = (code: number): Language | null => LANGUAGES[code] ?? null;

export const codeOfLanguage = (language: Language): number => LANGUAGES.indexOf(language);

/**
 * RocketMQ's releases, as headers number them: by position in the list of all releases and snapshots. A newer peer
 * counts as the last entry of the list, so compare versions with `>=` only.
 */
export const VERSION = {
  v3_0_11: 37,
  v4_9_0: 393,
  v4_9_3: 399,
  v4_9_4: 401,
  v4_9_8: 409,
  v5_0_0: 413,
  v5_1_0: 433,
  v5_1_1: 435,
  v5_1_4: 441,
  v5_2_0: 453,
  v5_3_0: 473,
  v5_3_1: 475,
  v5_3_2: 477,
  v5_3_3: 479,
  v5_4_0: 493,
  v5_5_0: 513,
} as const;

/** The RocketMQ version that this node states in its frames. Clients remember only brokers' versions, not this one. */
export const OUR_VERSION: number = VERSION.v5_3_3;

/** Whether a broker of this version sends a whole RegisterBrokerBody. Older ones send only their topics. */
export const sendsWholeRegistration = (version: number): boolean => version >= VERSION.v3_0_11;

/** Whether stock name servers write routes as standard JSON for a client of this version. */
export const readsStandardJson = (version: number): boolean => version >= VERSION.v4_9_4;

/** The form of a header: JSON, or RocketMQ's binary form. */
export type SerializeType = 'json' | 'rocketmq';

/** The fields of a header. A field that is null in Java is absent. */
export type Fields = ReadonlyMap<string, string>;

export type RemotingCommand = {
  /** A request code, or in a response a response code. Any number may arrive. */
  readonly code: number;
  /** Null for an unknown language. */
  readonly language: Language | null;
  readonly version: number;
  /** The sender's number of a request, which its response repeats. 32 bits with a sign. */
  readonly opaque: number;
  readonly isResponse: boolean;
  /** Whether this is a one-way request, which must not be answered. */
  readonly isOneWay: boolean;
  /** Text for people; in failures the reason. */
  readonly remark: string | null;
  readonly fields: Fields;
  /** Empty if there is none, because the wire does not tell the two apart. */
  readonly body: Buffer;
  readonly serializeType: SerializeType;
  /** `body` is only the beginning: the rest was dropped as it arrived. */
  readonly isPassedOver?: true;
};

export type FieldValue = string | number | bigint | boolean | null | undefined;

const EMPTY_BODY = Buffer.alloc(0);
const NO_FIELDS: Fields = new Map();

/** Writes typed values as Java does. Null and undefined are left out. */
export function fieldsOf(values: Readonly<Record<string, FieldValue>>): Fields {
  const fields = new Map<string, string>();
  for (const [name, value] of Object.entries(values)) {
    if (value !== null && value !== undefined) fields.set(name, String(value));
  }
  return fields;
}

export type RemotingRequestParts = {
  readonly code: RequestCode | AdminRequestCode;
  readonly opaque: number;
  readonly isOneWay?: boolean;
  readonly fields?: Fields;
  readonly body?: Buffer;
  readonly serializeType?: SerializeType;
};

export const createRequest = (parts: RemotingRequestParts): RemotingCommand => ({
  code: parts.code,
  language: OUR_LANGUAGE,
  version: OUR_VERSION,
  opaque: parts.opaque,
  isResponse: false,
  isOneWay: parts.isOneWay ?? false,
  remark: null,
  fields: parts.fields ?? NO_FIELDS,
  body: parts.body ?? EMPTY_BODY,
  serializeType: parts.serializeType ?? 'json',
});

export type ResponseParts = {
  readonly code: ResponseCode;
  readonly remark?: string | null;
  readonly fields?: Fields;
  readonly body?: Buffer;
};

/**
 * The answer to a request, with its opaque and its form of header: some clients know only one form. A one-way must
 * not be answered.
 */
export const createResponse = (request: RemotingCommand, parts: ResponseParts): RemotingCommand => ({
  code: parts.code,
  language: OUR_LANGUAGE,
  version: OUR_VERSION,
  opaque: request.opaque,
  isResponse: true,
  isOneWay: false,
  remark: parts.remark ?? null,
  fields: parts.fields ?? NO_FIELDS,
  body: parts.body ?? EMPTY_BODY,
  serializeType: request.serializeType,
});
