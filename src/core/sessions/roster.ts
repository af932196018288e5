/**
 * The members of one consumer group, and the queues that each should read. Between two members with sessions, the claim
 * on the Redis server decides when a queue changes hands. A consumer without a session claims nothing, so for a
 * handover to or from one, the roster withholds the queue until it is free.
 */
import type { ClientReply } from '../leader/requests.ts';
import type { ClientRow, ListedMember } from '../leader/session-requests.ts';
import { commandLine } from '../primitives/command-line.ts';
import { type ClusterName, consumerGroupName, groupKey, groupName } from '../primitives/identifiers.ts';
import { accepted, type Refusal, type Result, refused } from '../primitives/refusal.ts';
import { findConsumerGroup, findGroup } from '../state/queries.ts';
import type { MetadataState } from '../state/state.ts';
import { termsOf } from '../state/tier/consumer-groups.ts';
import {
  type ConsumerAssignment,
  type ConsumerReport,
  type Queue,
  type QueueSet,
  queueCount,
  queueKey,
  queuesIn,
  type SessionReport,
  setsOf,
} from '../streams/session-messages.ts';
import { SESSION_LIMITS } from './limits.ts';
import type { PolledList, Pollers } from './pollers.ts';
import { type Rebalance, type RebalanceMember, rebalance } from './rebalance.ts';

/** A consumer with a session. */
export type Enrolled = {
  report: ConsumerReport & Pick<SessionReport, 'idc' | 'topics' | 'isLeaving'>;
  wanted: readonly QueueSet[];
  /** The part of `wanted` that the member may read now; null before its first rebalance. */
  claimable: readonly QueueSet[] | null;
  /** The queues in the last answer. The member may claim them before it reports again. */
  sent: readonly QueueSet[];
  isShareCut: boolean;
  /** Since when the member has had queues assigned without holding any. */
  unclaimedSinceMs: number | null;
  passedOverUntilMs: number | null;
};

const COLLECTING = 'A new leader is still collecting the members of the consumer group; try again shortly.';

export class Roster {
  readonly cluster: ClusterName;
  readonly name: string;
  /** The members that have a session, by session id. */
  readonly enrolled = new Map<string, Enrolled>();
  /** The members that have no session, by topic. */
  readonly pollers = new Map<string, Pollers>();
  /** When to rebalance again, because a queue that a consumer without a session may still be reading becomes free. */
  rebalanceAgainMs = Number.POSITIVE_INFINITY;
  readonly #state: () => MetadataState;
  /** The members may still read queues that an earlier leader assigned, and this leader has not rebalanced yet. */
  #isInherited: boolean;
  #last: Pick<Rebalance, 'unread' | 'topicsOverLimit'> = { unread: 0, topicsOverLimit: new Set() };
  /** A topic that only some of the sessions subscribe to. */
  #unsharedTopic: string | undefined;

  constructor(state: () => MetadataState, cluster: ClusterName, name: string, isInherited: boolean) {
    this.#state = state;
    this.cluster = cluster;
    this.name = name;
    this.#isInherited = isInherited;
  }

