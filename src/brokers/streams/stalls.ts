/**
 * Finds queues that have an owner and do not advance. A member renews its lease and reports to pollux even while
 * its handlers hang, so only the consumer group's position on the Stream shows progress.
 */
import { z } from 'zod';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, durationText, runsText } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import type { Topic } from '../../core/state/state.ts';
import { isLater } from '../../core/streams/entry-ids.ts';
import { CUT_FIELDS, cutKey, ownerKey } from '../../core/streams/keys.ts';
import type { FoundStream } from './catalog.ts';
import type { MaintenanceTiming } from './limits.ts';
import { allOf, type MasterSession, textReply } from './master-session.ts';

/** The progress of one consumer group on one queue in which it has unread or pending messages. */
export type Progress = {
  readonly stream: string;
  readonly queue: number;
  readonly consumerGroup: string;
  readonly pending: number;
  readonly hasUnread: boolean;
  /** A fingerprint of the group's position, which every read and every acknowledgement changes. */
  readonly position: string;
  readonly sinceMs: number;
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
async function ownerAtFault({ session, topic }: Look, one: Progress): Promise<Result<string | null>> {
  const { stream, consumerGroup, pending } = one;
  const owner = await session.ask(['HMGET', ownerKey(stream, consumerGroup), 'member'], fieldsReply);
  if (!owner.ok) return owner;
  const [member = null] = owner.value;
  if (member === null || pending > 0 || !topic.order) return accepted(member);
  const fields = [CUT_FIELDS.id, CUT_FIELDS.passedPrefix + consumerGroup];
  const cut = await session.ask(['HMGET', cutKey(stream), ...fields], fieldsReply);
  return cut.ok ? accepted(cut.value[0] !== null && cut.value[1] === null ? null : member) : cut;
}

async function judge(look: Look, one: Progress): Promise<Result<Progress>> {
  const { topic, timing, nowMs } = look;
  const holdsOthersUp = one.hasUnread || (topic.order && one.pending > 1);
  if (nowMs - one.sinceMs < (holdsOthersUp ? timing.stalledMs : timing.stalledAloneMs)) return accepted(one);
  const owner = await ownerAtFault(look, one);
  if (!owner.ok) return owner;
  return accepted(owner.value === null ? { ...one, sinceMs: nowMs } : { ...one, stalledAt: owner.value });
}

/**
 * Compares a topic's Streams on one master with the previous round. It asks the master only about queues that
 * are overdue.
 */
export function followProgress(look: Look, before: readonly Progress[]): Promise<Result<Progress[]>> {
  const known = new Map(
    before.map((one) => [`${one.queue} ${one.consumerGroup} ${one.position}`, one.sinceMs]),
  );
  const open = look.streams.flatMap(({ key: stream, queue, consumerGroups }) =>
    consumerGroups.flatMap(({ name: consumerGroup, pending, lastDeliveredId }): Progress[] => {
      const hasUnread = isLater(look.lastIds.get(stream) ?? '0-0', lastDeliveredId);
      if (!hasUnread && pending === 0) return [];
      const position = `${lastDeliveredId} ${pending} ${hasUnread}`;
      const sinceMs = known.get(`${queue} ${consumerGroup} ${position}`) ?? look.nowMs;
      return [{ stream, queue, consumerGroup, pending, hasUnread, position, sinceMs, stalledAt: null }];
    }),
  );
  return allOf(open.map((one) => judge(look, one)));
}

/** One stall for each consumer group that has stalled queues. */
export function stallsOf(topic: Topic, progress: readonly Progress[], timing: MaintenanceTiming): Stall[] {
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
