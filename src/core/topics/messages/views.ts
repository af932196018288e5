/** What a listener may ask the worker about single messages. `contract/messages.ts` describes the fields. */
import type { DeadLetter, DeadLetterPage, DeadLetterQuery } from '../../leader/streams-port.ts';
import type { MessageLife } from '../../primitives/message-life.ts';
import type { Refusal, Result } from '../../primitives/refusal.ts';

export type SearchQuery = {
  readonly cluster?: string | undefined;
  readonly topic?: string | undefined;
  readonly text?: string | undefined;
  readonly fromWallMs?: number | undefined;
  readonly untilWallMs?: number | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
  /** The applications, as `cluster/name`, whose messages the caller may read. */
  readonly readable: readonly string[] | 'all';
};

export type SearchPage = {
  readonly messages: MessageLife[];
  readonly next: string | null;
  readonly progress: number;
  readonly notes: string[];
  readonly problems: Refusal[];
};

export type RocketmqSubscription = {
  readonly cluster: string;
  readonly topic: string;
  readonly consumerGroup: string;
};

export type ResendOrder = RocketmqSubscription &
  Pick<MessageLife, 'id' | 'group' | 'queue'> & { readonly position: string };

type Counted = Promise<Result<{ readonly count: number }>>;

export type MessageViews = {
  messageSearch(query: SearchQuery): Promise<Result<SearchPage>>;
  messageResend(order: ResendOrder): Counted;
  rocketmqLetters(query: RocketmqSubscription & DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  rocketmqLetter(query: RocketmqSubscription & { readonly id: string }): Promise<Result<DeadLetter>>;
  rocketmqLettersSettle(
    order: RocketmqSubscription & { readonly action: 'resend' | 'drop'; readonly ids: readonly string[] },
  ): Counted;
};
