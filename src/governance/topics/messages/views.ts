/**
 * The requests about a topic's messages and consumer groups that a node's listeners can send to the governance worker.
 * `contract/messages.ts` describes the fields.
 */

import type { AnswerOf, BodyInputOf } from '../../../contract/endpoints.ts';
import type { Principal } from '../../../core/access/roles.ts';
import type { MessageLife } from '../../../core/primitives/message-life.ts';
import type { Refusal, Result } from '../../../core/primitives/refusal.ts';
import type { PermittedPlace } from '../../../core/state/applications/grants.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import type { Reposition, Repositioned } from '../reposition.ts';
import type { DeadLetter, DeadLetterPage, DeadLetterQuery, SettleAction } from './dead-letters.ts';

export type SearchQuery = {
  readonly cluster?: string | undefined;
  readonly topic?: string | undefined;
  readonly text?: string | undefined;
  readonly inBodies?: boolean | undefined;
  readonly delayed?: boolean | undefined;
  readonly fromWallMs?: number | undefined;
  readonly untilWallMs?: number | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
  /** The caller of the search. Its rights decide for which topics the answer includes the messages' keys and bodies. */
  readonly reader: Principal;
};

export type SearchedPlace = TopicPlace & {
  readonly showsContents: boolean;
  readonly completeSinceWallMs?: number | undefined;
};

export type SearchPage = {
  readonly messages: MessageLife[];
  readonly next: string | null;
  readonly progress: number;
  readonly notes: string[];
  readonly problems: Refusal[];
};

export type SubscriptionNames = {
  readonly cluster: string;
  readonly topic: string;
  readonly consumerGroup: string;
};

/**
 * A topic, with the places for which the caller's access was checked. The worker uses exactly these places, and does
 * not resolve the topic's name again.
 */
type PermittedPlaces = { readonly topic: string; readonly places: readonly PermittedPlace[] };
export type PermittedSubscription = SubscriptionNames & PermittedPlaces;

export type ResendOrder = SubscriptionNames &
  Pick<MessageLife, 'id' | 'group' | 'queue'> & { readonly position: string };

export type CancelOrder = BodyInputOf<'messageCancel'>;

export type Counted = { readonly count: number };

export type SendOrder = PermittedPlaces &
  BodyInputOf<'messageSend'> & { readonly by: string; readonly limitPerSecond: number | null };
export type ReplayOrder = PermittedSubscription &
  BodyInputOf<'messageReplay'> &
  Pick<SendOrder, 'by' | 'limitPerSecond'>;
export type Sent = AnswerOf<'messageSend'>;
export type TopicTailQuery = PermittedPlaces & BodyInputOf<'messageTail'> & { readonly last: number };
export type TailPage = AnswerOf<'messageTail'>;

export type MessageViews = {
  messageSend(order: SendOrder): Promise<Result<Sent>>;
  messageTail(query: TopicTailQuery): Promise<Result<TailPage>>;
  messageSearch(query: SearchQuery): Promise<Result<SearchPage>>;
  messageResend(order: ResendOrder & PermittedPlaces): Promise<Result<Counted>>;
  messageReplay(order: ReplayOrder): Promise<Result<AnswerOf<'messageReplay'>>>;
  messageCancel(order: CancelOrder & PermittedPlaces): Promise<Result<Counted>>;
  deadLetterList(query: PermittedSubscription & DeadLetterQuery): Promise<Result<DeadLetterPage>>;
  deadLetterGet(query: PermittedSubscription & { readonly id: string }): Promise<Result<DeadLetter>>;
  deadLetterSettle(
    order: PermittedSubscription & { readonly action: SettleAction; readonly ids: readonly string[] },
  ): Promise<Result<Counted>>;
  consumerGroupForget(order: PermittedSubscription): Promise<Result<{ readonly queues: number }>>;
  consumerGroupReposition(request: {
    readonly places: readonly PermittedPlace[];
    readonly order: Reposition;
  }): Promise<Result<Repositioned>>;
};
