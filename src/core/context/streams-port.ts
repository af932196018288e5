/** What a listener may ask of the Streams on Redis masters. No call rejects. */
import type { Refusal, Result } from '../primitives/refusal.ts';
import type { Topic } from '../state/state.ts';

export type ConsumerBacklog = {
  readonly consumerGroup: string;
  /** Null for a group that nobody has declared. */
  readonly owner: string | null;
  readonly unread: number;
  /** True where `unread` was too large to count in time. */
  readonly isEstimate: boolean;
  readonly pending: number;
  readonly oldestAgeMs: number | null;
  readonly deadLetters: number;
  readonly holdsRetention: boolean;
  /** Who has claimed queues, and not released them. */
  readonly readers: { readonly session: string; readonly member: string; readonly renewal: string }[];
};

/** Of one topic on one broker group. */
export type Backlog = {
  readonly topic: string;
  readonly group: string;
  readonly messages: number;
  readonly bytes: number;
  readonly dropped: number;
  readonly consumerGroups: ConsumerBacklog[];
};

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
  /** As stored: a JSON object. */
  readonly properties: string | null;
  readonly bodyBytes: number;
  readonly bodyBase64: string;
};

/** `problems`: why broker groups are missing from the page. `next`: the `after` of the next page. */
type Page = { readonly next: string | null; readonly problems: Refusal[] };
export type BacklogPage = Page & { readonly backlogs: Backlog[] };
export type DeadLetterPage = Page & { readonly deadLetters: DeadLetter[]; readonly total: number };

export type BacklogQuery = {
  readonly cluster: string;
  readonly topic?: string | undefined;
  readonly consumerGroup?: string | undefined;
  readonly after?: string | undefined;
};
export type DeadLetterQuery = { readonly after?: string | undefined; readonly limit: number };
export type Subscription = { readonly topic: Topic; readonly consumerGroup: string };

export type StreamsPort = {
  backlogs(query: BacklogQuery): Promise<Result<BacklogPage>>;
  /** Answers on how many queues the group was. */
  forget(of: Subscription): Promise<Result<{ readonly queues: number }>>;
  deadLetters(of: Subscription, query: DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetter(of: Subscription, id: string): Promise<Result<DeadLetter>>;
  settle(
    of: Subscription,
    action: 'resend' | 'drop',
    ids: readonly string[],
  ): Promise<Result<{ readonly count: number }>>;
};
