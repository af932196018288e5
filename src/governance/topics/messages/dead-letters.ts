/** A dead letter, in the same form for every kind of broker. */
import type { Refusal } from '../../../core/primitives/refusal.ts';

export type DeadLetter = {
  /**
   * The id has the form `HOLDER:POSITION`: the name of the broker group or broker set, and the dead letter's position
   * there.
   */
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

/**
 * `problems` says why broker groups are missing from the page. To get the next page, pass `next` as the query's
 * `after`.
 */
type Page = { readonly next: string | null; readonly problems: Refusal[] };
export type DeadLetterPage = Page & { readonly deadLetters: DeadLetter[]; readonly total: number };

export type DeadLetterQuery = { readonly after?: string | undefined; readonly limit: number };
export type SettleAction = 'resend' | 'drop';

export function partsOfId(id: string): { readonly group: string; readonly entryId: string } {
  const colon = id.lastIndexOf(':');
  return { group: id.slice(0, colon), entryId: id.slice(colon + 1) };
}
