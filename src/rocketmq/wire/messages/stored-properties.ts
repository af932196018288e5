/** Reads the properties of a message in the form in which a broker stores it. */

/** Where the system flags are, and where the body's length is if both hosts have IPv4 addresses. */
const [FLAGS_AT, BODY_LENGTH_AT] = [36, 84];
/** Each of these flags says that one of the two hosts has an IPv6 address, which is 12 bytes longer. */
const IPV6_FLAGS = [0x10, 0x20];
/** With this magic code, the topic's length has two bytes instead of one. */
const LONG_TOPIC_MAGIC = -626_843_477;

/** Returns no properties for a message that is cut short. */
export function propertiesOf(stored: Buffer): ReadonlyMap<string, string> {
  try {
    const flags = stored.readInt32BE(FLAGS_AT);
    const bodyAt = BODY_LENGTH_AT + 12 * IPV6_FLAGS.filter((flag) => flags & flag).length;
    const topicAt = bodyAt + 4 + stored.readUInt32BE(bodyAt);
    const lengthBytes = stored.readInt32BE(4) === LONG_TOPIC_MAGIC ? 2 : 1;
    const at = topicAt + lengthBytes + stored.readUIntBE(topicAt, lengthBytes);
    const pairs = stored.toString('utf8', at + 2, at + 2 + stored.readUInt16BE(at)).split('\u0002');
    return new Map(pairs.map((pair) => pair.split('\u0001')).map(([name = '', value = '']) => [name, value]));
  } catch {
    return new Map();
  }
}
