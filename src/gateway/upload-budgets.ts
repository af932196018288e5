/**
 * Limits the memory that the bodies of unanswered requests take, so that no caller can use up the memory that the
 * others need.
 */
import { type Result, refused } from '../core/primitives/refusal.ts';
import { GATEWAY_LIMITS } from './limits.ts';

const { uploadBytes, anonymousUploadBytes } = GATEWAY_LIMITS;

/** The body of one request. `refuse` stops reading it, and releases it from its budget. */
export type Upload = { bytes: number; refuse(refusal: Result<never>): void };

export type UploadBudget = {
  /** Counts further bytes of the upload. If the budget is then exceeded, it refuses this upload or others. */
  take(upload: Upload, bytes: number): void;
  release(upload: Upload): void;
};

const TOKEN_IS_FULL = refused(
  'overloaded',
  `The unanswered requests of a token may have ${uploadBytes.perToken} bytes, and those of all tokens ${uploadBytes.inAll}. Send fewer at once.`,
);

export class TokenBudgets {
  readonly #byToken = new Map<string, number>();
  #inAll = 0;

  of(token: string): UploadBudget {
    return {
      take: (upload, bytes) => {
        const ofToken = this.#count(token, bytes);
        if (ofToken > uploadBytes.perToken || this.#inAll > uploadBytes.inAll) upload.refuse(TOKEN_IS_FULL);
      },
      release: ({ bytes }) => void this.#count(token, -bytes),
    };
  }

  #count(token: string, bytes: number): number {
    const ofToken = (this.#byToken.get(token) ?? 0) + bytes;
    this.#inAll += bytes;
    if (ofToken === 0) this.#byToken.delete(token);
    else this.#byToken.set(token, ofToken);
    return ofToken;
  }
}

const EVICTED = refused('overloaded', 'The body came too slowly, and newer requests needed its memory.');

/**
 * The memory budget for requests without a token, with which other gateways forward receipts. Another gateway cannot be
 * told from an unauthenticated client, behind NAT not even by its address. But a gateway sends its body at once, so a
 * full budget evicts the oldest uploads and admits the newest.
 */
export class AnonymousBudget implements UploadBudget {
  readonly #oldestFirst = new Set<Upload>();
  #bytes = 0;

  take(upload: Upload, bytes: number): void {
    this.#oldestFirst.add(upload);
    this.#bytes += bytes;
    for (const oldest of this.#oldestFirst) {
      if (this.#bytes <= anonymousUploadBytes) return;
      oldest.refuse(EVICTED);
    }
  }

  release(upload: Upload): void {
    this.#oldestFirst.delete(upload);
    this.#bytes -= upload.bytes;
  }
}
