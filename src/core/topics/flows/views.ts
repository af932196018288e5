/** What a listener may ask the worker about backlogs and rates. `contract/flows.ts` describes the fields. */
import type { FlowAnswer, FlowDetailAnswer, TopicRateAnswer } from '../../../contract/flows.ts';
import type { Reading } from '../readings.ts';

export type Figures = Readonly<Omit<FlowDetail['idcs'][number], 'idc' | 'queues'>>;

export type TopicName = { readonly cluster: string; readonly topic: string };
export type FlowName = TopicName & { readonly consumerGroup: string };

export type Owner = Pick<FlowRow, 'application' | 'owner' | 'businessLine'>;

/** The owner of a flow is the owner of its consumer group. */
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

export type FlowViews = {
  flowList(filter: FlowFilter): Listed & { readonly flows: FlowRow[] };
  /** Null if no sample has shown this consumer group in this topic. */
  flowGet(name: FlowName): FlowDetail | null;
  topicRateList(filter: FlowFilter): Listed & { readonly topics: TopicRate[] };
};

/** The messages per second at one master. Both are null until two samples are known, and while it cannot be sampled. */
export type MasterRate = {
  readonly cluster: string;
  readonly group: string;
  readonly writtenPerSecond: number | null;
  /** The sum of all consumer groups. */
  readonly consumedPerSecond: number | null;
};

/** When this node last saw a topic in use. Null: not since it began to watch the topic. */
export type TopicActivity = TopicName & {
  readonly kind: Reading['kind'];
  readonly writtenMsAgo: number | null;
  readonly readMsAgo: number | null;
  readonly watchedForMs: number;
  readonly meanBytes: number | null;
};
