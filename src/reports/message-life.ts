/** A message's life in words, for the command line and the console. */
import { counted } from '../core/primitives/figure-text.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { DeliveryStatus, MessageLife } from '../core/primitives/message-life.ts';
import { exactDuration } from '../core/primitives/quantities.ts';
import { openTable } from '../core/primitives/unknown-values.ts';

export const DELIVERY_WORDS: Readonly<Record<DeliveryStatus['state'], string>> = openTable(
  {
    waiting: 'waits',
    held: 'is held',
    retrying: 'is retried',
    dead: 'is dead',
    acknowledged: 'is acknowledged',
    skipped: 'was skipped',
    unknown: 'not known',
  },
  String,
);

export const NOT_FOUND_TEXT =
  'No such message was found. It may never have been written, or be outside the range. Retention or a change of queues may have removed it, or a failover may have cut it off before any acknowledgement. An archive keeps messages for longer than the brokers: see docs/guides/archive.md.';

export const NO_DELAYED_TEXT = 'No such delayed message is waiting. One that was due has joined its queue.';

export function sentText({ application, host, content }: MessageLife): string {
  if (host === null && content === null) return 'by a producer that is not shown';
  if (host === null) return 'by a producer that is not known';
  return application === null ? `from ${host}; its application is not known` : `by ${application} on ${host}`;
}

export function storedText({
  group,
  queue,
  position,
  broker,
  epoch,
  transaction,
  delay,
}: MessageLife): string {
  const where = `${transaction ? 'the half messages' : `queue ${queue}`} of ${group}${position === null ? '' : ` at ${position}`}`;
  return `${delay ? 'for' : 'in'} ${where}${broker === null ? '' : `, by ${broker}`}; ${epoch === null ? 'its epoch is not known' : `epoch ${epoch}`}`;
}

/** What is known beyond the state. */
export function deliveryText({ state, member, failures, reason, note }: DeliveryStatus): string {
  const who =
    member !== null
      ? `${state === 'held' ? 'by' : 'last at'} ${member}`
      : state === 'held' && 'by a member that is not known';
  const failed =
    Boolean(failures) && `failed ${counted(failures ?? 0, 'time')}${reason === null ? '' : `: ${reason}`}`;
  return [who, failed, note].filter(Boolean).join('; ');
}

type Retention = {
  readonly keepAcknowledgedMs: number;
  readonly maxAgeMs: number | null;
  readonly maxBytes: number | null;
};

/** How far back a topic on Streams reaches, for the plan of an application and for the topic's page. */
export function reachText({ keepAcknowledgedMs, maxAgeMs, maxBytes }: Retention): string {
  const keptMs = Math.min(keepAcknowledgedMs, maxAgeMs ?? Number.POSITIVE_INFINITY);
  const setting = keptMs === keepAcknowledgedMs ? 'retention.keepAcknowledged' : 'retention.maxAge';
  if (keptMs === 0)
    return `Handled messages are removed at once (${setting}), so a search finds none of them.`;
  const reach =
    keptMs === LIMITS.longestRetentionMs
      ? `Handled messages are kept forever (${setting}).`
      : `Handled messages are kept until they are ${exactDuration(keptMs)} old (${setting}), so a search finds none that is older.`;
  return maxBytes === null ? reach : `${reach} Near retention.maxBytes they are removed sooner.`;
}
