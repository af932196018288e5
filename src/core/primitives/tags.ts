/**
 * A message's tag. On RocketMQ it is the native tag. On Redis Streams and Kafka it is stored in the message property
 * `TAGS`, which is the name that RocketMQ uses.
 */

type Tagged = { readonly properties: Readonly<Record<string, string>> };

export const TAG_PROPERTY = 'TAGS';
export const TAG_LIMITS = { characters: 128, perConsumer: 64 } as const;
export const TAG_EXPECTED = `a text of at most ${TAG_LIMITS.characters} characters, without \`|\`, control characters or surrounding spaces, and other than \`*\``;

/**
 * Whether the value is a valid tag, which is one that a RocketMQ subscription can name. The same rule holds on every
 * kind of broker, because a topic can be moved to RocketMQ.
 */
export const isTag = (value: unknown): value is string =>
  typeof value === 'string' &&
  value.length <= TAG_LIMITS.characters &&
  value === value.trim() &&
  value !== '*' &&
  /^[^|\p{Cc}]+$/u.test(value);

export const tagOf = ({ properties }: Tagged): string | null => properties[TAG_PROPERTY] ?? null;

/** Whether a consumer that subscribes to `tags` gets the message. A consumer without tags gets every message. */
export const isSubscribed = (tags: readonly string[] | undefined, message: Tagged): boolean =>
  tags === undefined || tags.includes(tagOf(message) ?? '');

/** Formats the tags as a RocketMQ subscription expression. The result does not depend on the order of the tags. */
export const tagExpression = (tags: readonly string[] | undefined): string =>
  tags === undefined ? '*' : [...new Set(tags)].sort().join(' || ');
