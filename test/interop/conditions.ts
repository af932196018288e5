/** The failures after which a test with real brokers may repeat a step. Most come of JVMs that share two cores. */
import type { Condition } from '../support/repeat-on.ts';

/** Such an apply continues where it stopped. */
export const APPLY_TIMED_OUT: Condition = {
  because: 'a broker did not answer an apply in time',
  pattern: /\b(timedOut|brokerUnreachable|outcomeUnknown|outcome unknown)\b/,
};

/** A JVM that is still loading its classes can exceed the client's 3 s for its first request, and then fails to start. */
export const COLD_CLIENT: Condition = {
  because: "a Java client's first request timed out",
  pattern: /Remoting(Timeout|Connect|TooMuchRequest)Exception/,
};

/** A broker registers a new topic a moment after it has taken it, and producers poll for routes. */
export const NO_ROUTE_YET: Condition = {
  because: 'a Java producer had no route of a new topic yet',
  pattern: /No route info|Can not find Message Queue/,
};

/** A broker's first write loads its classes. */
export const COLD_BROKER: Condition = {
  because: 'the first send to a broker timed out',
  pattern: /\bunknown\b|timedOut|Send \[\d\] times, still failed/,
};

/** A consumer on Kafka joins a second group for resent messages, and its first deliveries do not wait for that. */
export const NO_RESENT_READER_YET: Condition = {
  because: 'a new consumer on Kafka did not read resent messages yet',
  pattern: /No member of \S+ reads resent messages/,
};
