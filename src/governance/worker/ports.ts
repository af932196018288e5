/**
 * The calls between the governance worker and its node. All arguments and results are copied between the
 * threads.
 */

import type { AlertFinding } from '../../core/alerts/board.ts';
import type { AlertName } from '../../core/alerts/catalogue.ts';
import type { IdcLoss } from '../../core/alerts/idc-losses.ts';
import type { SubjectKind } from '../../core/alerts/subject.ts';
import type { MoveProbeResult } from '../../core/leader/move-probes.ts';
import type { MoveAsk, RocketmqProbeAnswer } from '../../core/leader/rocketmq-port.ts';
import type { MaintenanceRequest } from '../../core/leader/session-requests.ts';
import type { ClusterName, GroupKey, GroupName, NodeName } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { ServiceHost } from '../../core/state/applications/service.ts';
import type { Broker, BrokerSet, Registration } from '../../core/state/rocketmq/broker-set-state.ts';
import type { Holder, QueueChangeView, TopicView } from '../../core/state/topic-view.ts';
import type { HostCalls } from '../brokers/host.ts';
import type { Sampled } from '../brokers/port.ts';
import type { SetToCompare } from '../readiness/compare-brokers.ts';
import type { BacklogPage, BacklogQuery } from '../topics/backlogs.ts';
import type { SetTraits } from '../topics/broker-settings.ts';
import type { ClientQuery, SampledClients } from '../topics/clients.ts';
import type { Closing } from '../topics/closings.ts';
import type { Declaration } from '../topics/consumer-groups.ts';
import type { SampledHolder } from '../topics/readings.ts';
import type { Job, JobFinding } from '../topics/samples.ts';
import type { PackedSetTask } from '../topics/tasks.ts';
import type { Views } from './governance-port.ts';
import type { InspectionCalls } from './node-side/inspection.ts';
import type { MessageCalls } from './node-side/messages.ts';
import type { MirrorUpdate } from './node-side/mirror-source.ts';
import type { NotificationCalls } from './node-side/notifications.ts';
import type { ProvisioningCalls } from './node-side/provisioning.ts';
import type { ReportCalls } from './node-side/report.ts';
import type { SamplingCalls } from './node-side/sampling.ts';

/** A job, and the nodes that may run it, the most suitable first. */
export type Order<Of extends Job = Job> = { readonly job: Of; readonly nodes: readonly NodeName[] };

export type SetPlace = {
  readonly cluster: ClusterName;
  readonly set: GroupName;
  readonly nodes: readonly NodeName[];
};

/**
 * A RocketMQ broker set that has a master. `master` and `topics` are fingerprints that change when the master or its
 * topics do.
 */
export type WatchedSet = SetPlace &
  SetTraits & {
    readonly master: string;
    readonly topics: string;
    readonly slaves: number;
    /** The ids of the registered brokers whose settings are recorded. One that registers anew may have others. */
    readonly brokerIds: readonly number[];
  };

export type ControlledBroker = Pick<BrokerSet, 'cluster' | 'name'> &
  Pick<Broker, 'id' | 'address' | 'hasPlugIn' | 'checksSuspendedUntilWallMs'> & {
    /** The broker is the master, or has not yet registered as a slave after its replacement. */
    readonly actsAsMaster: boolean;
  };

export type AlertContext = {
  readonly declarations: readonly Declaration[];
  readonly idcLosses: readonly IdcLoss[];
  readonly raisedIds: ReadonlySet<string>;
  /** The sets for which a topic, a consumer group or a pause is declared. */
  readonly declaredSets: ReadonlySet<GroupName>;
};

