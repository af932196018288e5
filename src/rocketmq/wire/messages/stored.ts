/** Decodes messages in the form in which a broker stores them, and answers requests for them. */

export type StoredMessage = {
  readonly topic: string;
  readonly queue: number;
  readonly queueOffset: number;
  readonly commitLogOffset: number;
  readonly flag: number;
  readonly sysFlag: number;
  readonly bornWallMs: number;
  readonly bornHost: string;
  readonly bornPort: number;
  readonly storedWallMs: number;
  /** `host:port` of the broker that was the master. */
  readonly storeAddress: string;
  readonly reconsumeTimes: number;
  /** Compressed if `sysFlag` says so. */
  readonly body: Buffer;
  readonly properties: ReadonlyMap<string, string>;
};

export const SYS_FLAGS = {
  compressed: 0x1,
  bornHostV6: 0x10,
  storeHostV6: 0x20,
  compressionType: 0x700,
} as const;

/** With this magic code, the topic's length has two bytes instead of one. */
const LONG_TOPIC_MAGIC = -626_843_477;

const hostText = (ip: Buffer): string =>
  ip.length === 4 ? ip.join('.') : ip.toString('hex').replace(/.{4}(?=.)/g, '$&:');

/** Throws RangeError for a message that is cut short. */
function decodeOne(stored: Buffer): StoredMessage {
  let at = 0;
  const bytes = (length: number): Buffer => {
    at += length;
    if (at > stored.length) throw new RangeError('the message is cut short');
    return stored.subarray(at - length, at);
  };
  const int = (): number => bytes(4).readInt32BE();
  const long = (): number => Number(bytes(8).readBigInt64BE());
  const sized = (lengthBytes: number): Buffer => bytes(bytes(lengthBytes).readUIntBE(0, lengthBytes));
  const [, magic, , queue, flag] = [int(), int(), int(), int(), int()];
  const queueOffset = long();
  const commitLogOffset = long();
  const sysFlag = int();
  const host = (v6Flag: number): string => hostText(bytes(sysFlag & v6Flag ? 16 : 4));
  const bornWallMs = long();
  const bornHost = host(SYS_FLAGS.bornHostV6);
  const bornPort = int();
  const storedWallMs = long();
  const storeHost = host(SYS_FLAGS.storeHostV6);
  const storePort = int();
  const [reconsumeTimes, , body] = [int(), long(), sized(4)];
  const topic = sized(magic === LONG_TOPIC_MAGIC ? 2 : 1).toString();
  const pairs = sized(2)
    .toString()
    .split('\u0002')
    .filter(Boolean)
    .map((pair) => pair.split('\u0001'));
  return {
    topic,
    queue,
    queueOffset,
    commitLogOffset,
    flag,
    sysFlag,
    bornWallMs,
    bornHost,
    bornPort,
    storedWallMs,
    reconsumeTimes,
    body,
    storeAddress: `${storeHost}:${storePort}`,
    properties: new Map(pairs.map(([name = '', value = '']) => [name, value])),
  };
}

/** Returns the messages up to the first that is cut short. Each begins with its size. */
export function decodeStored(body: Buffer): StoredMessage[] {
  const messages: StoredMessage[] = [];
  try {
    for (let at = 0; at < body.length; ) {
      const size = body.readUInt32BE(at);
      messages.push(decodeOne(body.subarray(at, at + size)));
      at += size;
    }
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  return messages;
}

/** Null unless the text has the form of an offset id: an IP address, a port and an offset, in hexadecimal. */
export function decodeOffsetId(text: string): Pick<StoredMessage, 'storeAddress' | 'commitLogOffset'> | null {
  const [, ip, port = '', offset = ''] =
    /^([\dA-F]{8}|[\dA-F]{32})0000([\dA-F]{4})([\dA-F]{16})$/i.exec(text) ?? [];
  if (ip === undefined) return null;
  return {
    storeAddress: `${hostText(Buffer.from(ip, 'hex'))}:${Number.parseInt(port, 16)}`,
    commitLogOffset: Number.parseInt(offset, 16),
  };
}

export const encodeProperties = (properties: Iterable<readonly [string, string]>): string =>
  [...properties].map(([name, value]) => `${name}\u0001${value}\u0002`).join('');
