/** The property in which the SDK keeps a message's id and key, and the properties that RocketMQ would refuse or drop. */
export const OWN_PROPERTY = 'pollux';

/** Empty for a message of another producer. */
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
