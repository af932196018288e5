/** What the kinds of broker may use of the worker that runs them: connections, and slices of the replicated state. */

import type { ClockPort } from '../core/node/ports.ts';
import type { GroupKey, GroupName, NodeName } from '../core/primitives/identifiers.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { Command } from '../core/state/command.ts';
import type { SettledLetters } from '../core/state/rocketmq/broker-set-state.ts';
import type { ExternalCluster, MetadataState, Topic } from '../core/state/state.ts';
import type { TopicPlace } from '../core/state/topic-view.ts';
import type { KeptTailOf } from '../core/topics/messages/fates.ts';
import type { SetTask } from '../core/topics/tasks.ts';
import type { AddressFilter } from '../net/inbound/address-ranges.ts';
import type { OpenConnection } from '../redis/connections.ts';
import type { BrokerAccess } from '../rocketmq/client/broker-access.ts';
import type { AccessSettings } from './streams/master-session.ts';

/** How this node reaches brokers. */
export type BrokerAccessPorts = {
  readonly self: NodeName;
  readonly clock: ClockPort;
  readonly openConnection: OpenConnection;
  /** The settings for connecting to Redis servers; null if this node has none. */
  readonly redis: AccessSettings | null;
  readonly accessOfCluster: (cluster: string | null) => BrokerAccess;
  readonly mayDial: AddressFilter;
};

export type StreamsTask = {
  readonly state: Pick<MetadataState, 'tierId' | 'featureLevel' | 'groups'>;
  readonly topics: readonly { readonly topic: Topic; readonly declaredGroups: readonly string[] }[];
  /** The owners of all declared consumer groups of the cluster, by the group's name. Empty without `withOwners`. */
  readonly owners: ReadonlyMap<string, string>;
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
    /** The topic is declared on an external cluster, so its declared groups read through gRPC proxies. */
    readonly isProxied: boolean;
    readonly declaredGroups: readonly string[];
    readonly traceMasters: readonly string[];
    readonly settled: readonly SettledLetters[];
  };

export type ExternalFacts = PlaceFacts & {
  readonly external: ExternalCluster;
  readonly declaredGroups: readonly string[];
};

/** The functions of the node that the kinds call. The node answers them on its own thread, so each has to be cheap. */
export type HostCalls = {
  streamsTask(group: GroupKey, topics: readonly string[], withOwners: boolean): Promise<Result<StreamsTask>>;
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
