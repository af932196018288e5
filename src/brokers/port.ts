/** What the tier asks of a kind of broker. */

import type { Result } from '../core/primitives/refusal.ts';
import type { Command } from '../core/state/command.ts';
import type { ChangeView, Holder, TopicPlace } from '../core/state/topic-view.ts';
import type { BrokerDetails, ConsumerDetails, TopicDetails } from '../core/topics/details.ts';
import type { Inventory } from '../core/topics/inventory.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../core/topics/messages/dead-letters.ts';
import type { CancelOrder, Counted, ResendOrder } from '../core/topics/messages/views.ts';
import type { ReplicaLayout } from '../core/topics/replica-layout.ts';
import type { Reposition, Repositioned } from '../core/topics/reposition.ts';
import type { Aged, Sample } from '../core/topics/samples.ts';
import type { ClosingPlan, ClosingPurpose, EndOffsets, Remainder, Side } from '../core/topics/sides.ts';
import type { Attempt, ProbeWork } from './probe-attempt.ts';
import type { Searcher } from './search-step.ts';
import type { Batch, BatchStored, QueueTail, TailOrder } from './send-and-tail.ts';

export const EXTERNAL_LIMITS = {
  requestTimeoutMs: 5_000,
  /** Topics that the leader works on at once. */
  topicsAtOnce: 8,
  /** A topic that does not move is compared with its cluster this often, and after a failure that often. */
  provisionEveryMs: 60_000,
  retryEveryMs: 3_000,
  /** The pause between two rounds of a move, and after its old side could not be closed. */
  moveRoundMs: 1_000,
  closeAgainMs: 15_000,
  checkEveryMs: 10_000,
  /** A forecast or a plan waits this long for a new check of the clusters, and then uses the last one. */
  checkWaitMs: 3_000,
  /** A cluster with many topics or consumer groups is sampled less often. */
  restMs: { perTopic: 100, perGroup: 10 },
  /** The queues of one topic whose oldest unread message is fetched for its age, in each sample. */
  agesPerTopic: 32,
  /** RocketMQ hides a popped message from the offsets until it returns, which takes the SDK's 20 s and the broker's revival. */
  popSettleMs: 45_000,
  /** RocketMQ's brokers store writes to a read-only topic. Producers and proxies stop with their next route, by default within 30 s. */
  rocketmqRouteMs: 35_000,
  /** Room for the SDK's largest message and its batch. */
  kafkaBatchBytes: 2 * 1024 * 1024,
  /** What the headers of a dead letter, and the framing of its batch, add to a record. */
  kafkaLetterOverheadBytes: 64 * 1024,
  kafkaReplicas: 3,
  /** The most undeclared consumer groups of one cluster that are read. */
  kafkaGroups: 2_000,
  /** The most fetches with which a sample looks past markers and aborted records for a queue's first unread message. */
  kafkaSkipFetches: 16,
  /** The time in which all brokers usually apply a topic's setting. */
  kafkaSettingMs: 700,
  /** How often a node checks, at that interval, whether they have applied it. */
  kafkaSettingChecks: 6,
  /** A producer counts as transactional for this long after its last transaction. It is Kafka's default for the longest one. */
  kafkaTransactionalMs: 900_000,
  producersNamed: 5,
  /** One fetch of a search or of dead letters, and the most fetches for one page of dead letters. */
  kafkaFetchBytes: 256 * 1024,
  kafkaLetterFetches: 64,
  /** Producers set the timestamps, so a search reads this far beyond the end of its range. */
  kafkaDisorderMs: 60_000,
  partitionsNamed: 5,
} as const;

export type SampleOrder = {
  /** Null for all topics. A kind may sample more than is named. */
  readonly topics: readonly string[] | null;
  /** The witness reads no message, so its sample lacks ages and keys. */
  readonly countsOnly: boolean;
  /** The newest sample of all topics of a holder, whichever node took it. */
  earlier(holder: Holder): Aged<Sample> | null;
};

/** `restMs` bounds the load on the brokers: it is the time from the start of this sample until the next may begin. */
export type Sampled = { readonly finding: Result<Sample>; readonly restMs: number };

/** `waiting` says why some of the topics cannot be created yet. */
export type ReplicaHealth = {
  readonly problems: readonly string[];
  readonly waiting: readonly string[];
  readonly layout: ReplicaLayout;
};

/** One consumer group on those places of one topic that are of the same kind. */
export type Subscription = {
  readonly topic: string;
  readonly places: readonly TopicPlace[];
  readonly consumerGroup: string;
};

/**
 * What the tier can ask of any kind. An instance serves one request or job, and no call rejects. `look` is one step of a
 * search; without a text it reads the newest messages. An operation that the kind lacks is declared in
 * `core/primitives/broker-kinds.ts`, and answers with `refuseOperation`.
 */
