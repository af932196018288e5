/** The requests that a node's listeners may send to the governance worker thread. No returned promise rejects. */
import type { Reposition, Repositioned } from '../leader/reposition.ts';
import type { BrokerAnswer } from '../leader/rocketmq-port.ts';
import type { ClientList } from '../leader/session-requests.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Refusal, Result } from '../primitives/refusal.ts';
import type { FlowViews } from './flows/views.ts';
import type { InspectionViews } from './inspection/views.ts';
import type { InventoryViews } from './inventory.ts';
import type { MessageViews } from './messages/views.ts';
import type { NotificationViews } from './notices.ts';
import type { ReportViews } from './report/views.ts';
import type { ConsumerBacklog, StreamsBacklog } from './samples.ts';
import type { ServiceViews } from './services/traffic.ts';

/** The backlog of one RocketMQ queue. `readers` is null if a member has not reported its queues. */
export type QueueBacklog = {
  readonly queue: number;
  readonly unread: number;
  readonly oldestAgeMs: number | null;
  readonly readers: string[] | null;
};

/** The backlog of one topic on one broker group or broker set. */
export type Backlog = Omit<StreamsBacklog, 'consumerGroups'> & {
  readonly kind: 'streams' | 'rocketmq';
  readonly sampledMsAgo: number;
  readonly consumerGroups: (ConsumerBacklog & { readonly queues?: QueueBacklog[] })[];
};

/**
 * One page of backlogs. `problems`: why broker groups or sets are missing from it. `next`: the `after` of the next
 * page.
 */
export type BacklogPage = {
  readonly backlogs: Backlog[];
  readonly next: string | null;
  readonly problems: Refusal[];
};

export type BacklogQuery = {
  readonly cluster: string;
  readonly topic?: string | undefined;
  readonly consumerGroup?: string | undefined;
  readonly after?: string | undefined;
};

export type ClientQuery = {
  readonly cluster?: string | undefined;
  readonly consumerGroup?: string | undefined;
};
export type SampledClients = Pick<ClientList, 'clients' | 'leftOff' | 'undeclared'> & {
  readonly problems: Refusal[];
};

/** The requests that the worker's features answer, mostly from memory. Each is a function of one query. */
export type ExternalViews = {
  /** What is wrong with each of these external clusters. */
  externalProblems(query: { readonly keys: readonly GroupKey[] }): Promise<string[][]>;
};

export type Views = NotificationViews &
  ExternalViews &
  FlowViews &
  InspectionViews &
  ReportViews &
  InventoryViews &
  MessageViews &
  ServiceViews;

export type ViewQuery<Name extends keyof Views> = Parameters<Views[Name]>[0];
export type ViewAnswer<Name extends keyof Views> = Awaited<ReturnType<Views[Name]>>;

export type GovernancePort = {
  view<Name extends keyof Views>(name: Name, query: ViewQuery<Name>): Promise<Result<ViewAnswer<Name>>>;
  backlogs(query: BacklogQuery): Promise<Result<BacklogPage>>;
  /** RocketMQ's producers and consumers. */
  clients(query: ClientQuery): Promise<Result<SampledClients>>;
  /**
   * Applies the declared topics, groups and pauses to the masters of these sets. Refuses unless every master
   * accepted them.
   */
  reconcile(sets: readonly string[]): Promise<Result<null>>;
  /** The conditions that a running change of a RocketMQ topic's queues is still waiting for. */
  queueChangeObstacles(topic: string): Promise<Result<readonly string[]>>;
  /** Rewinds or skips a consumer group in topics of RocketMQ. */
  reposition(topics: readonly string[], order: Reposition): Promise<Result<Repositioned>>;
  /**
   * Waits until a slave has copied its master's topics, groups and offsets. See `awaitCopy` in
   * `context/rocketmq-port.ts`.
   */
  awaitCopy(slaveAddress: string, masterAddress: string): Promise<BrokerAnswer>;
};
