/**
 * Merges the details of a topic or consumer group that were read from each broker group, broker set or Kafka cluster.
 * `contract/details.ts` describes the fields.
 */
import type { BrokerDetails, ConsumerDetails, TopicDetails } from '../../contract/details.ts';
import type { BrokerToRead, ConfigFinding } from '../../core/broker-config/running-brokers.ts';
import { byText, sortedBy } from '../../core/primitives/lists.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Holder, TopicPlace } from '../../core/state/topic-view.ts';

export type { BrokerDetails, ConsumerDetails, TopicDetails };
export type StockProducer = NonNullable<TopicDetails['producers']>[number];
export type MemberDetails = ConsumerDetails['members'][number];

export const DETAIL_LIMITS = {
  /**
   * A node caches the details that it has read for this long, so that many open console pages load a broker no more
   * than one.
   */
  keptMs: 5_000,
  /**
   * The maximum number of cached or pending readings that a node has for each sort of details. Together with `keptMs`,
   * it limits the rate at which the node asks the brokers.
   */
  readings: 256,
  readingsAtOnce: 8,
  /**
   * After this time, a request is answered without the details of the brokers that have not replied. It is shorter than
   * the console's timeout of 10 s.
   */
  answerWithinMs: 7_000,
  /** The two limits on readings for the settings and users of single brokers, which `pollux doctor` reads from all brokers. */
  configs: { readings: 4_096, readingsAtOnce: 32 },
  producers: 100,
  transactions: 200,
  /**
   * To find a topic's producers, a node reads this many of the newest messages on each RocketMQ master, from at most
   * this many queues.
   */
  senders: { messages: 32, queues: 8 },
} as const;

/** The placeholder for a value that the caller is not allowed to see. */
export const WITHHELD = '(withheld)';

type OfTopic = { readonly places: readonly TopicPlace[] };

/** The master comes first in `brokers`. */
export type SetToRead = { readonly holder: Holder; readonly brokers: readonly BrokerToRead[] };

/** Without `showsDetails`, the answer has neither settings nor the names of ACL users. */
type SetsToJudge = { readonly sets: readonly SetToRead[]; readonly showsDetails: boolean };

export type DetailViews = {
  topicDetails(query: OfTopic): Promise<Result<TopicDetails>>;
  consumerDetails(query: OfTopic & { readonly consumerGroup: string }): Promise<Result<ConsumerDetails>>;
  brokerDetails(query: {
    readonly holder: Holder;
    readonly brokers: BrokerDetails['brokers'];
  }): Promise<Result<BrokerDetails>>;
  judgeBrokerSets(query: SetsToJudge): Promise<ConfigFinding[]>;
  /** Each of `sets` has two brokers: the present master, and its successor. */
  judgeSetMoves(query: SetsToJudge): Promise<string[]>;
};

export const NO_TOPIC_DETAILS: TopicDetails = {
  producers: null,
  settings: [],
  partitions: [],
  openTransactions: null,
  notes: [],
  problems: [],
};

type Remarks = Pick<TopicDetails, 'notes' | 'problems'>;

const valuesOf = <Value>(parts: readonly Result<Value>[]): Value[] =>
  parts.flatMap((part) => (part.ok ? [part.value] : []));

const remarksOf = (parts: readonly Result<Remarks>[]): Remarks => ({
  notes: [...new Set(valuesOf(parts).flatMap(({ notes }) => notes))],
  problems: [...new Set(parts.flatMap((part) => (part.ok ? part.value.problems : part.refusal.message)))],
});

const joinKnown = <Item>(lists: readonly (readonly Item[] | null)[]): Item[] | null =>
  lists.every((list) => list === null) ? null : lists.flatMap((list) => list ?? []);

export function joinTopicDetails(parts: readonly Result<TopicDetails>[]): TopicDetails {
  const known = valuesOf(parts);
  const { notes, problems } = remarksOf(parts);
  const all = joinKnown(known.map(({ producers }) => producers));
  if (all !== null && all.length > DETAIL_LIMITS.producers)
    notes.push(`Only the latest ${DETAIL_LIMITS.producers} of ${all.length} producers are listed.`);
  return {
    producers: all && sortedBy(all, (one) => -(one.lastWriteWallMs ?? 0)).slice(0, DETAIL_LIMITS.producers),
    settings: known.flatMap(({ settings }) => settings),
    partitions: known.flatMap(({ partitions }) => partitions),
    openTransactions: joinKnown(known.map(({ openTransactions }) => openTransactions)),
    notes,
    problems,
  };
}

export function joinConsumerDetails(parts: readonly Result<ConsumerDetails>[]): ConsumerDetails {
  const known = valuesOf(parts);
  // A member of a RocketMQ consumer group is connected to every broker set, so duplicates have to be removed.
  const members = new Map(known.flatMap((one) => one.members).map((one) => [one.member, one]));
  return {
    offsets: known.flatMap(({ offsets }) => offsets),
    members: [...members.values()].sort(byText(({ member }) => member)),
    ...remarksOf(parts),
  };
}

/** Hides the producers from a caller who may not read the topic, because on RocketMQ they are taken from its messages. */
export function withoutProducers(details: TopicDetails): TopicDetails {
  if (details.producers === null) return details;
  return {
    ...details,
    producers: null,
    openTransactions: details.openTransactions?.map((one) => ({ ...one, transactionalId: WITHHELD })) ?? null,
    notes: ['Stock producers are shown only to those who may read the topic.'],
  };
}

/**
 * Hides the consumers' filters from a caller who may not read the topic, because a filter reveals tags and properties
 * of the topic's messages.
 */
export function withoutFilters(details: ConsumerDetails): ConsumerDetails {
  if (details.members.every(({ filter }) => filter === null)) return details;
  return {
    ...details,
    members: details.members.map((one) => (one.filter === null ? one : { ...one, filter: WITHHELD })),
    notes: [...details.notes, 'Filters are shown only to those who may read the topic.'],
  };
}
