/**
 * What the tier asks of a kind of broker. `TopicBroker` serves the operators' requests on every kind. `ExternalBroker` keeps
 * a topic on an external cluster, samples it, and closes it for a move.
 */

import type { Result } from '../core/primitives/refusal.ts';
import type { TopicPlace } from '../core/state/topic-view.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../core/topics/messages/dead-letters.ts';
import type { Counted, ResendOrder } from '../core/topics/messages/views.ts';
import type { Reposition, Repositioned } from '../core/topics/reposition.ts';
import type { QueuesSample } from '../core/topics/samples.ts';
import type { Searcher } from './search-step.ts';

export const EXTERNAL_LIMITS = {
  requestTimeoutMs: 5_000,
  /** Topics that the leader works on at once. */
  topicsAtOnce: 8,
  /** A topic that does not move is compared with its cluster this often, and after a failure that often. */
  provisionEveryMs: 60_000,
  retryEveryMs: 3_000,
  closeAgainMs: 15_000,
  checkEveryMs: 10_000,
  /** A sample that has read no topic in this time gives up, instead of waiting for the timeout of each. */
  silentClusterMs: 15_000,
  /** A sample costs a few connections for each topic, so many topics are sampled less often. */
  restMsPerTopic: 500,
  /** The queues of one topic whose oldest unread message is fetched for its age, in each sample. */
  agesPerTopic: 32,
  /** RocketMQ hides a popped message from the offsets until it returns, which takes the SDK's 20 s and the broker's revival. */
  popSettleMs: 45_000,
  /** RocketMQ's brokers store writes to a read-only topic. Producers and proxies stop with their next route, by default within 30 s. */
  rocketmqRouteMs: 35_000,
  /** Room for the SDK's largest message and its batch. */
  kafkaBatchBytes: 2 * 1024 * 1024,
  kafkaReplicas: 3,
  /** The time in which all brokers usually apply a topic's setting. */
  kafkaSettingMs: 700,
  /** One fetch of a search or of dead letters, and the most fetches for one page of dead letters. */
  kafkaFetchBytes: 256 * 1024,
  kafkaLetterFetches: 64,
  /** Producers set the timestamps, so a search reads this far beyond the end of its range. */
  kafkaDisorderMs: 60_000,
  partitionsNamed: 5,
} as const;

export type HostedTopic = {
  readonly name: string;
  readonly queues: number;
  readonly isOrdered: boolean;
  readonly readers: readonly string[];
};

export type SampledTopic = QueuesSample['topics'][number];

export type ExternalBroker = {
  /** Creates what is missing of the topic and its consumer groups, which begin at its first message. */
  provision(topic: HostedTopic): Promise<Result<unknown>>;
  /** Once this has succeeded with false, the topic is closed, also after a failover. On RocketMQ that binds only through routes. */
  setWritable(topic: HostedTopic, isWritable: boolean): Promise<Result<unknown>>;
  sample(topic: HostedTopic, withAges: boolean): Promise<Result<SampledTopic>>;
  /** Sentences about messages that have yet to join the topic's queues. */
  delayed(topic: HostedTopic): Promise<Result<string[]>>;
  /** How long a group's backlog has to stay 0 before nothing can come again. */
  settleMs(topic: HostedTopic): number;
  /** How long after a topic was closed the brokers may still store a write. */
  readonly closeDelayMs: number;
};

export const NO_TRAFFIC_FACTS = { hotKey: null, overdueMs: null, meanBytes: null } as const;

/** Which member reads a queue is known from the sessions only. */
export const positionOf = (consumerGroup: string, backlog: number, oldestAgeMs: number | null) => ({
  consumerGroup,
  backlog,
  oldestAgeMs,
  readers: null,
  renewals: 0,
});

/** One consumer group on those places of one topic that are of the same kind. */
export type Subscription = {
  readonly topic: string;
  readonly places: readonly TopicPlace[];
  readonly consumerGroup: string;
};

/**
 * What an operator can ask of any kind. An instance serves one request, and no call rejects. An operation that the kind
 * lacks is declared in `core/primitives/broker-kinds.ts`, and answers with `refuseOperation`.
 */
export type TopicBroker = Searcher & {
  /** Delivers a stored message again, to one consumer group only. */
  resend(place: TopicPlace, order: ResendOrder): Promise<Result<Counted>>;
  /** Reads all places before it changes any. They may belong to several topics. */
  reposition(places: readonly TopicPlace[], order: Reposition): Promise<Result<Repositioned>>;
  deadLetters(of: Subscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: Subscription, id: string): Promise<Result<DeadLetter>>;
  settleDeadLetters(of: Subscription, action: SettleAction, ids: readonly string[]): Promise<Result<Counted>>;
  /** Removes an abandoned consumer group from the topic's queues, and returns from how many. */
  forget(of: Subscription): Promise<Result<{ readonly queues: number }>>;
  /** Closes the connections that the request has opened. */
  close(): void;
};
