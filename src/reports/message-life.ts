/** A message's life in words, for the command line and the console. */
import { counted } from '../core/primitives/figure-text.ts';
import type { Delivery, MessageLife } from '../core/primitives/message-life.ts';

export const DELIVERY_WORDS: Readonly<Record<Delivery['state'], string>> = {
  waiting: 'waits',
  held: 'is held',
  retrying: 'is retried',
  dead: 'is dead',
  acknowledged: 'is acknowledged',
  skipped: 'was skipped',
  unknown: 'not known',
};

export const NOT_FOUND_TEXT =
  'No such message is there now. It may never have been written, or be outside the range. Retention may have removed it, or a failover may have cut it off before any acknowledgement.';

export function sentText({ application, host }: MessageLife): string {
  if (host === null) return 'by a producer that is not known';
  return application === null ? `from ${host}; its application is not known` : `by ${application} on ${host}`;
}

export function storedText({ group, queue, position, broker, epoch, transaction }: MessageLife): string {
  const where = `${transaction ? 'the half messages' : `queue ${queue}`} of ${group}${position === null ? '' : ` at ${position}`}`;
  return `in ${where}${broker === null ? '' : `, by ${broker}`}; ${epoch === null ? 'its epoch is not known' : `epoch ${epoch}`}`;
}

/** What is known beyond the state. */
export function deliveryText({ state, member, failures, reason, note }: Delivery): string {
  const who =
    member !== null
      ? `${state === 'held' ? 'by' : 'last at'} ${member}`
      : state === 'held' && 'by a member that is not known';
  const failed =
    Boolean(failures) && `failed ${counted(failures ?? 0, 'time')}${reason === null ? '' : `: ${reason}`}`;
  return [who, failed, note].filter(Boolean).join('; ');
}