  get isDeclared(): boolean {
    return findConsumerGroup(this.#state(), this.cluster, consumerGroupName(this.name)) !== null;
  }

  get unreadQueues(): number {
    return this.#last.unread;
  }

  /** Whether the group's limit on subscriptions allows this many more. */
  hasRoomFor(topics: number): boolean {
    if (topics <= 0) return true;
    let subscriptions = topics;
    for (const { report } of this.enrolled.values()) subscriptions += report.topics.length;
    return subscriptions <= SESSION_LIMITS.subscriptionsPerGroup;
  }

  /**
   * Records a member's report. `needsRebalance` is true if the member is new, or if an input of the rebalance has
   * changed.
   */
  enrol(
    session: string,
    report: Enrolled['report'],
  ): { readonly member: Enrolled; readonly needsRebalance: boolean } {
    const known = this.enrolled.get(session);
    const member = known ?? {
      report,
      wanted: report.assigned,
      claimable: null,
      sent: [],
      isShareCut: false,
      unclaimedSinceMs: null,
      passedOverUntilMs: null,
    };
    const needsRebalance = known === undefined || rebalanceInputOf(known.report) !== rebalanceInputOf(report);
    member.report = report;
    this.enrolled.set(session, member);
    return { member, needsRebalance };
  }

  rebalance(nowMs: number): Rebalance {
    if (this.#isInherited) this.#inherit(nowMs);
    const members: RebalanceMember[] = [...this.pollers.values()].flatMap((pollers) =>
      this.#active(pollers, pollers.running()).map((listed) => pollers.asMember(listed)),
    );
    for (const [id, { report, wanted, passedOverUntilMs }] of this.enrolled) {
      const { idc, topics, allocationRule } = report;
      if (!report.isLeaving && passedOverUntilMs === null && this.#mayRead(report))
        members.push({ id, idc, topics, allocationRule, hasSession: true, previous: wanted });
    }
    const assigned = rebalance(this.#state(), this.cluster, members);
    for (const pollers of this.pollers.values()) pollers.want(pollers.running(), assigned.shares);
    this.rebalanceAgainMs = Number.POSITIVE_INFINITY;
    for (const [id, member] of this.enrolled) this.#assign(member, assigned.shares.get(id) ?? [], nowMs);
    this.#last = { unread: assigned.unread, topicsOverLimit: assigned.topicsOverLimit };
    this.#unsharedTopic = unsharedTopic(members.filter(({ hasSession }) => hasSession));
    return assigned;
  }

  /**
   * Leaves members out of the rebalance for a while if they claim none of their queues. A member may reach pollux but
   * no broker, for example with a wrong Redis password, and its queues would stay unread. Returns true if a rebalance
   * is needed.
   */
  passOverUnable(nowMs: number): boolean {
    let needsRebalance = false;
    const overdue: Enrolled[] = [];
    for (const member of this.enrolled.values()) {
      if (member.passedOverUntilMs !== null && nowMs >= member.passedOverUntilMs) {
        member.passedOverUntilMs = null;
        needsRebalance = true;
      }
      const isUnclaimed = member.report.held.length === 0 && (member.claimable?.length ?? 0) > 0;
      member.unclaimedSinceMs = isUnclaimed ? (member.unclaimedSinceMs ?? nowMs) : null;
      if (nowMs - (member.unclaimedSinceMs ?? nowMs) >= SESSION_LIMITS.unclaimedMs) overdue.push(member);
    }
    if (overdue.length === 0) return needsRebalance;
    const held = [...this.enrolled.values()].flatMap(({ report }) => report.held);
    const heldQueues = new Set([...queuesIn(held)].map(queueKey));
    const readable = new Set(held.map(({ topic }) => topic));
    const hasMaster = ({ group }: Queue): boolean =>
      findGroup(this.#state(), groupKey(this.cluster, groupName(group)))?.phase.kind === 'active';
    for (const member of overdue) {
      member.unclaimedSinceMs = null;
      // The member is not at fault while a former owner still holds the queue, or while no other member could read it
      // either.
      const isAtFault = [...queuesIn(member.claimable ?? [])].some(
        (queue) => !heldQueues.has(queueKey(queue)) && readable.has(queue.topic) && hasMaster(queue),
      );
      if (isAtFault) member.passedOverUntilMs = nowMs + SESSION_LIMITS.passedOverMs;
      needsRebalance ||= isAtFault;
    }
    return needsRebalance;
  }

  /**
   * The assignment to send to a member; null means that it keeps its current queues. A pause takes effect at once,
   * without a rebalance.
   */
  assignmentOf({ report, claimable }: Enrolled): Result<ConsumerAssignment | null> {
    const terms = this.#termsOf(report);
    if (!terms.ok) return terms;
    const queues = terms.value.isPaused || report.isLeaving ? [] : claimable;
    return accepted(queues === null ? null : { ...terms.value, queues });
  }

  problemsOf({ report, isShareCut, passedOverUntilMs }: Enrolled): Refusal[] {
    const problems: Refusal[] = [];
    if (passedOverUntilMs !== null) {
      const message = `Member ${report.member} claimed none of its queues within ${SESSION_LIMITS.unclaimedMs / 1_000} s, so they go to others for ${SESSION_LIMITS.passedOverMs / 1_000} s. pollux does not see why. If a master refuses the member or does not answer, the member reports that as a problem of its own.`;
      problems.push({ code: 'brokerUnreachable', message });
    }
    if (this.#unsharedTopic !== undefined) {
      const message =
        `Only some members of consumer group ${this.name} subscribe to ${this.#unsharedTopic}, and only they read it. ` +
        `Give all members the same topics; \`${commandLine('topic clients', [], { 'consumer-group': this.name, cluster: this.cluster })}\` shows them.`;
      problems.push({ code: 'subscriptionMismatch', message });
    }
    const unread = report.topics.find((topic) => this.#last.topicsOverLimit.has(topic));
    if (unread !== undefined) {
      const message = `Consumer group ${this.name} has over ${SESSION_LIMITS.queuesPerGroup} queues, so nobody reads ${unread}. Split the group.`;
      problems.push({ code: 'limitReached', message });
    }
    if (isShareCut) {
      const message = `Member ${report.member} has more queues than it can report, so nobody reads some of them. Start more members.`;
      problems.push({ code: 'limitReached', message });
    }
    return problems;
  }

  /**
   * Gives the members of a newly polled list the whole topic, if no other consumer reads it, and returns whether it
   * did. A preview and a real consumer get the same answer then, so the answer need not be held.
   */
  admitAlone(pollers: Pollers, list: PolledList, nowMs: number): boolean {
    if (this.#isInherited || !pollers.isUnused(nowMs) || !list.members.every((one) => this.#mayRead(one)))
      return false;
    if ([...this.enrolled.values()].some(({ report }) => report.topics.includes(pollers.topic))) return false;
    this.#presume(pollers, [list], new Set(), nowMs);
    return true;
  }

  /** The answer for consumers without a session. After a refusal they keep reading the queues that they have. */
  sharesOf(pollers: Pollers, list: PolledList, nowMs: number): ClientReply {
    if (this.#isInherited) return refused('noLeader', COLLECTING);
    const terms = this.#termsOf({ member: '', idc: null });
    // Consumers without a session do not know the refusal code `unknownConsumerGroup`.
    if (!terms.ok && pollers.granted(nowMs).size === 0)
      return refused('invalidRequest', terms.refusal.message, { field: 'consumerGroup' });
    let ofSessions: ReadonlySet<string> | undefined;
    const isOfSession = (key: string): boolean => {
      ofSessions ??= this.#queuesOfSessions();
      return ofSessions.has(key);
    };
    return accepted({
      kind: 'polledShares',
      shares: pollers.grant(this.#active(pollers, [list]), isOfSession, nowMs),
    });
  }

  viewOf({ report, wanted }: Enrolled, hasSeenAssignment: boolean): ClientRow['consumer'] {
    const { allocationRule, held, runningHandlers, isLeaving } = report;
    const common = this.#commonView(report);
    return {
      ...common,
      allocationRule,
      isActive: !isLeaving && this.#mayRead(report),
      isDrained: common.isPaused && hasSeenAssignment && queueCount(held) === 0 && runningHandlers === 0,
      assigned: wanted,
      held,
      runningHandlers,
    };
  }

  /** One row for each listed member and topic. */
  *pollerRows(nowMs: number): Generator<ClientRow> {
    for (const pollers of this.pollers.values()) {
      const lists = pollers.running();
      const active = new Set(this.#active(pollers, lists).map(({ member }) => member));
      const granted = pollers.granted(nowMs);
      const named = lists.flatMap(({ members, heardMs }) =>
        members.map((listed) => [listed.member, { listed, heardMs }] as const),
      );
      for (const { listed, heardMs } of new Map(named).values()) {
        const { idc, topics, allocationRule, previous } = pollers.asMember(listed);
        const held = setsOf(granted.get(listed.member)?.map(({ queue }) => queue) ?? []);
        const terms = this.#termsOf(listed);
        const common = this.#commonView(listed);
        yield {
          cluster: this.cluster,
          ...UNREPORTED,
          idc,
          topics,
          heardMsAgo: nowMs - heardMs,
          problems: terms.ok ? [] : [terms.refusal],
          consumer: {
            ...common,
            allocationRule,
            isActive: active.has(listed.member),
            isDrained: common.isPaused && held.length === 0 && !this.#isInherited,
            assigned: previous,
            held,
            runningHandlers: null,
          },
        };
      }
    }
  }

  #commonView(listed: ListedMember) {
    const terms = this.#termsOf(listed);
    return {
      consumerGroup: this.name,
      member: listed.member,
      isDeclared: this.isDeclared,
      isPaused: terms.ok && terms.value.isPaused,
    };
  }

  #assign(member: Enrolled, share: readonly Queue[], nowMs: number): void {
    const free = share.filter((queue) => {
      const untilMs = this.pollers.get(queue.topic)?.readUntilMs(queue, nowMs) ?? null;
      if (untilMs !== null) this.rebalanceAgainMs = Math.min(this.rebalanceAgainMs, untilMs);
      return untilMs === null;
    });
    member.wanted = setsOf(share);
    const sets = free.length === share.length ? member.wanted : setsOf(free);
    member.claimable = withinShareBytes(sets);
    member.isShareCut = member.claimable.length < sets.length;
  }

  /**
   * The first rebalance of a new leader assumes that consumers without a session read every queue that no session
   * holds. Which of them reads which is unknown, because the previous leader may have known other members, so their
   * queues are withdrawn for a while. That is not needed if all poll with the same member list, because every leader
   * answers it alike, unless the list has several names and the group also has sessions.
   */
  #inherit(nowMs: number): void {
    this.#isInherited = false;
    const excluded = this.#queuesOfSessions();
    for (const pollers of this.pollers.values()) {
      const lists = [...pollers.lists.values()];
      this.#presume(pollers, lists, excluded, nowMs);
      const hasSeveralNames = lists.some(({ members }) => members.length > 1);
      if (lists.length > 1 || (hasSeveralNames && this.enrolled.size > 0)) pollers.recall(nowMs);
    }
  }

  /** Records the assumption that the members of these lists read all queues of their topic except the excluded ones. */
  #presume(
    pollers: Pollers,
    lists: readonly PolledList[],
    excluded: ReadonlySet<string>,
    nowMs: number,
  ): void {
    const active = this.#active(pollers, lists);
    const members = active.map((listed) => pollers.asMember(listed));
    pollers.want(lists, rebalance(this.#state(), this.cluster, members, excluded).shares);
    pollers.grant(active, () => false, nowMs);
  }

  /**
   * The listed members that take part in a rebalance, each name once. A listed name that now has a session was upgraded
   * and no longer polls, so it is left out.
   */
  #active(pollers: Pollers, lists: readonly PolledList[]): ListedMember[] {
    const active = new Map<string, ListedMember>();
    const upgraded = new Set<string>();
    if (lists.some(({ members }) => members.length > 1))
      for (const { report } of this.enrolled.values())
        if (report.topics.includes(pollers.topic)) upgraded.add(report.member);
    for (const { members } of lists) {
      const polling = members.length === 1 ? members : members.filter(({ member }) => !upgraded.has(member));
      for (const listed of pollers.present(polling))
        if (this.#mayRead(listed)) active.set(listed.member, listed);
    }
    return [...active.values()];
  }

  /** The queues that members with a session hold, or may be about to claim. */
  #queuesOfSessions(): ReadonlySet<string> {
    const keys = new Set<string>();
    for (const { report, claimable, sent } of this.enrolled.values()) {
      const sets = report.isLeaving
        ? report.held
        : [...report.held, ...report.assigned, ...sent, ...(claimable ?? [])];
      for (const queue of queuesIn(sets.filter(({ topic }) => this.pollers.has(topic))))
        keys.add(queueKey(queue));
    }
    return keys;
  }

  #termsOf(member: ListedMember): ReturnType<typeof termsOf> {
    return termsOf(this.#state(), this.cluster, this.name, member);
  }

  #mayRead(member: ListedMember): boolean {
    const terms = this.#termsOf(member);
    return terms.ok && !terms.value.isPaused;
  }
}

/**
 * Assigns queues to a consumer as if it were the only member. The claims on the servers keep it off queues that others
 * read.
 */
export function assignmentWithoutLeader(
  state: MetadataState,
  cluster: ClusterName,
  report: Enrolled['report'],
): Result<ConsumerAssignment | null> {
  const roster = new Roster(() => state, cluster, report.consumerGroup, false);
  const { member } = roster.enrol(report.member, report);
  roster.rebalance(0);
  return roster.assignmentOf(member);
}

const UNREPORTED = { session: null, application: null, version: null, measures: null, perSecond: null };

/** The fields of a report that a rebalance depends on. */
const rebalanceInputOf = ({ member, idc, allocationRule, isLeaving, topics }: Enrolled['report']): string =>
  `${member} ${idc} ${allocationRule} ${isLeaving} ${topics.join()}`;

function unsharedTopic(members: readonly RebalanceMember[]): string | undefined {
  const subscribers = new Map<string, number>();
  for (const { topics } of members)
    for (const topic of topics) subscribers.set(topic, (subscribers.get(topic) ?? 0) + 1);
  return [...subscribers.keys()].sort().find((topic) => subscribers.get(topic) !== members.length);
}

const SET_BYTES = '{"topic":"","group":"","queues":[]},'.length;
const QUEUE_BYTES = '999,'.length;

function withinShareBytes(sets: readonly QueueSet[]): readonly QueueSet[] {
  let bytes = 0;
  return sets.filter(({ topic, group, queues }) => {
    bytes += SET_BYTES + topic.length + group.length + QUEUE_BYTES * queues.length;
    return bytes <= SESSION_LIMITS.shareBytes;
  });
}