/** The functions of the node that the worker thread can call. */
export type NodeCalls = Omit<HostCalls, 'setTask'> &
  SamplingCalls &
  NotificationCalls &
  InspectionCalls &
  MessageCalls &
  WriteStopCalls &
  ProvisioningCalls &
  ReportCalls & {
    /** `applications` is null if they have not changed since the `revision` that the worker passes as `known`. */
    standing(known: number | null): {
      readonly isLeader: boolean;
      readonly revision: number;
      readonly applications: readonly Application[] | null;
    };
    /** `HostCalls.setTask`, in the form that is cheap to copy between the threads. */
    packedSetTask(...values: Parameters<HostCalls['setTask']>): Promise<Result<PackedSetTask>>;
    /** The ids of the raised alerts that have one of these names. */
    raisedIds(names: readonly AlertName[]): ReadonlySet<string>;
    /** The broker sets that have a master. */
    watchedSets(): readonly WatchedSet[];
    /** The broker at this address, if the tier elects the master of its set. */
    controlledBroker(address: string): ControlledBroker | null;
    brokersWithSuspendedChecks(): readonly ControlledBroker[];
    /** The sets of several brokers whose masters the tier elects. The list is empty while the tier cannot record their gaps. */
    setsToCompare(): readonly SetToCompare[];
    registeredBrokers(): readonly Pick<Registration, 'cluster' | 'name' | 'address'>[];
    /** The changes of the state since the update with this serial. */
    mirror(known: number): MirrorUpdate;
    /** Hands a finding of Stream maintenance to the leader's rules. */
    report(request: MaintenanceRequest): Promise<Result<unknown>>;
    /** The scheduler calls this at each tick, so that the node notices when the worker has stopped. */
    ticked(): void;
    /** Returns the service hosts of the application `cluster/name`, or of all applications if the argument is null. */
    serviceHosts(application: string | null): readonly ServiceHost[];
    alertContext(): AlertContext;
    /** Replaces all alerts that have one of these names, or only those among them with this kind of subject. */
    setAlerts(
      names: readonly AlertName[],
      alerts: readonly AlertFinding[],
      about?: SubjectKind,
    ): Promise<void>;
    /** Sends to the worker of another node. Delivery is not guaranteed. */
    send(to: NodeName, bytes: Uint8Array): void;
    log(level: 'info' | 'warn' | 'error', fields: Readonly<Record<string, unknown>>, message: string): void;
  };

export type BacklogOrder = {
  readonly query: BacklogQuery;
  /** The last topic that the page may include. */
  readonly last: string | null;
  readonly holders: readonly SampledHolder[];
  readonly declarations: readonly Declaration[];
};

/** A group or broker set whose master a drill is moving. `row` is its `movableKey`, and `everyMs` the pause between probes. */
export type MoveProbeTarget = {
  readonly row: string;
  readonly holder: Holder;
  readonly epoch: number;
  readonly everyMs: number;
};

/** The functions of the worker thread that its node can call. */
export type WorkerCalls = {
  view(name: keyof Views, query: unknown): Promise<Result<unknown>>;
  backlogs(order: BacklogOrder): Promise<Result<BacklogPage>>;
  clients(
    query: ClientQuery,
    sets: readonly SetPlace[],
    declarations: readonly Declaration[],
  ): Promise<Result<SampledClients>>;
  reconcile(sets: readonly SetPlace[], names?: readonly string[]): Promise<Result<null>>;
  /**
   * Asks the leader what a queue change is waiting for. `leaders` contains the leader's name, or is empty if this node
   * cannot reach it.
   */
  queueChangeObstacles(
    change: Pick<QueueChangeView, 'key' | 'sinceIndex'>,
    leaders: readonly NodeName[],
  ): Promise<Result<readonly string[]>>;
  runMoveStep(cluster: string | null, address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer>;
  probeMoves(drillId: string, targets: readonly MoveProbeTarget[]): Promise<MoveProbeResult[]>;
  receive(from: NodeName, bytes: Uint8Array): void;
  /** A liveness check of the thread. */
  ping(): void;
};

/** The result of a job. `restMs` is the rate limit: the time from the job's start before it may run again. */
export type JobOutcome = { readonly finding: Result<JobFinding>; readonly restMs: number };

/** Runs a job at any kind of broker. The promise never rejects: a failure is part of the outcome. */
export type JobRunner = (job: Job) => Promise<JobOutcome & Pick<Sampled, 'waitedMs'>>;

export type WriteStop = NonNullable<TopicView['writeStop']> &
  Pick<TopicView, 'record' | 'name'> & { readonly cluster: string };

export type WriteStopCalls = {
  writeStops(): readonly WriteStop[];
  closings(): Promise<readonly Closing[]>;
  /** The closings of one topic, after a Raft read barrier, so that a topic is not closed by an outdated state. */
  currentClosings(cluster: string, topic: string): Promise<Result<readonly Closing[]>>;
  isDeclaredAgain(external: GroupKey, topic: string): boolean;
  /**
   * Returns which type of record in the state declares the topic, and the broker sets whose masters have to be
   * reconciled after its writes are stopped.
   */
  stoppedAt(
    cluster: string,
    topic: string,
  ): { readonly record: TopicView['record']; readonly sets: readonly SetPlace[] } | null;
};
