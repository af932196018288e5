/**
 * The failures after which a test with real brokers may repeat a step. Most of them occur because several JVMs share
 * two cores.
 */
import type { Condition } from '../support/repeat-on.ts';

/** An apply that has timed out is safe to repeat, because it continues where it stopped. */
export const APPLY_TIMED_OUT: Condition = {
  because: 'a broker did not answer an apply in time',
  pattern: /\b(timedOut|brokerUnreachable|outcomeUnknown|outcome unknown)\b/,
};

/** A JVM that is still loading its classes can exceed the client's timeout for its first request, and then fails to start. */
export const COLD_CLIENT: Condition = {
  because: "a Java client's first request timed out",
  pattern: /Remoting(Timeout|Connect|TooMuchRequest)Exception/,
};

/**
 * A producer may lack the route of a new topic: the broker registers the topic a moment after creating it, and
 * producers only poll for routes.
 */
export const NO_ROUTE_YET: Condition = {
  because: 'a Java producer had no route of a new topic yet',
  pattern: /No route info|Can not find Message Queue/,
};

/** The first write to a broker is slow, because its JVM still has to load classes. */
export const COLD_BROKER: Condition = {
  because: 'the first send to a broker timed out',
  pattern: /\bunknown\b|timedOut|Send \[\d\] times, still failed/,
};

/**
 * A consumer on Kafka joins a second group for resent messages, and its first deliveries may come before it has joined.
 */
export const NO_RESENT_READER_YET: Condition = {
  because: 'a new consumer on Kafka did not read resent messages yet',
  pattern: /No member of \S+ reads resent messages/,
};
