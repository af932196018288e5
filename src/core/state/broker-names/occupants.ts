/**
 * The names that topics, consumer groups and subscriptions occupy at each kind of broker. All are names of topics. The
 * name of a group at a broker needs no entry, because two groups of one name also have the same dead-letter topic.
 */
import { unreachable } from '../../primitives/assert.ts';
import {
  type BrokerKind,
  KAFKA_DEAD_LETTER_SUFFIX,
  KAFKA_PROBE_TOPIC,
  KAFKA_RESENT_SUFFIX,
} from '../../primitives/broker-kinds.ts';
import {
  DEAD_LETTER_PREFIX,
  isReservedTopicName,
  popRetryTopics,
  RETRY_PREFIX,
} from '../rocketmq/topic-queries.ts';

/** What a broker or pollux derives the names of further topics from. */
type Source =
  | { readonly kind: 'consumerGroup'; readonly group: string }
  | { readonly kind: 'subscription'; readonly group: string; readonly topic: string };

export type Occupant =
  | Source
  | { readonly kind: 'topic'; readonly topic: string }
  /** A topic that the brokers or the nodes keep for themselves. */
  | { readonly kind: 'system'; readonly topic: string };

type Parts = { readonly kind: Occupant['kind']; readonly group?: string; readonly topic?: string };

export const isSameOccupant = (one: Parts, other: Parts): boolean =>
  one.kind === other.kind && one.group === other.group && one.topic === other.topic;

/** Redis Streams are missing, because their keys have separators that no name can contain (`core/streams/keys.ts`). */
export type NamingKind = Exclude<BrokerKind, 'streams'>;

type Naming = {
  /** Whether all brokers of this kind in a tier share their names, because routes are looked up by the name alone. */
  readonly isTierWide: boolean;
  ofConsumerGroup(group: string): readonly string[];
  ofSubscription(group: string, topic: string): readonly string[];
  /** The inverse of the two functions above: all groups and subscriptions from which this name would be derived. */
  sourcesOf(name: string): Source[];
  isSystem(name: string): boolean;
  /** The name itself, and the names that cannot exist beside it. */
  spellingsOf(name: string): string[];
};

const KAFKA_SYSTEM_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
  '__remote_log_metadata',
  KAFKA_PROBE_TOPIC,
]);

const KAFKA_SUFFIXES = [KAFKA_DEAD_LETTER_SUFFIX, KAFKA_RESENT_SUFFIX];

/**
 * Each separator doubles the spellings of a name, so only the last ones are varied. A clash in an earlier one shares no
 * message: Kafka refuses the second topic, and `externalClusterDegraded` reports that.
 */
const SEPARATORS_VARIED = 5;

function positionsOf([one, other]: readonly [string, string], name: string): number[] {
  const positions: number[] = [];
  for (let index = 0; index < name.length; index += 1)
    if (name[index] === one || name[index] === other) positions.push(index);
  return positions;
}

/** Kafka refuses to create a topic whose name differs from an existing one only in dots and underscores. */
function kafkaSpellings(name: string): string[] {
  const spellings = [name];
  for (const index of positionsOf(['.', '_'], name).slice(-SEPARATORS_VARIED)) {
    const other = name[index] === '.' ? '_' : '.';
    spellings.push(...spellings.map((one) => one.slice(0, index) + other + one.slice(index + 1)));
  }
  return spellings;
}

/** A POP consumer's retry topic joins group and topic with a character that both names may contain. */
function rocketmqSources(name: string): Source[] {
  if (name.startsWith(DEAD_LETTER_PREFIX))
    return [{ kind: 'consumerGroup', group: name.slice(DEAD_LETTER_PREFIX.length) }];
  if (!name.startsWith(RETRY_PREFIX)) return [];
  const rest = name.slice(RETRY_PREFIX.length);
  const subscriptions = positionsOf(['_', '+'], rest).map(
    (index): Source => ({
      kind: 'subscription',
      group: rest.slice(0, index),
      topic: rest.slice(index + 1),
    }),
  );
  return [{ kind: 'consumerGroup', group: rest }, ...subscriptions];
}

export const NAMING: Readonly<Record<NamingKind, Naming>> = {
  kafka: {
    isTierWide: false,
    ofConsumerGroup: (group) => KAFKA_SUFFIXES.map((suffix) => group + suffix),
    // The group that reads a subscription's resent messages has a tilde in its name, which no declared name has.
    ofSubscription: () => [],
    sourcesOf: (name) =>
      KAFKA_SUFFIXES.filter((suffix) => name.endsWith(suffix)).map((suffix) => ({
        kind: 'consumerGroup',
        group: name.slice(0, -suffix.length),
      })),
    isSystem: (name) => KAFKA_SYSTEM_TOPICS.has(name),
    spellingsOf: kafkaSpellings,
  },
  rocketmq: {
    isTierWide: true,
    ofConsumerGroup: (group) => [RETRY_PREFIX + group, DEAD_LETTER_PREFIX + group],
    ofSubscription: popRetryTopics,
    sourcesOf: rocketmqSources,
    isSystem: (name) =>
      !name.startsWith(RETRY_PREFIX) && !name.startsWith(DEAD_LETTER_PREFIX) && isReservedTopicName(name),
    spellingsOf: (name) => [name],
  },
};

export function namesOf(kind: NamingKind, occupant: Occupant): readonly string[] {
  switch (occupant.kind) {
    case 'topic':
    case 'system':
      return [occupant.topic];
    case 'consumerGroup':
      return NAMING[kind].ofConsumerGroup(occupant.group);
    case 'subscription':
      return NAMING[kind].ofSubscription(occupant.group, occupant.topic);
    default:
      return unreachable(occupant);
  }
}

/** Everything that would occupy this name if it were declared. */
export function possibleOccupantsOf(kind: NamingKind, name: string): Occupant[] {
  const { isSystem, sourcesOf } = NAMING[kind];
  const others: Occupant[] = isSystem(name) ? [{ kind: 'system', topic: name }] : sourcesOf(name);
  return [{ kind: 'topic', topic: name }, ...others];
}
