/** What the kinds of broker may use of the worker that runs them: connections, and slices of the replicated state. */

import type { RouteAnswer } from '../contract/routes.ts';
import type { ClockPort } from '../core/node/ports.ts';
import type { ClusterName, GroupKey, GroupName, NodeName, SiteName } from '../core/primitives/identifiers.ts';
import { clusterName, groupKey, groupName } from '../core/primitives/identifiers.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { Command } from '../core/state/command.ts';
import type { SettledLetters } from '../core/state/rocketmq/broker-set-state.ts';
import type { ExternalCluster, MetadataState, Topic } from '../core/state/state.ts';
import type { KafkaNote } from '../core/state/tier/kafka-notes.ts';
import type { Holder, TopicPlace } from '../core/state/topic-view.ts';
import type { KeptTailOf } from '../core/topics/messages/fates.ts';
import type { SessionMember } from '../core/topics/samples.ts';
import type { QueueChangeTask, SetTask } from '../core/topics/tasks.ts';
import type { AddressFilter } from '../net/inbound/address-ranges.ts';
import type { OpenConnection } from '../redis/connections.ts';
import type { BrokerAccess } from '../rocketmq/client/broker-access.ts';
import type { ClientSettings } from './kafka/client/kafka-client.ts';
import type { AccessSettings } from './streams/master-session.ts';

/** How this node reaches brokers. */
export type BrokerAccessPorts = {
  readonly self: NodeName;
  readonly clock: ClockPort;
  readonly openConnection: OpenConnection;
  /** The settings for connecting to Redis servers; null if this node has none. */
  readonly redis: AccessSettings | null;
  readonly accessOfCluster: (cluster: string | null) => BrokerAccess;
  /** By the key of the external cluster. */
  readonly kafkaLogins: ReadonlyMap<string, Pick<ClientSettings, 'tls' | 'sasl'>>;
  /** False for the witness, which neither reads messages nor is told their keys. */
  readonly mayReadMessages: (node: NodeName) => boolean;
  /** The IDC that has the name `zone`, or else the one whose address ranges have the host. */
  readonly idcOfHost: (zone: string | null, host: string) => SiteName | null;
  readonly mayDial: AddressFilter;
  readonly idcOfClient: (clientId: string, address: string) => SiteName | null;
  /** The longest period in which RocketMQ's clients poll for routes. */
  readonly clientPollMs: number;
};

export type StreamsTask = {
  readonly state: Pick<MetadataState, 'tierId' | 'featureLevel' | 'groups'>;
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
    readonly writeQueues: number;
    readonly isStatic: boolean;
    /** The consumer groups that the SDK reads this topic for, through gRPC proxies. */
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
  readonly featureLevel: number;
};

export type ExternalTask = { readonly external: ExternalCluster; readonly topics: readonly Topic[] };

/** The functions of the node that the kinds call. The node answers them on its own thread, so each has to be cheap. */
export type HostCalls = {
  /** Read after a Raft read barrier. `topics` is null for all topics of the group. */
  streamsTask(group: GroupKey, topics: readonly string[] | null): Promise<Result<StreamsTask>>;
  /** The same without a barrier and without topics. */
  groupState(group: GroupKey): StreamsTask['state'];
  setBrokers(set: GroupName): Result<Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'>>;
  /** The other broker sets of these sets' clusters. */
  setsBeside(sets: readonly GroupName[]): GroupName[];
  /** The broker set that has a broker at this address, whether that broker runs or not. */
  setOfBroker(address: string): GroupName | null;
  /** Whether a RocketMQ topic of this name is declared on any broker set. */
  isDeclaredOnSets(topic: string): boolean;
  queueChangeTask(topic: string): Promise<Result<QueueChangeTask>>;
  /** Of one external cluster, or with null of all. */
  externalTasks(key: GroupKey | null): readonly ExternalTask[];
  /** Refuses unless the leader's list is complete. `sessions` also counts producers. */
  sessionMembers(
    cluster: ClusterName,
  ): Promise<Result<{ readonly members: readonly SessionMember[]; readonly sessions: number }>>;
  /** The topics of these places, with their broker groups, and the consumer groups that read them or have this name. */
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
  /** The path of the saved writes of a history record, within this node's data directory. */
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
