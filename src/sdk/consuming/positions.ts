/**
 * Tells an archiver where each message stood in its queue, so that it can prove that it has missed none. Nothing here is
 * part of the public interface.
 */
import type { ReceivedMessage } from '../stream-message.ts';

/** `group` is the broker group, the broker set or the Kafka cluster. `offset` counts all messages ever written to the queue. */
export type MessagePosition = { readonly group: string; readonly queue: number; readonly offset: number };

/** The key of a message's position. A redelivery on RocketMQ has none, because it comes from a retry topic. */
export const POSITION = Symbol('position');

export type PositionedMessage = ReceivedMessage & { readonly [POSITION]?: MessagePosition | undefined };

export const positionOf = (message: PositionedMessage): MessagePosition | undefined => message[POSITION];

/** Gets `count` positions from `first` on that hold no message for the consumer group, such as Kafka's transaction markers. */
export type OnPassed = (topic: string, first: MessagePosition, count: number) => void;

/** The key of a consumer's option of the type `OnPassed`. Messages have a position only if that option is set. */
export const ON_PASSED = Symbol('onPassed');
