/**
 * Checks whether a consumer group's offset lies within a queue on RocketMQ or Kafka. An offset that is out of range is
 * reported and never clamped, because a loss of messages would otherwise look like a shrinking backlog.
 */
import { counted } from '../../core/primitives/figure-text.ts';

/**
 * The range of a queue. `oldest` is the offset of its oldest stored message, and `written` is the offset that the next
 * message will get.
 */
type Extent = { readonly oldest: number; readonly written: number };

/**
 * An offset that is out of range. `bound` is the limit that it has crossed: the queue's end offset or its oldest
 * offset.
 */
export type OffsetFault = {
  readonly kind: 'beyondEnd' | 'beforeOldest';
  readonly offset: number;
  readonly bound: number;
};

/**
 * Returns the fault if the offset is out of range. A group without an offset has no fault, because it begins at the
 * oldest message.
 */
export function faultOf(
  { oldest = 0, written }: { readonly oldest?: number | undefined; readonly written: number },
  offset: number | null = null,
): OffsetFault | undefined {
  if (offset === null) return undefined;
  if (offset > written) return { kind: 'beyondEnd', offset, bound: written };
  return offset < oldest ? { kind: 'beforeOldest', offset, bound: oldest } : undefined;
}

/**
 * Counts a group's backlog in one queue, including unread messages that the broker has already removed. If the offset
 * is missing or beyond the queue's end, it does not show what the group has handled, so all stored messages count.
 */
export const backlogOf = ({ oldest, written }: Extent, offset: number | null): number =>
  written - (offset === null || offset > written ? oldest : offset);

export const faultText = (place: string, { kind, offset, bound }: OffsetFault): string =>
  kind === 'beyondEnd'
    ? `offset ${offset} is beyond the end of ${place}, which is at ${bound}`
    : `offset ${offset} is ${counted(bound - offset, 'message')} before the oldest one of ${place}`;
