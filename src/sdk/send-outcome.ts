/** How a send ends, on every kind of broker. */
import type { RefusalCode } from '../core/primitives/refusal.ts';
import type { UnknownReason } from './write-channel.ts';

/** How a send ended. Switch over `kind`; only `acknowledged` guarantees that the message is stored. */
export type SendOutcome =
  /** The message is on as many servers as the group's policy requires. `entryId` is its id in the Redis Stream. */
  | {
      readonly kind: 'acknowledged';
      readonly id: string;
      readonly group: string;
      readonly queue: number;
      readonly epoch: number;
      /** Empty for a delayed message, which is not in its Stream yet. */
      readonly entryId: string;
    }
  /** It may have been written, at least once; read back, or send again under the same id. */
  | { readonly kind: 'unknown'; readonly id: string; readonly reason: UnknownReason; readonly detail: string }
  /** It was certainly not written. */
  | {
      readonly kind: 'refused';
      readonly id: string;
      readonly code: RefusalCode | 'closed' | 'aborted';
      readonly message: string;
      /** Path of the wrong input, such as `body.cents`; in a batch `3.body.cents`. */
      readonly field?: string;
      readonly expected?: string;
    };

export type SendRefusal = Omit<Extract<SendOutcome, { kind: 'refused' }>, 'kind' | 'id'>;

export const CLOSED: SendRefusal = { code: 'closed', message: 'The producer was closed.' };
export const ABORTED: SendRefusal = {
  code: 'aborted',
  message: 'The send was aborted before it was written.',
};
