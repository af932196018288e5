/** The requests that a node's listeners may send to the governance worker thread. No returned promise rejects. */

import type { KafkaForecast } from '../../contract/what-if.ts';
import type { MoveAsk, RocketmqProbeAnswer } from '../../core/leader/rocketmq-port.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { QueueChangeView } from '../../core/state/topic-view.ts';
import type { ReportViews } from '../applications/report/views.ts';
import type { ServiceMeasureViews } from '../applications/services/figures.ts';
import type { HeartbeatViews, ServiceViews } from '../applications/services/traffic.ts';
import type { NotificationViews } from '../paging/notices.ts';
import type { BacklogPage, BacklogQuery } from '../topics/backlogs.ts';
import type { ClientQuery, SampledClients } from '../topics/clients.ts';
import type { WritableOutcome } from '../topics/closings.ts';
import type { DetailViews } from '../topics/details.ts';
import type { FlowViews } from '../topics/flows/views.ts';
import type { InspectionViews } from '../topics/inspection/views.ts';
import type { InventoryViews } from '../topics/inventory.ts';
import type { MessageViews } from '../topics/messages/views.ts';
import type { ClosingPlan, ClosingPurpose } from '../topics/sides.ts';

/** The requests that the worker's features answer, mostly from memory. Each is a function of one query. */
export type ExternalViews = {
  /** What is wrong with each of these external clusters. */
  externalProblems(query: { readonly keys: readonly GroupKey[] }): Promise<string[][]>;
  /** For each of these clusters, why a new topic may not get replicas in both IDCs. */
  whyNotSpread(query: { readonly keys: readonly GroupKey[] }): Promise<(string | null)[]>;
  /** What the loss of an IDC would cost on each Kafka cluster that carries topics. */
  kafkaForecasts(query: { readonly idc: string; readonly limit: number }): Promise<KafkaForecast[]>;
};

export type ProvisioningViews = {
  /**
   * Says what closing the topic `cluster/name` would mean for its producers. With `groups`, only the topic's queues on
   * those groups are considered.
   */
  closingPlan(query: {
    readonly key: string;
    readonly groups?: readonly GroupKey[];
    readonly purpose: ClosingPurpose;
  }): Promise<Result<ClosingPlan>>;
  /** Closes the topic `cluster/name` at its brokers if its writes are stopped, and otherwise reopens it. */
  applyWriteStop(query: { readonly key: string }): Promise<Result<readonly WritableOutcome[]>>;
};

/** `contract/checks.ts` explains the fields. */
export type ServerCertificates = {
  readonly problems: string[];
  readonly unread: number;
  readonly examples: string[];
};
export type CertificateViews = { serverCertificates(query: null): Promise<ServerCertificates> };

export type Views = NotificationViews &
  CertificateViews &
  ProvisioningViews &
  ExternalViews &
  FlowViews &
  InspectionViews &
  ReportViews &
  InventoryViews &
  MessageViews &
  DetailViews &
  HeartbeatViews &
  ServiceMeasureViews &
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
   * accepted them. With `names`, only the topics and consumer groups of these names count.
   */
  reconcile(sets: readonly string[], names?: readonly string[]): Promise<Result<null>>;
  /** The conditions that a running change of queues is still waiting for, from the leader's driver. */
  queueChangeObstacles(
    change: Pick<QueueChangeView, 'key' | 'sinceIndex'>,
  ): Promise<Result<readonly string[]>>;
  /** At the leader: what the servers' certificates show, or null if that is not known in time. */
  serverCertificates(): Promise<ServerCertificates | null>;
  /** Runs one step of a planned move at the RocketMQ broker with this address. */
  runMoveStep(address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer>;
};
