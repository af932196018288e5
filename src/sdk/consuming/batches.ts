/** The rules for batches that the readers of all kinds of broker share. A single message is a batch of one. */
import type { RetryPolicy } from '../../core/streams/session-messages.ts';
import type { Handler, MemberSettings } from './delivery.ts';

export type Handling = Pick<MemberSettings, 'batchHandler' | 'maxBatchSize'>;

export const forSingleMessages = (handler: Handler): Handling => ({
  batchHandler: (messages) => messages[0] && handler(messages[0]),
  maxBatchSize: 1,
});

/**
 * What has failed. `body`: the body cannot be read or the schema rejects it, and another attempt would end in the same
 * way. `message`: the handler, on this message alone. `batch`: the handler, on several messages at once.
 */
export type FailureKind = 'body' | 'message' | 'batch';

export const handlerFailureKind = (batchSize: number): FailureKind => (batchSize > 1 ? 'batch' : 'message');

export function becomesDeadLetter(
  {
    kind,
    attempt,
    isOrdered,
  }: { readonly kind: FailureKind; readonly attempt: number; readonly isOrdered: boolean },
  { maxAttempts, whenOrdered }: RetryPolicy,
  { retriesForEver }: MemberSettings,
): boolean {
  if (isOrdered && whenOrdered !== 'putAside') return false;
  switch (kind) {
    case 'body':
      return true;
    case 'message':
      return attempt >= maxAttempts && !retriesForEver;
    case 'batch':
      // Any other message of the batch may be the cause.
      return false;
  }
}

/** Rounds a number of messages down to whole batches, unless it is less than one batch. */
export const inWholeBatches = (count: number, batchSize: number): number =>
  count > batchSize ? count - (count % batchSize) : count;
