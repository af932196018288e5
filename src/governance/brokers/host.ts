/**
 * Declares what the code for each kind of broker may use of the worker that runs it: connections to brokers, and parts
 * of the replicated state.
 */

import type { RouteAnswer } from '../../contract/routes.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import type {
  ClusterName,
  GroupKey,
  GroupName,
  NodeName,
  SiteName,
} from '../../core/primitives/identifiers.ts';
import { clusterName, groupKey, groupName } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import type { SettledLetters } from '../../core/state/rocketmq/broker-set-state.ts';
import type { ExternalCluster, MetadataState, Topic } from '../../core/state/state.ts';
import type { KafkaNote } from '../../core/state/tier/kafka-notes.ts';
import type { Holder, TopicPlace } from '../../core/state/topic-view.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import type { OpenConnection } from '../../redis/connections.ts';
import type { BrokerAccess } from '../../rocketmq/client/broker-access.ts';
import type { KeptTailOf } from '../topics/messages/fates.ts';
import type { SessionMember } from '../topics/samples.ts';
import type { QueueChangeTask, SetTask } from '../topics/tasks.ts';
import type { ClientSettings } from './kafka/client/kafka-client.ts';
import type { MasterAccessSettings } from './streams/master-session.ts';

/** How this node reaches brokers. */
export type BrokerAccessPorts = {
  readonly self: NodeName;
  readonly clock: ClockPort;
  readonly openConnection: OpenConnection;
  /** The settings for connecting to Redis servers; null if this node has none. */
  readonly redis: MasterAccessSettings | null;
  readonly accessOfCluster: (cluster: string | null) => BrokerAccess;
  /** The TLS and SASL settings for each Kafka cluster, by the key of the external cluster. */
  readonly kafkaLogins: ReadonlyMap<string, Pick<ClientSettings, 'tls' | 'sasl'>>;
  /** Whether this node may read messages. The witness may not, and is not told the keys of messages either. */
  readonly mayReadMessages: (node: NodeName) => boolean;
  /** Returns the IDC whose name is `zone`, or else the IDC whose address ranges contain the host. */
  readonly idcOfHost: (zone: string | null, host: string) => SiteName | null;
  readonly mayDial: AddressFilter;
  readonly idcOfClient: (clientId: string, address: string) => SiteName | null;
  /** The longest period in which RocketMQ's clients poll for routes. */
  readonly clientPollMs: number;
};

export type StreamsTask = {
  readonly state: Pick<MetadataState, 'tierId' | 'groups'>;
  readonly topics: readonly { readonly topic: Topic; readonly declaredGroups: readonly string[] }[];
};

/** The part of the state that an operator's request about Streams reads. */
export type StreamsState = StreamsTask['state'] & Pick<MetadataState, 'sites' | 'members' | 'consumerGroups'>;

export type PlaceFacts = {
  readonly tails: readonly KeptTailOf[];
  /** When each consumer group was last made to skip messages. */
  readonly skippedWallMs: ReadonlyMap<string, number>;
};

export type SetFacts = PlaceFacts &
  Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'> & {
    /** Null for a set with fixed roles. */
    readonly masterEpoch: number | null;
    readonly writeQueues: number;
    readonly isStatic: boolean;
    /** The consumer groups that read this topic with the SDK, through RocketMQ's gRPC proxies. */
    readonly proxiedGroups: readonly string[];
    readonly declaredGroups: readonly string[];
    readonly traceMasters: readonly string[];
    readonly settled: readonly SettledLetters[];
  };

export type ExternalFacts = PlaceFacts & {
  readonly external: ExternalCluster;
  readonly declaredGroups: readonly string[];
  readonly batchBytes: Topic['batchBytes'];
  readonly kafkaNote: KafkaNote | undefined;
  /** Whether a move is closing or has closed the topic at this place. */
  readonly isLeaving: boolean;
};

export type ExternalTask = { readonly external: ExternalCluster; readonly topics: readonly Topic[] };

/**
 * The functions of the node that the code for brokers calls. The node runs them on its consensus thread, so each has to
 * be cheap.
 */
export type HostCalls = {
  /**
   * Returns the state of a Redis broker group and its topics, read after a Raft read barrier. If `topics` is null, all
   * topics of the group are included.
   */
  streamsTask(group: GroupKey, topics: readonly string[] | null): Promise<Result<StreamsTask>>;
  /** Returns the same state as `streamsTask`, but without a read barrier and without the topics. */
  groupState(group: GroupKey): StreamsTask['state'];
  setBrokers(set: GroupName): Result<Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'>>;
  /** Returns the other broker sets that belong to the same clusters as `sets`. */
  setsBeside(sets: readonly GroupName[]): GroupName[];
  /** The broker set that has a broker at this address, whether that broker runs or not. */
  setOfBroker(address: string): GroupName | null;
  /** Whether a RocketMQ topic of this name is declared on any broker set. */
  isDeclaredOnSets(topic: string): boolean;
  queueChangeTask(topic: string): Promise<Result<QueueChangeTask>>;
  /** Returns the external cluster with this key, and its topics. If `key` is null, it returns all external clusters. */
  externalTasks(key: GroupKey | null): readonly ExternalTask[];
  /**
   * Lists the consumers that have an SDK session, and refuses if the leader's list of sessions is incomplete.
   * `sessions` is the number of all sessions, including those of producers.
   */
  sessionMembers(
    cluster: ClusterName,
  ): Promise<Result<{ readonly members: readonly SessionMember[]; readonly sessions: number }>>;
  /**
   * Returns the topics of these places and their broker groups. The state also has the consumer groups that read these
   * topics, and the one named `consumerGroup`.
   */
  streamsState(
    places: readonly TopicPlace[],
    consumerGroup: string | null,
  ): { readonly state: StreamsState; readonly topics: readonly Topic[] };
  /**
   * The part of the state that a job at one broker set needs. Jobs that write pass `mustBeCurrent`, so that the state
   * is read after a Raft read barrier.
   */
  setTask(set: GroupName, mustBeCurrent: boolean): Promise<Result<SetTask>>;
  /** The route for a client in this node's IDC. */
  topicRoute(place: TopicPlace): Result<RouteAnswer>;
  placeFacts(place: TopicPlace): PlaceFacts;
  setFacts(place: TopicPlace): Result<SetFacts>;
  externalFacts(place: TopicPlace): Result<ExternalFacts>;
  /**
   * Returns the path of the file in which a failover saved the old master's unreplicated writes, within this node's
   * data directory. `recordId` names the failover's record in the history.
   */
  tailFile(recordId: string): string | null;
  propose(command: Command): Promise<Result<unknown>>;
};

export type HostNode = {
  [Name in keyof HostCalls]: (
    ...values: Parameters<HostCalls[Name]>
  ) => Promise<Awaited<ReturnType<HostCalls[Name]>>>;
};

export type BrokerHost = { readonly node: HostNode; readonly brokers: BrokerAccessPorts };

export const placeKey = ({ cluster, topic, group }: TopicPlace): string => `${cluster} ${topic} ${group}`;

export const holderKey = ({ cluster, group }: Holder): GroupKey =>
  groupKey(clusterName(cluster), groupName(group));
