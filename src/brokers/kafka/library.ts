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

/** A topic name has at most 249 characters, which two names of a tier can exceed. So a group has one such topic. */
export const deadLetterTopic = (consumerGroup: string): string => `${consumerGroup}.dead-letters`;

/** The message of the innermost error. The client wraps the errors of its attempts, often several times. */
export function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const inner: unknown =
    error instanceof AggregateError ? error.errors.findLast((one) => one instanceof Error) : undefined;
  return inner === undefined ? error.message : causeOf(inner);
}
