/** What failovers have done to a message, and what each consumer group of a Stream has done with it. */
import { commandLine } from '../../../core/primitives/command-line.ts';
import type { DeliveryStatus, MessageLife } from '../../../core/primitives/message-life.ts';
import { isLater } from '../../../core/streams/entry-ids.ts';

export type MessageFate = Pick<MessageLife, 'fate' | 'fateText' | 'transaction'>;

/** For a message that the current master has. `epoch` is the one in which it was written. */
export function fateAtMaster(epoch: number | null, current: number | null, master: string): MessageFate {
  if (epoch === null || current === null)
    return { fate: 'stored', fateText: `The current master ${master} has it.` };
  return epoch >= current
    ? { fate: 'stored', fateText: `The master ${master} has it, and there has been no failover since.` }
    : {
        fate: 'survived',
        fateText: `It is safe: the master has changed since, and ${master} has it in epoch ${current}.`,
      };
}

export type KeptTailOf = {
  readonly recordId: string;
  readonly node: string;
  readonly replica: string;
  /** The epoch that the failover began. */
  readonly epoch: number;
  readonly wallMs: number;
  readonly isLossless: boolean;
};

export function fateInTail({ recordId, replica, epoch, node, isLossless }: KeptTailOf): MessageFate {
  const promise = isLossless
    ? 'Its producer got no acknowledgement for this write, and may have sent it again.'
    : 'That failover was not proven lossless, so its producer may have got an acknowledgement.';
  const fateText = `It was written beyond the cut of the failover to epoch ${epoch}: only the old master ${replica} had it, and ${node} has saved it. ${promise} See: ${commandLine('history show', [recordId])}`;
  return { fate: 'cutOff', fateText };
}

export const delivery = (
  consumerGroup: string,
  state: DeliveryStatus['state'],
  more: Partial<DeliveryStatus> = {},
): DeliveryStatus => ({
  consumerGroup,
  state,
  member: null,
  failures: null,
  reason: null,
  note: null,
  ...more,
});

/** What the master knows of one entry and one consumer group. */
export type StreamEvidence = {
  readonly consumerGroup: string;
  readonly entryId: string;
  /** Null if the group has never read the queue. */
  readonly lastDeliveredId: string | null;
  /** `core/streams/ownership-scripts.ts` says how `deliveries` counts the attempts of an owner. */
  readonly pending: {
    readonly consumer: string;
    readonly isOfOwner: boolean;
    readonly deliveries: number;
  } | null;
  readonly owner: string | null;
  readonly startId: string | null;
  readonly lastFailure: string | null;
  readonly deadLetter: Pick<DeliveryStatus, 'member' | 'failures' | 'reason'> | null;
  readonly settled: 'resend' | 'drop' | 'forgotten' | null;
  readonly wasSkippedSince: boolean;
};

function whilePending({
  consumerGroup,
  entryId,
  pending,
  owner,
  lastFailure,
}: StreamEvidence): DeliveryStatus | null {
  if (pending === null) return null;
  if (!pending.isOfOwner) return delivery(consumerGroup, 'held', { member: pending.consumer });
  const failures = Math.floor((pending.deliveries - 1) / 2);
  const reason =
    failures > 0 && lastFailure?.startsWith(`${entryId} `) ? lastFailure.slice(entryId.length + 1) : null;
  const state = failures > 0 ? 'retrying' : owner === null ? 'waiting' : 'held';
  return delivery(consumerGroup, state, { member: owner, failures, reason });
}

const SETTLED = {
  resend: ['dead', 'Its dead letter was sent again, as a new entry at the end of the queue.'],
  drop: ['dead', 'Its dead letter was dropped.'],
  forgotten: ['unknown', 'It was acknowledged, or it was a dead letter that was resent or dropped long ago.'],
} as const;

export function deliveryOnStreams(evidence: StreamEvidence): DeliveryStatus {
  const { consumerGroup, entryId, lastDeliveredId, startId, deadLetter, settled } = evidence;
  if (lastDeliveredId === null || isLater(entryId, lastDeliveredId))
    return delivery(consumerGroup, 'waiting');
  const pending = whilePending(evidence);
  if (pending !== null) return pending;
  if (deadLetter !== null) return delivery(consumerGroup, 'dead', deadLetter);
  if (settled !== null) return delivery(consumerGroup, SETTLED[settled][0], { note: SETTLED[settled][1] });
  if (startId !== null && !isLater(entryId, startId))
    return delivery(consumerGroup, 'skipped', {
      note: 'The group began to read after it. Only a rewind would have delivered it.',
    });
  return evidence.wasSkippedSince
    ? delivery(consumerGroup, 'unknown', {
        note: 'It was acknowledged, or an operator has made the group skip it.',
      })
    : delivery(consumerGroup, 'acknowledged');
}
