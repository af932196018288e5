/** How the SDK stores a message on RocketMQ. */
import { isTag, tagOf } from '../../../core/primitives/tags.ts';

/** The property in which the SDK keeps a message's id and key, and the properties that RocketMQ would refuse or drop. */
export const OWN_PROPERTY = 'pollux';

/**
 * Returns the fields that the SDK has stored in its property. The result is empty for a message of another producer.
 */
export function ownFieldsOf(
  properties: Pick<ReadonlyMap<string, string>, 'get'>,
): Readonly<Record<string, string>> {
  try {
    const entries = Object.entries(JSON.parse(properties.get(OWN_PROPERTY) ?? '{}'));
    return Object.fromEntries(
      entries.filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
    );
  } catch {
    return {};
  }
}

/** Marks a copy that the tier has sent again, so that a consumer does not drop it as a repeat. */
export const RESENT_PROPERTY = 'POLLUX_RESENT';

/** RocketMQ's property with all keys of a message, separated by spaces. The SDK shows it if it says more than `key`. */
export const KEYS_PROPERTY = 'KEYS';

/** Within the SDK's own property, this prefix marks a property of the message. */
export const MORE_PREFIX = '+';
export const isPlainName = (text: string): boolean =>
  /^[a-z][\w.-]{0,63}$/.test(text) && text !== OWN_PROPERTY;
const isPlainValue = (text: string): boolean => /^[^\p{Cc}]+$/u.test(text) && text.trim() !== '';

/** A longer key stays only in the SDK's own property, because RocketMQ limits the size of all properties together. */
const KEY_CHARACTERS = 1_024;

type SdkMessage = {
  readonly id: string;
  readonly key: string | null;
  readonly body: Buffer;
  readonly properties: Readonly<Record<string, string>>;
};

/** The body, keys, tag and user properties with which RocketMQ gets a message of the SDK. */
export function rocketmqPartsOf({ id, key, body, properties }: SdkMessage) {
  const all = Object.entries(properties);
  const plain = all.filter(([name, value]) => isPlainName(name) && isPlainValue(value));
  const more = all
    .filter((entry) => !plain.includes(entry))
    .map(([name, value]) => [MORE_PREFIX + name, value]);
  // RocketMQ refuses an empty body.
  const own = {
    id,
    ...(key !== null && { key }),
    ...(body.length === 0 && { isEmpty: 'true' }),
    ...Object.fromEntries(more),
  };
  const tag = tagOf({ properties });
  const keys = properties[KEYS_PROPERTY] ?? key;
  return {
    body: body.length === 0 ? Buffer.from(' ') : body,
    keys: keys !== null && isPlainValue(keys) && keys.length <= KEY_CHARACTERS ? [keys] : [],
    ...(isTag(tag) && { tag }),
    properties: new Map([...plain, [OWN_PROPERTY, JSON.stringify(own)]]),
  };
}
