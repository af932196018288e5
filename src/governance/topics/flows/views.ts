/**
 * The queries about backlogs and rates that a node's listeners can send to the governance worker. `contract/flows.ts`
 * describes the fields.
 */
import type {
  FlowAnswer,
  FlowDetailAnswer,
  TopicPositions,
  TopicRateAnswer,
} from '../../../contract/flows.ts';
import type { Reading } from '../readings.ts';

export type Figures = Readonly<Omit<FlowDetail['idcs'][number], 'idc' | 'queues'>>;

export type QualifiedTopicName = { readonly cluster: string; readonly topic: string };
export type FlowName = QualifiedTopicName & { readonly consumerGroup: string };

export type Owner = Pick<FlowRow, 'application' | 'owner' | 'businessLine'>;

/**
 * The figures of one flow, which is one consumer group in one topic. The row's owner is the owner of the consumer
 * group.
 */
export type FlowRow = Readonly<FlowAnswer>;

export type QueuePlace = Pick<FlowDetail['queues'][number], 'group' | 'queue' | 'idc'>;

export type HistoryPoint = FlowDetail['history'][number];

export type FlowDetail = Readonly<FlowDetailAnswer>;

export type TopicRate = Readonly<TopicRateAnswer>;

export type WritePoint = NonNullable<TopicRate['history']>[number];

export type FlowFilter = {
  readonly [Field in keyof (FlowName & Owner)]?: string | undefined;
} & { readonly limit: number };

export type Listed = {
  readonly leftOff: number;
  readonly problems: { readonly cluster: string; readonly group: string; readonly message: string }[];
};

/** The write rates for `/metrics`. They leave out the queues, because every scrape copies them between threads. */
export type TopicMeasures = {
  readonly topics: Pick<TopicRate, 'cluster' | 'topic' | 'writtenPerSecond'>[];
  readonly leftOff: number;
};

export type FlowViews = {
  /** With `isLimitShared`, the applications share the limit, and each keeps its worst flows. */
  flowList(filter: FlowFilter & { readonly isLimitShared?: true }): Listed & { readonly flows: FlowRow[] };
  /** Returns the details of one flow, or null if no sample has shown this consumer group in this topic. */
  flowGet(name: FlowName): FlowDetail | null;
  flowPositions(query: Omit<FlowName, 'topic'> & { readonly topics: readonly string[] }): {
    readonly topic: string;
    readonly positions: TopicPositions | null;
    readonly unsampledGroups: string[];
  }[];
  topicRateList(filter: FlowFilter): Listed & { readonly topics: TopicRate[] };
  topicMeasures(query: { readonly limit: number }): TopicMeasures;
};

/**
 * The rates of written and consumed messages on one master. Both rates are null until the master has been sampled
 * twice, and while it cannot be sampled.
 */
export type MasterRate = {
  readonly cluster: string;
  readonly group: string;
  readonly writtenPerSecond: number | null;
  /** The sum of the consumption rates of all consumer groups on this master. */
  readonly consumedPerSecond: number | null;
};

/**
 * When this node last saw a topic being written and being read. A time is null if the node has seen no such use since
 * it began to watch the topic.
 */
export type TopicActivity = QualifiedTopicName & {
  readonly kind: Reading['kind'];
  readonly writtenMsAgo: number | null;
  readonly readMsAgo: number | null;
  readonly watchedForMs: number;
  readonly meanBytes: number | null;
};
