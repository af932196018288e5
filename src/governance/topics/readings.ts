/**
 * A reading is what one master reports about its topics at one moment, in the same form for every kind of broker.
 * Backlogs, flows and alerts are all derived from readings.
 */

import { aboutBrokerSet, aboutGroup } from '../../core/alerts/subject.ts';
import type { BrokerKind } from '../../core/primitives/broker-kinds.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { clusterName, groupKey, groupName } from '../../core/primitives/identifiers.ts';
import type { Holder } from '../../core/state/topic-view.ts';
import type { OffsetFault } from './offsets.ts';
import type { Sample, SampledLease, SampleJob, Storage, VanishedMessages } from './samples.ts';

export type ReadingMember = { readonly member: string; readonly idc: string | null };

/** One consumer group's position in one queue. */
export type QueuePosition = {
  readonly queue: number;
  /** The messages that the group has not acknowledged, including those that a member has fetched. */
  readonly backlog: number;
  /**
   * The number of messages that the group has acknowledged. If the field is absent, the number is the queue's `written`
   * minus `backlog`. That subtraction is right only if both figures come from one request to the broker: otherwise a
   * message that was written between two requests would count as acknowledged.
   */
  readonly done?: number;
  /** The queue's `written` at the moment of `done`, if the broker reports the two together. */
  readonly end?: number | undefined;
  /** True if some member of the group is known to have read from the queue, at any time. */
  readonly wasRead?: boolean | undefined;
  /** The part of `backlog` that a member has fetched. Absent if the broker does not say. */
  readonly pending?: number | undefined;
  readonly isEstimate?: boolean | undefined;
  /**
   * The age of the oldest unacknowledged message. It is null if there is no such message, or if the broker does not
   * report it.
   */
  readonly oldestAgeMs: number | null;
  /** The members that hold the queue. Null if that is unknown, as for POP consumers. */
  readonly readers: readonly ReadingMember[] | null;
  /** The committed offset, or null if there is none. Absent if the broker does not say. */
  readonly offset?: number | null | undefined;
  readonly fault?: OffsetFault | undefined;
};

/** The recent calls of a consumer group's handlers, for first deliveries and for retries. */
export type AttemptRates = { readonly perSecond: number; readonly failedPerSecond: number };

/** A RocketMQ master's retry topics for one consumer group. A failed message enters them when its retry is due. */
export type RetryQueue = {
  /** Counts all retries that have ever become due. */
  readonly written: number;
  /** Counts all messages that the group has ever acknowledged on this master, in any topic and including retries. */
  readonly done: number;
  /** The retries that are due, and that the group has not acknowledged. */
  readonly backlog: number;
  readonly oldestAgeMs: number | null;
};

export type ConsumerReading = {
  readonly consumerGroup: string;
  /**
   * All live members of the group, including those that hold no queue on this master. It is null if the members are
   * unknown.
   */
  readonly members: readonly ReadingMember[] | null;
  /** How many further members share a name with one of `members`. The SDK names a member after its host by default. */
  readonly namesakes?: number | undefined;
  /** Whether the group has members that may commit their offsets only at long intervals. */
  readonly commitsInBatches?: boolean | undefined;
  /**
   * True if the brokers are set to deliver nothing to the group, or if the group has members and all of them are
   * paused.
   */
  readonly isPaused: boolean;
  /**
   * The number of the group's dead letters on this master. RocketMQ counts them for the whole group, so that count
   * appears only in the reading of the group's first topic.
   */
  readonly deadLetters: number;
  /**
   * On RocketMQ, the number of all the group's dead letters on this master. Unlike `deadLetters`, it appears with every
   * topic.
   */
  readonly allDeadLetters?: number;
  /** The leases by which the group's members hold their queues. Only Redis Streams have leases. */
  readonly leases?: readonly SampledLease[] | undefined;
  /** What the members report about this topic on all masters together. Absent if no member reports its attempts. */
  readonly attempts?: AttemptRates | undefined;
  /** The topics of a group share one retry topic, so it appears with each of them. */
  readonly retryQueue?: RetryQueue | undefined;
  readonly queues: readonly QueuePosition[];
};

export type TopicReading = {
  readonly topic: string;
  /** An id that changes when the topic is deleted and created again. It is absent if the broker reports no such id. */
  readonly incarnation?: string | undefined;
  readonly heldQueues?: number | undefined;
  readonly storage?: Storage | undefined;
  /** `written` counts all messages ever written to the queue, so only its growth has a meaning. */
  readonly queues: readonly { readonly queue: number; readonly written: number }[];
  /** The key that most of the newest messages in the busiest queue share. It is null if no such key was seen. */
  readonly hotKey: { readonly queue: number; readonly key: string } | null;
  /** How late the most overdue delayed message is. 0 if none is overdue, and null if that is unknown. */
  readonly overdueMs: number | null;
  /** The mean size of recent messages. Null if that is unknown. */
  readonly meanBytes: number | null;
  readonly consumers: readonly ConsumerReading[];
};

export type Reading = {
  readonly kind: BrokerKind;
  /** The consumer groups whose offsets `pollux consumer-group skip` has moved since the last reading. */
  readonly skippedGroups?: readonly string[];
  readonly cluster: string;
  /** The name of the broker group or broker set. */
  readonly group: string;
  /** The IDC of the master. */
  readonly idc: string | null;
  /**
   * Identifies the server that is the master. After a change of master, the queues' counters may have jumped in either
   * direction.
   */
  readonly master: string;
  /** When the master was read, by this node's monotonic clock. */
  readonly atMs: number;
  readonly topics: readonly TopicReading[];
  /** The topics that the master has, or should have, and that could not be read. */
  readonly failed?: Sample['failed'];
  /**
   * The unread messages that were lost because their topic was recently deleted on this master. It is set only for
   * brokers whose topics have no `incarnation`.
   */
  readonly vanished?: readonly VanishedMessages[] | undefined;
  /** The rewinds that a recent change of master has undone. Only RocketMQ keeps offsets apart from its replicated log. */
  readonly undoneRewinds?: readonly VanishedMessages[] | undefined;
};

/** A master that carries topics. `problem` says why its last sample failed, and is null if it succeeded. */
export type ReadingSource = {
  readonly cluster: string;
  readonly group: string;
  readonly problem: string | null;
};

/**
 * A broker group, broker set or Kafka cluster to sample, with the job that samples it and the nodes that may run that
 * job.
 */
export type SampledHolder = Holder & {
  readonly job: SampleJob;
  readonly nodes: readonly NodeName[];
  /** If the holder belongs to another cluster than `cluster`, these are the only topics that it holds for `cluster`. */
  readonly onlyTopics?: readonly string[];
};

/** Returns the subject of an alert about a broker group, a broker set or a Kafka cluster. */
export function aboutHolder({ kind, cluster, group }: Holder) {
  const about = { streams: aboutGroup, kafka: aboutGroup, rocketmq: aboutBrokerSet }[kind];
  return about(groupKey(clusterName(cluster), groupName(group)));
}

export const failureText = ({ topic, problem }: NonNullable<Reading['failed']>[number]): string =>
  `Topic ${topic} cannot be sampled. ${problem}`;
