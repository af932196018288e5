/** Loads the Kafka client, which is an optional peer, and holds what the SDK and the nodes have to agree on. */
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';

export type KafkaLibrary = typeof import('@platformatic/kafka');

export async function loadKafka(): Promise<Result<KafkaLibrary>> {
  // A bundler must not demand the package from applications that use no Kafka.
  const name = '@platformatic/kafka';
  try {
    return accepted(await import(name));
  } catch (error) {
    return refused(
      'notRunning',
      `A topic on Kafka needs the package ${name}. Run: npm install ${name}@1 (${causeOf(error)})`,
    );
  }
}

export const SDK_CLIENT_ID = 'pollux-sdk';
/** The last header of a record that the SDK has written. */
export const ID_HEADER = 'pollux-id';
/** Marks the empty record with which a node finds out whether a partition still takes writes. */
export const PROBE_HEADER = 'pollux-probe';

/** The headers that a dead letter has in addition to those of its message. */
export const LETTER_HEADERS = {
  topic: 'pollux-topic',
  queue: 'pollux-queue',
  reason: 'pollux-reason',
  attempts: 'pollux-attempts',
} as const;

/** A topic name has at most 249 characters, which two names of a tier can exceed. So a group has one such topic. */
export const deadLetterTopic = (consumerGroup: string): string => `${consumerGroup}.dead-letters`;

/** The message of the innermost error. The client wraps the errors of its attempts, often several times. */
export function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const inner: unknown =
    error instanceof AggregateError ? error.errors.findLast((one) => one instanceof Error) : undefined;
  return inner === undefined ? error.message : causeOf(inner);
}
