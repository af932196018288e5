/** What producers and consumers need of Kafka's and RocketMQ's own clients. */
import type { RouteAnswer } from '../../contract/routes.ts';
import type { Refusal, Result } from '../../core/primitives/refusal.ts';
import type { OnPassed, PositionedMessage } from '../consuming/positions.ts';
import type { CheckedMessage } from '../producer-input.ts';
import { decodeProperties, type ReceivedMessage } from '../stream-message.ts';

/** Options that are handed to the clients of external clusters. */
export type ExternalOptions = {
  /** Connection options of `@platformatic/kafka`, such as `tls` and `sasl`. */
  readonly kafka?: Readonly<Record<string, unknown>>;
  /** Options of `rocketmq-client-nodejs`, such as `sslEnabled` and `sessionCredentials`. */
  readonly rocketmq?: Readonly<Record<string, unknown>>;
};

export const EXTERNAL_LIMITS = {
  requestTimeoutMs: 3_000,
  /** A message of RocketMQ returns after this time, unless its consumer extends that. */
  invisibleMs: 20_000,
  /** The shortest long poll that RocketMQ's proxy accepts, and its largest batch. */
  pollMs: 5_000,
  popBatch: 32,
  /** Each message that a consumer holds costs RocketMQ a request and a write in each third of `invisibleMs`. */
  poppedMessages: 2_048,
  /** The concurrent requests about fetched messages. Those of a whole batch at once would run into their timeout. */
  receiptRequests: 128,
  reopenPauseMs: { first: 200, longest: 5_000 },
} as const;

export type RouteCluster = NonNullable<RouteAnswer['external']>['clusters'][number];

/** During a move, a consumer group reads the new queues only once the route allows it. */
export function isOpenFor({ external }: RouteAnswer, group: string, consumerGroup: string): boolean {
  const closed = external?.closed;
  return !closed?.groups.includes(group) || closed.exceptFor.includes(consumerGroup);
}

export type ExternalMessage = Pick<ReceivedMessage, 'id' | 'key' | 'body' | 'properties' | 'record'> & {
  readonly delayMs: number;
};

/** `fields` alternates names and values. */
function fieldOf(fields: CheckedMessage['encoded']['fields'], name: string): string | Buffer | undefined {
  for (let at = 0; at < fields.length; at += 2) if (fields[at] === name) return fields[at + 1];
  return undefined;
}

export function outgoingOf(
  id: string,
  { key, delayMs, record, encoded: { fields } }: CheckedMessage,
): ExternalMessage {
  const body = fieldOf(fields, 'body') ?? '';
  const properties = fieldOf(fields, 'properties');
  return {
    id,
    key: key ?? null,
    delayMs,
    body: typeof body === 'string' ? Buffer.from(body) : body,
    properties: (properties !== undefined && decodeProperties(Buffer.from(properties))) || {},
    ...(record !== undefined && { record }),
  };
}

export type ExternalAttempt =
  | { readonly kind: 'acknowledged'; readonly queue: number; readonly entryId: string }
  /** Nothing was written. With `mayPass`, a later attempt or a newer route may succeed. */
  | { readonly kind: 'refused'; readonly refusal: Refusal; readonly mayPass: boolean }
  | { readonly kind: 'unknown'; readonly detail: string };

export const refusedAttempt = (refusal: Refusal, mayPass: boolean): ExternalAttempt => ({
  kind: 'refused',
  refusal,
  mayPass,
});

/** It is `unknown` if no broker has answered. */
export type LoginOutcome = 'accepted' | 'refused' | 'unknown';

/** One topic at one cluster. */
export type ExternalTopicPlace = {
  readonly cluster: RouteCluster;
  readonly topic: string;
  readonly isOrdered: boolean;
};

export type ExternalWriter = {
  /** Keeps the order of these messages' keys. No promise rejects. */
  write(messages: readonly ExternalMessage[]): Promise<ExternalAttempt>[];
  close(): void;
};

export type Fetched = {
  readonly message: PositionedMessage;
  /** Set if the body cannot be decompressed. The message then fails without reaching the handler. */
  readonly whyUnreadable?: string;
  readonly queue: number;
  readonly entryId: string;
  /** The deliveries that the broker has counted before this one. */
  readonly earlierAttempts: number;
  /** On an ordered topic, the messages of one lane are handled one after the other. */
  readonly lane: string;
  /** True once the broker gives the message to another member, or to this one again. */
  isLost(): boolean;
  acknowledge(): void;
  /** Rejects unless the dead letter is stored. */
  putAside(reason: string, attempts: number): Promise<void>;
};

export type Source = {
  /** How many messages to hold for each handler. */
  readonly aheadPerHandler: number;
  /** The most messages to hold for all handlers together. */
  readonly mostHeld: number;
  /** Whether the last answers of the brokers suggest that the next fetch need not wait for a producer. */
  hasBacklog(): boolean;
  /** Waits for messages. After a rejection the source is closed, and another is opened. */
  fetch(count: number): Promise<Fetched[]>;
  /** The queues that this member reads or holds messages of. */
  held(): readonly number[];
  /** Records the acknowledgements, and gives the other messages back. Never rejects. */
  close(): Promise<void>;
};

/** A source may leave out the messages without one of `tags`, if its broker can filter. */
export type SourcePlace = ExternalTopicPlace & {
  readonly consumerGroup: string;
  readonly tags?: readonly string[] | undefined;
  /** If it is set, the messages need their positions. */
  readonly onPassed?: OnPassed | undefined;
};

/** What a source may use of the reader that has opened it. */
export type SourceReader = {
  /** Reports a problem that does not end the source. */
  tell(problem: Refusal): void;
  /** Resolves when the handlers that are running now have ended. */
  handlersEnded(): Promise<unknown>;
};

export type OpenSource = (place: SourcePlace, reader: SourceReader) => Promise<Result<Source>>;
