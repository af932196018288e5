/** What a listener may ask the worker about backlogs and rates. `contract/flows.ts` describes the fields. */
import type { Cause } from '../../primitives/backlog-causes.ts';
import type { Reader, Reading } from '../readings.ts';

export type Figures = {
  readonly backlog: number;
  readonly oldestAgeMs: number | null;
  readonly writtenPerSecond: number | null;
  readonly consumedPerSecond: number | null;
  readonly timeToZeroMs: number | null;
  readonly cause: Cause;
};

export type TopicName = { readonly cluster: string; readonly topic: string };
export type FlowName = TopicName & { readonly consumerGroup: string };

export type Owner = {
  readonly application: string | null;
  readonly owner: string | null;
  readonly businessLine: string | null;
};

type Sampled = { readonly kind: Reading['kind']; readonly sampledMsAgo: number };

/** The owner of a flow is the owner of its consumer group. */
export type FlowRow = FlowName &
  Owner &
  Sampled &
  Figures & { readonly causeText: string; readonly deadLetters: number };

export type QueuePlace = { readonly group: string; readonly queue: number; readonly idc: string | null };
export type QueueRow = QueuePlace & Figures & { readonly readers: Reader[] | null };
export type HistoryPoint = Omit<Figures, 'timeToZeroMs'> & { readonly agoMs: number };

export type FlowDetail = FlowRow & {
  readonly queues: QueueRow[];
  readonly idcs: (Figures & { readonly idc: string | null; readonly queues: number })[];
  readonly members: Reader[] | null;
  readonly history: HistoryPoint[];
};

export type TopicRate = TopicName &
  Owner &
  Sampled & {
    readonly writtenPerSecond: number | null;
    readonly meanBytes: number | null;
    readonly overdueMs: number | null;
    readonly consumerGroups: string[];
    readonly queues: (QueuePlace & {
      readonly writtenPerSecond: number | null;
      readonly share: number | null;
    })[];
    readonly hotKey: { readonly group: string; readonly queue: number; readonly key: string } | null;
  };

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
