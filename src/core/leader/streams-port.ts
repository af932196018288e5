/** The operations on Redis Streams that listeners may use. No call rejects. */
import type { Refusal, Result } from '../primitives/refusal.ts';
import type { Topic } from '../state/state.ts';
import type { Reposition, Repositioned } from './reposition.ts';

export type DeadLetter = {
  /** `<broker group>:<entry id>`. */
  readonly id: string;
  readonly deadWallMs: number;
  readonly queue: number;
  readonly attempts: number;
  readonly reason: string;
  readonly member: string;
  readonly messageId: string;
  readonly key: string | null;
  /** The message's properties as they are stored: the text of a JSON object. */
  readonly properties: string | null;
  readonly bodyBytes: number;
  readonly bodyBase64: string;
};

/** `problems`: why broker groups are missing from the page. `next`: the `after` of the next page. */
type Page = { readonly next: string | null; readonly problems: Refusal[] };
export type DeadLetterPage = Page & { readonly deadLetters: DeadLetter[]; readonly total: number };

export type DeadLetterQuery = { readonly after?: string | undefined; readonly limit: number };
export type Subscription = { readonly topic: Topic; readonly consumerGroup: string };

export type StreamsPort = {
  /** The reasons why the change of a topic's queues cannot finish yet, as sentences for operators. */
  changeObstacles(topic: Topic): Promise<Result<readonly string[]>>;
  /** Removes the consumer group from the topic's queues, and returns from how many. */
  forget(of: Subscription): Promise<Result<{ readonly queues: number }>>;
  reposition(topics: readonly Topic[], order: Reposition): Promise<Result<Repositioned>>;
  deadLetters(of: Subscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: Subscription, id: string): Promise<Result<DeadLetter>>;
  settle(
    of: Subscription,
    action: 'resend' | 'drop',
    ids: readonly string[],
  ): Promise<Result<{ readonly count: number }>>;
};
