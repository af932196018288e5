/** What a search knows of one message. `contract/messages.ts` explains the fields. This file loads no schema. */
import type { BrokerKind } from './broker-kinds.ts';

export const MESSAGE_FATES = ['stored', 'survived', 'cutOff', 'delayed', 'removed'] as const;
export const TRANSACTION_STATES = ['open', 'rolledBack'] as const;
export const DELIVERY_STATES = [
  'waiting',
  'held',
  'retrying',
  'dead',
  'acknowledged',
  'skipped',
  'unknown',
] as const;

export type DeliveryStatus = {
  readonly consumerGroup: string;
  readonly state: (typeof DELIVERY_STATES)[number];
  readonly member: string | null;
  readonly failures: number | null;
  readonly reason: string | null;
  readonly note: string | null;
  readonly consumedWallMs?: number | undefined;
};

export type MessageLife = {
  readonly kind: BrokerKind;
  readonly cluster: string;
  readonly topic: string;
  readonly id: string;
  readonly group: string;
  readonly queue: number;
  readonly position: string | null;
  readonly sentWallMs: number | null;
  readonly storedWallMs: number | null;
  readonly application: string | null;
  readonly host: string | null;
  readonly broker: string | null;
  readonly epoch: number | null;
  readonly fate: (typeof MESSAGE_FATES)[number];
  readonly fateText: string;
  readonly transaction?: (typeof TRANSACTION_STATES)[number] | undefined;
  readonly delay?: { readonly dueWallMs: number; readonly position: string } | undefined;
  readonly deliveries: DeliveryStatus[];
  readonly content: {
    readonly key: string | null;
    readonly properties: string | null;
    readonly bodyBytes: number;
    readonly bodyBase64: string;
  } | null;
};

export const SEARCH_LIMITS = {
  textCharacters: 512,
  messagesPerAnswer: 50,
  /** Longer bodies, keys and properties are cut. */
  shownBytes: 4_096,
  /** The range of a search that names none, unless an id or an index makes a range unnecessary. */
  defaultRangeMs: 3_600_000,
  /** An open range ends this far in the future, for a broker whose clock is ahead. */
  clockSkewMs: 5_000,
  /** A request ends after about this time, with a cursor for the next one. */
  requestMs: 700,
  searchesAtOnce: 8,
  /** The messages that one request of a tail reads from all queues of one place. Each queue gives at least one. */
  tailedPerPlace: 400,
  sentPerRequest: 100,
  /** A send through a node waits this long for its turn under the topic's limit. */
  sendWaitMs: 2_000,
  /** Pairs of a topic and a broker group that a search without a topic may cover. */
  places: 500,
  /** The searches of one node take this fraction of a master's time, after a first burst. */
  brokerShare: 0.08,
  burstMs: 50,
  /** A script blocks the server, so it stops at either bound. */
  perScript: { entries: 1_000, bytes: 2 * 1024 * 1024, queues: 64 },
  /** Messages that are fetched at once from a RocketMQ queue, and asked for from its index. */
  rocketmqBatch: 8,
  indexResults: 32,
  /** The records of ended transactions that are read to tell whether one is still open. */
  transactionRecords: 32,
  /** The consumer groups of one message that are looked at. */
  consumerGroups: 64,
} as const;

/** A note of a search. The command line adds how to search bodies. */
export const BODIES_NOT_SEARCHED = 'Bodies were not searched, only ids, keys and trace ids.';

/** Says since when a topic has all its messages, after a change that removed queues. `since` is that change's end. */
export const completenessText = (topic: string, since: string): string =>
  `Topic ${topic} is complete only since ${since}, when a change of its queues ended. The handled messages of the old queues did not move along.`;
