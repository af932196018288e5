/** Joins the details that each place of a topic gives. `contract/details.ts` describes the fields. */
import type { BrokerDetails, ConsumerDetails, TopicDetails } from '../../contract/details.ts';
import { byText, sortedBy } from '../primitives/lists.ts';
import type { Result } from '../primitives/refusal.ts';
import type { Holder, TopicPlace } from '../state/topic-view.ts';

export type { BrokerDetails, ConsumerDetails, TopicDetails };
export type StockProducer = NonNullable<TopicDetails['producers']>[number];
export type MemberDetails = ConsumerDetails['members'][number];

export const DETAIL_LIMITS = {
  /** A node reuses a reading for this long, so that many open pages cost a broker no more than one. */
  keptMs: 5_000,
  /** The readings of each sort that one node keeps or has yet to make. With `keptMs`, this bounds their rate. */
  readings: 256,
  readingsAtOnce: 8,
  /** After this time a request is answered without the places that are still being read. The console waits 10 s. */
  answerWithinMs: 7_000,
  producers: 100,
  transactions: 200,
  /** The newest messages at one RocketMQ master that are read for their senders, and the most queues that they come from. */
  senders: { messages: 32, queues: 8 },
} as const;

/** Stands for a value that the caller may not see. */
export const WITHHELD = '(withheld)';

type OfTopic = { readonly places: readonly TopicPlace[] };

export type DetailViews = {
  topicDetails(query: OfTopic): Promise<Result<TopicDetails>>;
  consumerDetails(query: OfTopic & { readonly consumerGroup: string }): Promise<Result<ConsumerDetails>>;
  brokerDetails(query: {
    readonly holder: Holder;
    readonly brokers: BrokerDetails['brokers'];
  }): Promise<Result<BrokerDetails>>;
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
  // A member of a RocketMQ group is connected to every broker set.
  const members = new Map(known.flatMap((one) => one.members).map((one) => [one.member, one]));
  return {
    offsets: known.flatMap(({ offsets }) => offsets),
    members: [...members.values()].sort(byText(({ member }) => member)),
    ...remarksOf(parts),
  };
}

/** For a caller who may not read the topic. RocketMQ's producers are read from its messages. */
export function withoutProducers(details: TopicDetails): TopicDetails {
  if (details.producers === null) return details;
  return {
    ...details,
    producers: null,
    openTransactions: details.openTransactions?.map((one) => ({ ...one, transactionalId: WITHHELD })) ?? null,
    notes: ['Stock producers are shown only to those who may read the topic.'],
  };
}

/** For a caller who may not read the topic. A filter quotes the tags and properties of its messages. */
export function withoutFilters(details: ConsumerDetails): ConsumerDetails {
  if (details.members.every(({ filter }) => filter === null)) return details;
  return {
    ...details,
    members: details.members.map((one) => (one.filter === null ? one : { ...one, filter: WITHHELD })),
    notes: [...details.notes, 'Filters are shown only to those who may read the topic.'],
  };
}
