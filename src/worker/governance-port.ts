/** The requests that a node's listeners may send to the governance worker thread. No returned promise rejects. */

import type { NotificationViews } from '../core/applications/notices.ts';
import type { ReportViews } from '../core/applications/report/views.ts';
import type { ServiceViews } from '../core/applications/services/traffic.ts';
import type { BrokerAnswer } from '../core/leader/rocketmq-port.ts';
import type { GroupKey } from '../core/primitives/identifiers.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { BacklogPage, BacklogQuery } from '../core/topics/backlogs.ts';
import type { ClientQuery, SampledClients } from '../core/topics/clients.ts';
import type { FlowViews } from '../core/topics/flows/views.ts';
import type { InspectionViews } from '../core/topics/inspection/views.ts';
import type { InventoryViews } from '../core/topics/inventory.ts';
import type { MessageViews } from '../core/topics/messages/views.ts';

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
  /**
   * Waits until a slave has copied its master's topics, groups and offsets. See `awaitCopy` in
   * `context/rocketmq-port.ts`.
   */
  awaitCopy(slaveAddress: string, masterAddress: string): Promise<BrokerAnswer>;
};
