/**
 * Finds queues that have an owner and do not advance. A member renews its lease and reports to pollux even while
 * its handlers hang, so only the consumer group's position on the Stream shows progress. A member that has died leaves
 * its claim behind, but no longer renews it, and is no owner here.
 */
import { z } from 'zod';
import { commandLine } from '../../../core/primitives/command-line.ts';
import { counted, durationText, runsText } from '../../../core/primitives/figure-text.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { visibleText } from '../../../core/primitives/visible-text.ts';
import type { Topic } from '../../../core/state/state.ts';
import { isLater } from '../../../core/streams/entry-ids.ts';
import { CUT_FIELDS, cutKey, ownerKey } from '../../../core/streams/keys.ts';
import type { FoundStream } from './catalog.ts';
import type { MaintenanceTiming } from './limits.ts';
import { allOf, type MasterSession, textReply } from './master-session.ts';

/** A claim's count of renewals, and since when it has that value. `isRenewed` is false until the count was seen to change. */
type Lease = { readonly renewals: string | null; readonly sinceMs: number; readonly isRenewed: boolean };

type Owner = { readonly member: string; readonly renewals: string | null };

/** The progress of one consumer group on one queue in which it has unread or pending messages. */
export type QueueProgress = {
  readonly stream: string;
  readonly queue: number;
  readonly consumerGroup: string;
  readonly pending: number;
  readonly hasUnread: boolean;
  /** A fingerprint of the group's position, which every read and every acknowledgement changes. */
  readonly position: string;
  readonly sinceMs: number;
  /** The owner's lease. It is read only while the queue is overdue. */
  readonly lease: Lease | null;
  /** The member that owns the queue, once the queue counts as stalled; otherwise null. */
  readonly stalledAt: string | null;
};

type Look = {
  readonly session: MasterSession;
  readonly topic: Topic;
  readonly streams: readonly FoundStream[];
  /** The last entry id of each Stream. */
  readonly lastIds: ReadonlyMap<string, string>;
  readonly timing: MaintenanceTiming;
  readonly nowMs: number;
};

export type Stall = { readonly topic: Topic; readonly consumerGroup: string; readonly message: string };

const fieldsReply = z.array(textReply.nullable());

/**
 * The member that owns the queue. Null without an owner, or if the owner has to wait, during a queue change, until
 * the older messages of other queues are finished.
 */
async function ownerAtFault({ session, topic }: Look, one: QueueProgress): Promise<Result<Owner | null>> {
  const { stream, consumerGroup, pending } = one;
  const claim = await session.ask(
    ['HMGET', ownerKey(stream, consumerGroup), 'member', 'renewals'],
    fieldsReply,
  );
  if (!claim.ok) return claim;
  const [member = null, renewals = null] = claim.value;
  const owner = member === null ? null : { member, renewals };
  if (owner === null || pending > 0 || !topic.order) return accepted(owner);
  const fields = [CUT_FIELDS.id, CUT_FIELDS.passedPrefix + consumerGroup];
  const cut = await session.ask(['HMGET', cutKey(stream), ...fields], fieldsReply);
  return cut.ok ? accepted(cut.value[0] !== null && cut.value[1] === null ? null : owner) : cut;
}

async function judge(look: Look, one: QueueProgress): Promise<Result<QueueProgress>> {
  const { topic, timing, nowMs } = look;
  const holdsOthersUp = one.hasUnread || (topic.order && one.pending > 1);
  if (nowMs - one.sinceMs < (holdsOthersUp ? timing.stalledMs : timing.stalledAloneMs)) return accepted(one);
  const owner = await ownerAtFault(look, one);
  if (!owner.ok) return owner;
  // The next owner gets the full time to make progress.
  const withoutOwner = { ...one, sinceMs: nowMs, lease: null };
  if (owner.value === null) return accepted(withoutOwner);
  const { member, renewals } = owner.value;
  const lease =
    one.lease?.renewals === renewals
      ? one.lease
      : { renewals, sinceMs: nowMs, isRenewed: one.lease !== null };
  if (nowMs - lease.sinceMs >= LIMITS.queueLeaseMs) return accepted(withoutOwner);
  return accepted({ ...one, lease, stalledAt: lease.isRenewed ? member : null });
}

/**
 * Compares a topic's Streams on one master with the previous round. It asks the master only about queues that
 * are overdue.
 */
export function followProgress(
  look: Look,
  before: readonly QueueProgress[],
): Promise<Result<QueueProgress[]>> {
  const known = new Map(before.map((one) => [`${one.queue} ${one.consumerGroup} ${one.position}`, one]));
  const open = look.streams.flatMap(({ key: stream, queue, consumerGroups }) =>
    consumerGroups.flatMap(({ name: consumerGroup, pending, lastDeliveredId }): QueueProgress[] => {
      const hasUnread = isLater(look.lastIds.get(stream) ?? '0-0', lastDeliveredId);
      if (!hasUnread && pending === 0) return [];
      const position = `${lastDeliveredId} ${pending} ${hasUnread}`;
      const { sinceMs = look.nowMs, lease = null } = known.get(`${queue} ${consumerGroup} ${position}`) ?? {};
      return [
        { stream, queue, consumerGroup, pending, hasUnread, position, sinceMs, lease, stalledAt: null },
      ];
    }),
  );
  return allOf(open.map((one) => judge(look, one)));
}

/** One stall for each consumer group that has stalled queues. */
export function stallsOf(
  topic: Topic,
  progress: readonly QueueProgress[],
  timing: MaintenanceTiming,
): Stall[] {
  const stalled = progress.filter(({ stalledAt }) => stalledAt !== null);
  return [...new Set(stalled.map(({ consumerGroup }) => consumerGroup))].map((consumerGroup) => {
    const own = stalled.filter((one) => one.consumerGroup === consumerGroup);
    const [first, ...others] = new Set(own.map(({ stalledAt }) => stalledAt ?? ''));
    const owners = visibleText(first ?? '') + (others.length > 0 ? ` and ${others.length} more` : '');
    const pending = counted(sum(own.map((one) => one.pending)), 'pending message');
    const clients = commandLine('topic clients', [], {
      'consumer-group': consumerGroup,
      cluster: topic.cluster,
    });
    const message =
      `Consumer group ${consumerGroup} has neither read nor acknowledged anything for over ${durationText(timing.stalledMs)} ` +
      `in these queues of topic ${topic.name}: ${runsText(own.map(({ queue }) => queue))}. ` +
      `They have ${pending}${own.some(({ hasUnread }) => hasUnread) ? ' and unread ones' : ''}, and are held by ${owners}. ` +
      `Look in that member's log for a handler that hangs or keeps failing. See the members: ${clients}`;
    return { topic, consumerGroup, message };
  });
}
