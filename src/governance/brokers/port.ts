/**
 * Declares `TopicBroker`, the interface through which the tier works on topics. Redis Streams, RocketMQ and Kafka each
 * implement it.
 */

import type { BrokerConfig } from '../../core/broker-config/running-brokers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import type { Holder, QueueChangeView, TopicPlace } from '../../core/state/topic-view.ts';
import type { Closing, ClosingCheck, WritableOutcome } from '../topics/closings.ts';
import type { BrokerDetails, ConsumerDetails, TopicDetails } from '../topics/details.ts';
import type { Inventory } from '../topics/inventory.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../topics/messages/dead-letters.ts';
import type { CancelOrder, Counted, ResendOrder } from '../topics/messages/views.ts';
import type { ReplicaLayout } from '../topics/replica-layout.ts';
import type { Reposition, Repositioned } from '../topics/reposition.ts';
import type { Aged, Sample } from '../topics/samples.ts';
import type { ClosingPlan, ClosingPurpose, EndOffsets, Remainder, Side } from '../topics/sides.ts';
import type { Attempt, ProbeWork } from './probe-attempt.ts';
import type { Searcher } from './search-step.ts';
import type { Batch, BatchStored, QueueTail, Replay, TailOrder } from './send-and-tail.ts';

export const EXTERNAL_LIMITS = {
  requestTimeoutMs: 5_000,
  /** The maximum number of topics that the leader works on concurrently. */
  topicsAtOnce: 8,
  /**
   * The interval at which a topic that is not moving is compared with its declaration. After a failure, `retryEveryMs`
   * applies instead.
   */
  provisionEveryMs: 60_000,
  retryEveryMs: 3_000,
  /** The pause between two rounds of a move. If the old queues could not be closed, `closeAgainMs` applies instead. */
  moveRoundMs: 1_000,
  closeAgainMs: 15_000,
  checkEveryMs: 10_000,
  /**
   * A forecast or a plan waits this long for a new check of the clusters, and then uses the result of the previous
   * check.
   */
  checkWaitMs: 3_000,
  /**
   * The time that each topic and consumer group adds to the minimum interval between samples, so that a large cluster
   * is sampled less often.
   */
  restMs: { perTopic: 100, perGroup: 10 },
  /** For how many queues of one topic a sample fetches the oldest unread message, to find the backlog's age. */
  agesPerTopic: 32,
  /**
   * How long writes may still arrive after a RocketMQ topic is made read-only. Brokers still store them. Producers and
   * proxies stop only when they refresh their route, by default within 30 s.
   */
  rocketmqRouteMs: 35_000,
  /**
   * The `max.message.bytes` of the topics that pollux creates. It has room for a batch with the SDK's largest message.
   */
  kafkaBatchBytes: 2 * 1024 * 1024,
  /** What the headers of a dead letter, and the framing of its batch, add to a record. */
  kafkaLetterOverheadBytes: 64 * 1024,
  kafkaReplicas: 3,
  /** The maximum number of undeclared consumer groups that are read from one Kafka cluster. */
  kafkaGroups: 2_000,
  /**
   * The maximum number of fetches that a sample spends on skipping transaction markers and aborted records, to find a
   * queue's first unread message.
   */
  kafkaSkipFetches: 16,
  /** The time in which all brokers usually apply a topic's setting. */
  kafkaSettingMs: 700,
  /** How many times a node checks whether the brokers have applied a setting. The checks are `kafkaSettingMs` apart. */
  kafkaSettingChecks: 6,
  /**
   * A producer counts as transactional for this long after its last transaction. The value is Kafka's default for
   * `transaction.max.timeout.ms`.
   */
  kafkaTransactionalMs: 900_000,
  producersNamed: 5,
  /**
   * The size of one fetch for a search or for dead letters. One page of dead letters takes at most `kafkaLetterFetches`
   * fetches.
   */
  kafkaFetchBytes: 256 * 1024,
  kafkaLetterFetches: 64,
  /**
   * A search reads this far past the end of its time range, because producers set the timestamps, which may therefore
   * be out of order.
   */
  kafkaDisorderMs: 60_000,
  partitionsNamed: 5,
} as const;

