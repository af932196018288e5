/**
 * Judges a consumer group's offset in a queue of a broker that numbers its messages. An offset outside the queue is never
 * clamped, because lost messages would then look like a recovery.
 */
import { counted } from '../primitives/figure-text.ts';

/** `oldest` is the offset of the oldest stored message, and `written` the one that the next message will get. */
type Extent = { readonly oldest: number; readonly written: number };

/** `bound` is the end of the queue that the offset has passed. */
export type OffsetFault = {
  readonly kind: 'beyondEnd' | 'beforeOldest';
  readonly offset: number;
  readonly bound: number;
};

/** A group without an offset begins at the oldest message. */
export function faultOf(
  { oldest = 0, written }: { readonly oldest?: number | undefined; readonly written: number },
  offset: number | null = null,
): OffsetFault | undefined {
  if (offset === null) return undefined;
  if (offset > written) return { kind: 'beyondEnd', offset, bound: written };
  return offset < oldest ? { kind: 'beforeOldest', offset, bound: oldest } : undefined;
}

/** Removed messages count. An offset beyond the end does not say what the group has handled, so all stored messages do. */
export const backlogOf = ({ oldest, written }: Extent, offset: number | null): number =>
  written - (offset === null || offset > written ? oldest : offset);

export const faultText = (place: string, { kind, offset, bound }: OffsetFault): string =>
  kind === 'beyondEnd'
    ? `offset ${offset} is beyond the end of ${place}, which is at ${bound}`
    : `offset ${offset} is ${counted(bound - offset, 'message')} before the oldest one of ${place}`;