export type TopicBroker = Searcher & {
  /** Reads the queues, backlogs and members of a holder's topics. A topic that cannot be read is listed, and hides no other. */
  sample(holder: Holder, order: SampleOrder): Promise<Sampled>;
  /** Writes a message of the tier's own, and reads it back. */
  probe(holder: Holder, attempt: Attempt): Promise<Result<unknown>>;
  /** Runs `work` on one connection to the master. Only for a kind whose masters drills move. */
  withProbeWriter?(holder: Holder, work: ProbeWork): Promise<Result<null>>;
  /** Only for a kind whose replicas the tier does not watch for a failover. */
  replicaHealth?(holder: Holder): Promise<Result<ReplicaHealth>>;
  /** Everybody's topics and consumer groups. Only for a kind whose samples and registrations do not show them. */
  inventory?(holder: Holder): Promise<Result<Inventory>>;
  /** Which of these topics exist at the holder. RocketMQ's brokers register theirs, so they need not be asked. */
  existing?(holder: Holder, topics: readonly string[]): Promise<Result<string[]>>;
  /** Creates what is missing of the topic and its consumer groups, which begin at its first message. */
  provision(side: Side): Promise<Result<unknown>>;
  /** Only for a kind whose holders are reconciled as a whole: whether that last left the side as declared. It asks no broker. */
  isKept?(side: Side): Promise<boolean>;
  /** Changes nothing. Only for a kind on which closing a topic can harm its producers. */
  planClosing?(side: Side, purpose: ClosingPurpose): Promise<Result<ClosingPlan>>;
  /** Closes the topic to producers, or reopens it. The result survives a failover. `KINDS` says how far closing reaches. */
  setWritable(side: Side, isWritable: boolean): Promise<Result<unknown>>;
  /** With `upTo`, only the messages before these offsets count. */
  remainder(side: Side, upTo?: EndOffsets): Promise<Result<Remainder>>;
  /** Frees the messages of a side that all groups have finished. Only for a kind without a retention of its own. */
  release?(side: Side): Promise<Result<unknown>>;
  /** Chooses one of the topic's queues, and succeeds once the brokers have acknowledged the batch as they would a producer's. */
  send(places: readonly [TopicPlace, ...TopicPlace[]], batch: Batch): Promise<Result<BatchStored>>;
  /** Reads every queue without a consumer group. */
  tail(place: TopicPlace, order: TailOrder): Promise<Result<QueueTail[]>>;
  /** Delivers a stored message again, to one consumer group only. */
  resend(place: TopicPlace, order: ResendOrder): Promise<Result<Counted>>;
  /** Removes a delayed message that has not joined its queue. */
  cancel(place: TopicPlace, order: CancelOrder): Promise<Result<Counted>>;
  /** Reads all places before it changes any. They may belong to several topics. */
  reposition(places: readonly TopicPlace[], order: Reposition): Promise<Result<Repositioned>>;
  deadLetters(of: Subscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: Subscription, id: string): Promise<Result<DeadLetter>>;
  settleDeadLetters(of: Subscription, action: SettleAction, ids: readonly string[]): Promise<Result<Counted>>;
  /** Removes an abandoned consumer group from the topic's queues, and returns from how many. */
  forget(of: Subscription): Promise<Result<{ readonly queues: number }>>;
  /** What the brokers know of the topic beyond its samples. The notes say what the kind cannot know. */
  topicDetails(place: TopicPlace): Promise<Result<TopicDetails>>;
  /** The group's offsets, and the members that the brokers can describe. */
  consumerDetails(
    place: TopicPlace,
    consumerGroup: string,
    earlier: SampleOrder['earlier'],
  ): Promise<Result<ConsumerDetails>>;
  /** The settings and figures of the holder's brokers. Only for a kind whose brokers register at the tier. */
  brokerDetails?(holder: Holder, brokers: BrokerDetails['brokers']): Promise<BrokerDetails>;
  /** Closes the connections that the request has opened. */
  close(): void;
};

/** The result of one round of work on a change of queues. */
export type Round = {
  /** The command that begins the next phase, or null if this phase goes on. */
  readonly next: Command | null;
  readonly waitsFor: readonly string[];
  /** The time until the next round. With `next`, 0 lets the new phase begin at once. */
  readonly pauseMs: number;
};

/** The work of the phases of one sort of change. Every round is idempotent, so a new leader can repeat it. */
export type Procedure = {
  /** Returns the function that does one round of the change's present phase. It gets the time since this call. */
  beginPhase(change: ChangeView): (phaseAgeMs: number) => Promise<Result<Round>>;
  /** Closes the connections that it keeps between rounds. */
  close?(): void;
};
