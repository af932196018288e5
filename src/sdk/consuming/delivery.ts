/** The types of a consumer's settings, and of the messages that its handler gets. */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import type { GatewayAddress } from '../../core/streams/session-messages.ts';
import type { SdkListener } from '../sdk-event.ts';
import type { ReceivedMessage, TraceContext } from '../stream-message.ts';
import type { ConsumerTimes } from './limits.ts';
import type { OnPassed } from './positions.ts';

/** A message as a handler gets it, and where it was read. */
export type Delivery<Value = unknown> = ReceivedMessage & {
  readonly tag: string | null;
  readonly topic: string;
  /** The broker group. */
  readonly group: string;
  readonly queue: number;
  /** The message's entry id in the queue's Redis Stream. */
  readonly entryId: string;
  /** The number of this delivery attempt. It begins at 1, and keeps counting across restarts and handovers. */
  readonly attempt: number;
  /** A fencing token that rises with each owner of the queue. A database can refuse writes that carry a lower one. */
  readonly generation: number;
  /**
   * Aborted when the message may be handled again: the lease or `handlerTimeoutMs` has expired, or a handover or
   * `close` has stopped waiting.
   */
  readonly signal: AbortSignal;
  /** The W3C trace context among the properties, if there is a valid one. */
  readonly trace: TraceContext | null;
  /** The JSON body as parsed by the option `schema`; undefined without a schema. */
  readonly value: Value;
};

/** The message is acknowledged when the handler returns or resolves, and retried when it throws or rejects. */
export type Handler<Value = unknown> = (message: Delivery<Value>) => void | Promise<void>;

/**
 * Gets one or more messages of one topic. They are acknowledged together when the handler returns or resolves. When it
 * throws or rejects, each of them is retried in a batch of its own.
 */
export type BatchHandler<Value = unknown> = (messages: readonly Delivery<Value>[]) => void | Promise<void>;

/** Where a new consumer group begins: at the oldest message kept (`earliest`, or `first`), at the next one, or at a time. */
export type StartFrom = 'earliest' | 'first' | 'latest' | Date;

/** The key of a consumer's option for its `Demand`. It is no part of the public interface. */
export const DEMAND = Symbol('demand');
export type Demand = {
  isOpen(): boolean;
  /** Set by the consumer, and called whenever `isOpen` may have become true. */
  onOpen: () => void;
  /** Set by the consumer. */
  sessionId: string;
  /** The session announces it. */
  address(): GatewayAddress;
};

/**
 * The key of a consumer's option that is no part of the public interface. If the option is true, a message that reaches
 * the handler is retried for ever. No message has to be blamed then, so retries and crash suspects come in whole batches.
 */
export const NO_DEAD_LETTERS = Symbol('noDeadLetters');

/** The options of a consumer after they were checked. */
export type MemberSettings = {
  readonly cluster: string;
  readonly idc: string | null;
  readonly topics: readonly string[];
  readonly tags?: readonly string[] | undefined;
  readonly consumerGroup: string;
  readonly member: string;
  readonly application: string;
  /** A handler of single messages gets batches of one, through `forSingleMessages`. */
  readonly batchHandler: BatchHandler;
  readonly maxBatchSize: number;
  /** The option `NO_DEAD_LETTERS`. */
  readonly retriesForEver?: boolean;
  /** The option `ON_PASSED`. */
  readonly onPassed?: OnPassed | undefined;
  /** Must not throw. */
  readonly onEvent: SdkListener;
  readonly schema?: StandardSchemaV1 | undefined;
  /** The Redis user to log in as. If omitted, the user that the topic's route names. */
  readonly username?: string | undefined;
  readonly startFrom?: StartFrom | undefined;
  readonly maxInFlight?: number | undefined;
  /** Set for a `for await` loop, which cannot take a message before it has finished the last, even after a timeout. */
  readonly isLoop?: boolean;
  readonly handlerTimeoutMs?: number | undefined;
  readonly maxPrefetch?: number | undefined;
  readonly maxBufferedBytes?: number | undefined;
  /** Given by the gateway, which starts a handler only for a caller that waits. */
  readonly demand?: Demand | undefined;
  readonly times?: Partial<ConsumerTimes>;
};
