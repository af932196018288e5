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
