/**
 * The consumers without a session that read one topic for one consumer group. Each polls with a list of members, and
 * reads the queues that the answer assigns to its own name. A poll says neither which member sent it nor what that
 * member reads, and such consumers claim no queues on the server. So the leader remembers its answers, and a queue
 * becomes free only by timeout.
 */
import type { Requester } from '../leader/effects.ts';
import type { ListedMember, PolledShare, QueueSeen } from '../leader/session-requests.ts';
import { pauseMs } from '../primitives/instant.ts';
import { pushTo } from '../routing/allocate.ts';
import { type Queue, queueKey, setsOf } from '../streams/session-messages.ts';
import { POLL_LIMITS } from './limits.ts';
import type { RebalanceMember } from './rebalance.ts';

export type PolledList = {
  readonly members: readonly ListedMember[];
  readonly bytes: number;
  /** Polls that are still needed before the list counts as one of running consumers, and not as a preview. */
  pollsMissing: number;
  heardMs: number;
  /** A poll that has been held since `heardMs`, because it may be a preview. */
  waiting: Requester | null;
};

type Progress = {
  readonly position: string;
  readonly hasPending: boolean;
  readonly changedMs: number;
  readonly behindSinceMs: number | null;
};

/** A record that an answer assigned the queue to this member, which may be reading it until `untilMs`. */
type Grant = {
  readonly queue: Queue;
  readonly member: string;
  readonly untilMs: number;
  progress: Progress | null;
};

/** A key that identifies a member list, whatever the order of its members. */
export const listKey = (members: readonly ListedMember[]): string =>
  members
    .map(({ member, idc }) => `${member}@${idc ?? ''}`)
    .sort()
    .join();

/** The id of a member without a session. It cannot collide with a session's id, because those contain no slash. */
export const pollerId = (topic: string, member: string): string => `${topic}/${member}`;

export class Pollers {
  readonly lists = new Map<string, PolledList>();
  readonly topic: string;
  readonly #wanted = new Map<string, readonly Queue[]>();
  readonly #grants = new Map<string, Grant>();
  /**
   * The listed members that seem not to be running, by name. `untilMs` is null while the member is offered queues
   * again.
   */
  readonly #absences = new Map<string, { readonly times: number; untilMs: number | null }>();
  #hasLostLists = false;

  constructor(topic: string) {
    this.topic = topic;
  }

  /** The member lists that were polled often enough to count as running consumers, and not as previews. */
  running(): PolledList[] {
    return [...this.lists.values()].filter(({ pollsMissing }) => pollsMissing === 0);
  }

  isUnused(nowMs: number): boolean {
    return this.running().length === 0 && this.granted(nowMs).size === 0;
  }