export type SampleOrder = {
  /** The topics to sample, or null for all. An implementation may sample further topics. */
  readonly topics: readonly string[] | null;
  /** True on the witness, which may not read messages. Its samples therefore lack the ages and keys of messages. */
  readonly countsOnly: boolean;
  /** Returns the newest complete sample of a broker group, broker set or Kafka cluster, whichever node took it. */
  earlier(holder: Holder): Aged<Sample> | null;
};

export type Sampled = {
  readonly finding: Result<Sample>;
  /** Bounds the load on the brokers: it is the time from the start of this sample until the next may begin. */
  readonly restMs: number;
  /** How long the sample has waited for consumers' reports, so that a frozen consumer is not taken for a slow broker. */
  readonly waitedMs?: number;
};

/** `waiting` says why some of the topics cannot be created yet. */
export type ReplicaHealth = {
  readonly problems: readonly string[];
  readonly waiting: readonly string[];
  readonly layout: ReplicaLayout;
  /** The addresses of the brokers that are up. */
  readonly brokers: readonly string[];
};

/** One consumer group's subscription to one topic. All `places` are on the same kind of broker. */
export type Subscription = {
  readonly topic: string;
  readonly places: readonly TopicPlace[];
  readonly consumerGroup: string;
};

/** A subscription with unfinished resent messages. Without `isCertain`, they may belong to the group's other topics. */
export type UnreadResend = Omit<Subscription, 'places'> & { readonly isCertain: boolean };

/**
 * The operations on topics that every kind of broker implements. An instance serves one request or job, and no call
 * rejects. `look` is one step of a search; without a text it reads the newest messages. An operation that the kind
 * lacks is declared in `core/primitives/broker-kinds.ts`, and answers with `refuseOperation`.
 */