  asMember({ member, idc }: ListedMember): RebalanceMember {
    const previous = setsOf(this.#wanted.get(member) ?? []);
    return {
      id: pollerId(this.topic, member),
      idc,
      topics: [this.topic],
      allocationRule: 1,
      hasSession: false,
      previous,
    };
  }

  /** Stores the queues that a rebalance assigned to the members of these lists. */
  want(lists: readonly PolledList[], shares: ReadonlyMap<string, readonly Queue[]>): void {
    for (const { member } of lists.flatMap(({ members }) => members))
      this.#wanted.set(member, shares.get(pollerId(this.topic, member)) ?? []);
  }

  /** Grants each member those of its assigned queues that no other consumer may still be reading. */
  grant(
    members: readonly ListedMember[],
    isOfSession: (key: string) => boolean,
    nowMs: number,
  ): PolledShare[] {
    const untilMs = nowMs + POLL_LIMITS.silenceMs;
    return members.map(({ member }) => {
      const queues: Queue[] = [];
      for (const queue of this.#wanted.get(member) ?? []) {
        const key = queueKey(queue);
        const grant = this.#grantOf(key, nowMs);
        if (grant === null ? isOfSession(key) : grant.member !== member) continue;
        this.#grants.set(key, { queue, member, untilMs, progress: grant?.progress ?? null });
        queues.push(queue);
      }
      return { member, queues: setsOf(queues) };
    });
  }

  /** Withholds all granted queues from every member for a while, because it is not known which consumers are reading them. */
  recall(nowMs: number): void {
    for (const [key, grant] of this.#grants)
      this.#grants.set(key, { ...grant, member: '', untilMs: nowMs + POLL_LIMITS.recallMs });
  }

  /** Until when one of these consumers may be reading the queue; null if none is. */
  readUntilMs(queue: Queue, nowMs: number): number | null {
    return this.#grantOf(queueKey(queue), nowMs)?.untilMs ?? null;
  }

  /** The queues that each member may still be reading, by member name. */
  granted(nowMs: number): ReadonlyMap<string, readonly Grant[]> {
    const byMember = new Map<string, Grant[]>();
    for (const [key, grant] of this.#grants) {
      if (grant.untilMs > nowMs) pushTo(byMember, grant.member, grant);
      else this.#grants.delete(key);
    }
    return byMember;
  }

  remove(list: PolledList): void {
    this.lists.delete(listKey(list.members));
    this.#hasLostLists = true;
  }

  /** Forgets the members of removed lists. It reads all lists, so it runs once for any number of removals. */
  forgetUnlisted(): void {
    if (!this.#hasLostLists) return;
    this.#hasLostLists = false;
    const listed = new Set(
      [...this.lists.values()].flatMap(({ members }) => members.map(({ member }) => member)),
    );
    for (const byMember of [this.#wanted, this.#absences])
      for (const member of byMember.keys()) if (!listed.has(member)) byMember.delete(member);
  }

  /** The members that are not absent. If all seem absent, all are returned: at least one of them is sending the polls. */
  present(members: readonly ListedMember[]): readonly ListedMember[] {
    const present = members.filter(({ member }) => this.#absences.get(member)?.untilMs == null);
    return present.length > 0 ? present : members;
  }

  /** Ends the expired absences, so that those members are offered queues again. Returns true if there were any. */
  endAbsences(nowMs: number): boolean {
    const ended = [...this.#absences.values()].filter(({ untilMs }) => untilMs !== null && untilMs <= nowMs);
    for (const absence of ended) absence.untilMs = null;
    return ended.length > 0;
  }

  /** Infers from the progress of a broker group's Streams which members are not running. Returns true if that has changed. */
  noteProgress(consumerGroup: string, group: string, queues: readonly QueueSeen[], nowMs: number): boolean {
    let hasChanged = false;
    const behindMs = new Map<string, number>();
    for (const seen of queues) {
      const grant = this.#grantOf(queueKey({ ...seen, group }), nowMs);
      if (grant === null) continue;
      const { member, progress: before } = grant;
      grant.progress = progressOf(before, seen, consumerGroup, nowMs);
      const { position, behindSinceMs } = grant.progress;
      if (before !== null && before.position !== position && this.#absences.delete(member)) hasChanged = true;
      if (behindSinceMs !== null)
        behindMs.set(member, Math.max(behindMs.get(member) ?? 0, nowMs - behindSinceMs));
    }
    for (const [member, grants] of this.granted(nowMs)) {
      const isBusy = grants.some(({ progress }) => progress?.hasPending === true);
      const quietMs =
        nowMs - Math.max(...grants.map(({ progress }) => progress?.changedMs ?? Number.NEGATIVE_INFINITY));
      const timeoutMs = isBusy ? POLL_LIMITS.unreadWithPendingMs : POLL_LIMITS.unreadMs;
      const absence = this.#absences.get(member);
      if (Math.min(quietMs, behindMs.get(member) ?? 0) < timeoutMs || absence?.untilMs != null) continue;
      const times = (absence?.times ?? 0) + 1;
      this.#absences.set(member, { times, untilMs: nowMs + pauseMs(POLL_LIMITS.absenceMs, times) });
      hasChanged = true;
    }
    return hasChanged;
  }

  #grantOf(key: string, nowMs: number): Grant | null {
    const grant = this.#grants.get(key);
    return grant !== undefined && grant.untilMs > nowMs ? grant : null;
  }
}

function progressOf(
  before: Progress | null,
  seen: QueueSeen,
  consumerGroup: string,
  nowMs: number,
): Progress {
  const { lastDeliveredId = '0-0', pending = 0 } =
    seen.consumerGroups.find(({ name }) => name === consumerGroup) ?? {};
  const position = `${lastDeliveredId} ${pending}`;
  const isBehind = (seen.lastId !== '0-0' && lastDeliveredId !== seen.lastId) || pending > 0;
  return {
    position,
    hasPending: pending > 0,
    changedMs: before?.position === position ? before.changedMs : nowMs,
    behindSinceMs: isBehind ? (before?.behindSinceMs ?? nowMs) : null,
  };
}