export type TopicBroker = Searcher & {
  /**
   * Reads the queues, backlogs and members of a holder's topics. A topic that cannot be read is listed, and the others
   * are still sampled.
   */
  sample(holder: Holder, order: SampleOrder): Promise<Sampled>;
  /** Writes a probe message, and reads it back. */
  probe(holder: Holder, attempt: Attempt): Promise<Result<unknown>>;
  /**
   * Gives `work` a function that writes probe messages over one connection to the master. Only the kinds of broker
   * whose masters are moved by drills implement this.
   */
  withProbeWriter?(holder: Holder, work: ProbeWork): Promise<Result<null>>;
  /**
   * Checks the replicas of the topics. Only a kind of broker whose replicas the tier does not already watch for
   * failovers implements this.
   */
  replicaHealth?(holder: Holder): Promise<Result<ReplicaHealth>>;
  /**
   * Lists all topics and consumer groups, declared or not. Only a kind of broker whose samples and registrations do not
   * show them implements this.
   */
  inventory?(holder: Holder): Promise<Result<Inventory>>;
  /**
   * Returns those of the topics that exist on the brokers. RocketMQ does not implement this, because its brokers
   * register their topics at the tier. On Kafka, a topic with one of `ownIds` is left out.
   */
  existing?(holder: Holder, topics: readonly string[], ownIds: readonly string[]): Promise<Result<string[]>>;
  /**
   * Creates the topic and its consumer groups where they are missing. A new group starts at the topic's first message.
   */
  provision(side: Side): Promise<Result<unknown>>;
  /**
   * Whether the last reconciliation left the topic as declared on this side. No broker is asked. Only a kind of broker
   * that reconciles all topics of a master together implements this.
   */
  isKept?(side: Side): Promise<boolean>;
  /**
   * Returns the obstacle to closing the topic and any warnings, and changes nothing. Only a kind of broker on which
   * closing can harm producers implements this.
   */
  planClosing?(side: Side, purpose: ClosingPurpose): Promise<Result<ClosingPlan>>;
  /**
   * Closes the topic to producers, or reopens it, and reads the result back. The result survives a failover. `KINDS`
   * says which producers are stopped on each kind of broker.
   */
  setWritable(side: Side, isWritable: boolean): Promise<Result<WritableOutcome>>;
  /** Checks that a side is still closed, and otherwise closes it again. It only reads while the side is closed. */
  keepClosed(closing: Closing): Promise<Result<ClosingCheck>>;
  /**
   * Finds what the consumer groups still have to read on this side of a move. With `upTo`, only the messages before
   * these offsets count. `areWritesOver` says that `closeDelayMs` has passed since the side was closed.
   */
  remainder(side: Side, upTo?: EndOffsets, areWritesOver?: boolean): Promise<Result<Remainder>>;
  /**
   * Deletes the messages on the old side of a move once all consumer groups have finished them. Only a kind of broker
   * without its own retention implements this.
   */
  release?(side: Side): Promise<Result<unknown>>;
  /**
   * Writes a batch to one of the topic's queues. It succeeds once the brokers have given the same acknowledgement that
   * a producer would wait for.
   */
  send(places: readonly [TopicPlace, ...TopicPlace[]], batch: Batch): Promise<Result<BatchStored>>;
  /** Reads the newest messages of every queue, without using a consumer group. */
  tail(place: TopicPlace, order: TailOrder): Promise<Result<QueueTail[]>>;
  /** Delivers a stored message again, to one consumer group only. */
  resend(place: TopicPlace, order: ResendOrder): Promise<Result<Counted>>;
  /**
   * Delivers messages from an archive to one consumer group only, in their order, as `resend` would. Returns the indexes of
   * those that are acknowledged, and refuses only if none is.
   */
  replay(of: Subscription, replay: Replay): Promise<Result<number[]>>;
  /** Removes a delayed message that has not yet been delivered to its queue. */
  cancel(place: TopicPlace, order: CancelOrder): Promise<Result<Counted>>;
  /**
   * Rewinds a consumer group, or makes it skip messages. All places are read before any is changed, and they may belong
   * to several topics.
   */
  reposition(places: readonly TopicPlace[], order: Reposition): Promise<Result<Repositioned>>;
  deadLetters(of: Subscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: Subscription, id: string): Promise<Result<DeadLetter>>;
  settleDeadLetters(of: Subscription, action: SettleAction, ids: readonly string[]): Promise<Result<Counted>>;
  /**
   * Finds the subscriptions that have not finished what was resent before this time. Only a kind of broker whose backlogs
   * leave resent messages out implements this.
   */
  unreadResends?(holder: Holder, beforeWallMs: number): Promise<Result<UnreadResend[]>>;
  /** Removes an abandoned consumer group from the topic's queues, and returns the number of those queues. */
  forget(of: Subscription): Promise<Result<{ readonly queues: number }>>;
  /**
   * Reads the details of a topic that samples do not include. The result's notes say what this kind of broker cannot
   * report.
   */
  topicDetails(place: TopicPlace): Promise<Result<TopicDetails>>;
  /** The group's offsets, and the members that the brokers can describe. */
  consumerDetails(
    place: TopicPlace,
    consumerGroup: string,
    earlier: SampleOrder['earlier'],
  ): Promise<Result<ConsumerDetails>>;
  /**
   * Reads the settings and runtime figures of these brokers. Only a kind whose brokers register at the tier implements
   * this.
   */
  brokerDetails?(holder: Holder, brokers: BrokerDetails['brokers']): Promise<BrokerDetails>;
  /** Reads the settings and the users of one such broker. */
  brokerConfig?(holder: Holder, address: string): Promise<Result<BrokerConfig>>;
  /** Closes the connections that the request has opened. */
  close(): void;
};

/** The result of one round of work on a change of queues. */
export type ChangeRound = {
  /** The command that begins the next phase, or null if this phase goes on. */
  readonly next: Command | null;
  readonly waitsFor: readonly string[];
  /** The pause before the next round. If `next` is set, a pause of 0 starts the new phase at once. */
  readonly pauseMs: number;
};

/** Carries out the phases of one type of queue change. Every round is idempotent, so a new leader can repeat it. */
export type Procedure = {
  /**
   * Returns the function that does one round of the change's present phase. That function's argument is the time since
   * `beginPhase` was called.
   */
  beginPhase(change: QueueChangeView): (phaseAgeMs: number) => Promise<Result<ChangeRound>>;
  /** Closes the connections that the procedure keeps between rounds. */
  close?(): void;
};
