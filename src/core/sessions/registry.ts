/**
 * The leader's registry of producers and consumers. Nothing here is replicated: each report is complete, and a new
 * leader collects reports before its first rebalance. Handling a request does work for that one client only.
 * Rebalances, and the answers that they cause, wait for a tick, which does a bounded amount of both.
 */
import type { Context } from '../leader/context.ts';
import type { Requester } from '../leader/effects.ts';
import type { ClientReply } from '../leader/requests.ts';
import type {
  AllocationPoll,
  ClientFigures,
  ClientList,
  ClientRow,
  QueueSeen,
  SessionRequest,
} from '../leader/session-requests.ts';
import { unreachable } from '../primitives/assert.ts';
import { takeFairly } from '../primitives/fair-limits.ts';
import { type ClusterName, type GroupKey, topicName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { pushTo } from '../routing/allocate.ts';
import type { Command } from '../state/command.ts';
import { findGroup, findTopic } from '../state/queries.ts';
import {
  type FailingSends,
  queueCount,
  type SessionAssignment,
  type SessionReport,
} from '../streams/session-messages.ts';
import { ClientQuota, type ClientUse, partyOfClient, partyOfPoll } from './client-quota.ts';
import { perSecondOf, type RateMark, withMark } from './client-rate.ts';
import { JavaCallers } from './java-callers.ts';
import { POLL_LIMITS, SESSION_LIMITS } from './limits.ts';
import { listKey, type PolledList, Pollers } from './pollers.ts';
import { RateShares } from './rate-shares.ts';
import { type Enrolled, Roster } from './roster.ts';
import { TopicNews } from './topic-news.ts';

type Session = {
  readonly key: string;
  readonly cluster: ClusterName;
  /** Whose share of the limits the session counts towards. */
  party: string;
  report: SessionReport;
  /** The consumer's group, and its entry in that group. Null for a producer. */
  place: { readonly roster: Roster; readonly member: Enrolled } | null;
  bytes: number;
  heardMs: number;
  /** The request that has been held since `heardMs`. */
  waiting: Requester | null;
  rateMarks: readonly RateMark[];
};

/** A list of members without a session, and its place. */
type Polled = { readonly roster: Roster; readonly pollers: Pollers; readonly list: PolledList };

/** What one producer reports about its failing sends to one topic. `lastMs` is the time of the last failure. */
export type FailingProducer = FailingSends & {
  readonly cluster: ClusterName;
  readonly lastMs: number;
  readonly report: SessionReport;
};

const OUTCOMES = ['succeeded', 'failed', 'retried', 'deadLetters'] as const;
const noOutcomes = () => ({ succeeded: 0, failed: 0, retried: 0, deadLetters: 0 });

const WHOLE_TOPIC: ClientReply = accepted({ kind: 'polledShares', shares: null });
export const LEADER_CHANGED = refused(
  'noLeader',
  'Leadership moved; nothing was changed. Try again shortly.',
);

const rosterKey = (cluster: string, consumerGroup: string): string => `${cluster}/${consumerGroup}`;
const sessionKey = (cluster: string, consumerGroup: string, session: string): string =>
  `${rosterKey(cluster, consumerGroup)}/${session}`;

/**
 * An SDK of 0.6.0 leaves its rates out of its first report, and out of the report after a refusal. In the second case
 * it may have shares that the leader does not know, so it keeps them until it has reported them.
 */
const takesShares = ({ rates, ordersSeen }: SessionReport): boolean =>
  rates !== undefined || ordersSeen === null;

export class SessionRegistry {
  readonly #context: Pick<Context, 'state' | 'emit' | 'leads'>;
  readonly #rates: RateShares;
  readonly #javaCallers: JavaCallers;
  readonly #sessions = new Map<string, Session>();
  readonly #rosters = new Map<string, Roster>();
  readonly #toRebalance = new Set<Roster>();
  readonly #rests = new WeakMap<Roster, { readonly untilMs: number; readonly forMs: number }>();
  /** Sessions whose held answer may be due. */
  readonly #toAnswer = new Set<Session>();
  readonly #totals = { producer: noOutcomes(), consumer: noOutcomes(), movedQueues: 0, refusedClients: 0 };
  readonly #quota = new ClientQuota<Session | Polled>(
    (holder, refusal) => this.#evict(holder, refusal),
    // Evicted consumers without a session go on reading, and their group's sessions would get the same queues.
    (holder) => 'report' in holder || holder.roster.enrolled.size === 0,
  );
  readonly #polled = new WeakMap<PolledList, Polled>();
  #news: TopicNews;
  #hasStateChanged = false;
  /** Until when a new leader collects reports before its first rebalance. Null until this node leads. */
  #collectsUntilMs: number | null = null;
  #sweptMs = Number.NEGATIVE_INFINITY;
  #listensSinceMs = Number.NEGATIVE_INFINITY;
  #nextRebalanceMs = Number.NEGATIVE_INFINITY;

  constructor(context: Pick<Context, 'state' | 'emit' | 'leads'>) {
    this.#context = context;
    this.#news = new TopicNews(context.state);
    this.#rates = new RateShares(context.state);
    this.#javaCallers = new JavaCallers(context.state);
  }

  request(requester: Requester, request: SessionRequest, now: Instant): void {
    switch (request.type) {
      case 'clientSession': {
        const topics = [...new Set(request.report.topics)];
        this.#report(requester, request.cluster, { ...request.report, topics }, now);
        return;
      }
      case 'allocationPoll':
        this.#poll(requester, request, now.monotonicMs);
        return;
      case 'rateShares': {
        const client = `library ${request.client}`;
        if (request.caller !== undefined) this.#javaCallers.note(client, request.caller, now.monotonicMs);
        const isCollecting = this.#isCollecting(now.monotonicMs);
        const shares = this.#rates.askedByJava({ ...request, client }, now.monotonicMs, isCollecting);
        this.#reply(requester, accepted({ kind: 'rateShares', shares }));
        return;
      }
      case 'javaCallers': {
        const callers = this.#javaCallers.list(request.of, now.monotonicMs);
        const isComplete = !this.#isCollecting(now.monotonicMs);
        this.#reply(requester, accepted({ kind: 'javaCallers', callers, isComplete }));
        return;
      }
      case 'clientList':
        this.#reply(requester, accepted({ kind: 'clientList', list: this.#list(request, now) }));
        return;
      default:
        unreachable(request);
    }
  }

  tick(now: Instant): void {
    const nowMs = now.monotonicMs;
    if (nowMs - this.#sweptMs >= SESSION_LIMITS.sweepMs) this.#sweep(nowMs);
    if (this.#context.leads(now) && !this.#isCollecting(nowMs)) this.#rebalanceSome(nowMs);
    let looks = 0;
    for (const session of this.#toAnswer) {
      this.#toAnswer.delete(session);
      this.#answerIfDue(session, now);
      looks += 1;
      if (looks === SESSION_LIMITS.answersPerTick) return;
    }
  }

  /** Called for each command that was applied successfully. */
  applied(command: Command, index: number): void {
    this.#rates.applied(command);
    if (this.#news.applied(command, index) || command.type.startsWith('consumerGroup.'))
      this.#hasStateChanged = true;
  }

  /** The whole state was replaced by a snapshot. */
  restored(): void {
    this.#rates.applied(null);
    this.#news = new TopicNews(this.#context.state);
  }

  queuesSeen(key: GroupKey, queues: readonly QueueSeen[], now: Instant): void {
    const group = findGroup(this.#context.state(), key);
    const byTopic = new Map<string, QueueSeen[]>();
    for (const queue of queues) pushTo(byTopic, queue.topic, queue);
    for (const roster of this.#rosters.values()) {
      if (roster.cluster !== group?.cluster) continue;
      for (const [topic, pollers] of roster.pollers) {
        const seen = byTopic.get(topic);
        if (seen !== undefined && pollers.noteProgress(roster.name, group.name, seen, now.monotonicMs))
          this.#toRebalance.add(roster);
      }
    }
  }

  /** Called when leadership changes. Held requests are refused at once, so that their clients go to the new leader. */
  clear(): void {
    for (const { waiting } of this.#sessions.values()) this.#reply(waiting, LEADER_CHANGED);
    for (const { pollers } of this.#rosters.values())
      for (const { lists } of pollers.values())
        for (const { waiting } of lists.values()) this.#reply(waiting, LEADER_CHANGED);
    for (const kept of [this.#sessions, this.#rosters, this.#toRebalance, this.#toAnswer]) kept.clear();
    this.#quota.clear();
    this.#collectsUntilMs = null;
    this.#rates.clear();
    this.#javaCallers.clear();
  }

  /** What the gateways that cannot log in at a broker report. */
  refusedLogins() {
    return [...this.#sessions.values()].flatMap(({ cluster, report: { refusedLogin, topics, isLeaving } }) =>
      refusedLogin === undefined || topics[0] === undefined || isLeaving
        ? []
        : { cluster, topic: topics[0], ...refusedLogin },
    );
  }

  /** The producers' reports of failing sends. Their applications share `limit`. */
  failingProducers(limit: number): FailingProducer[] {
    const all: { readonly session: Session; readonly sends: FailingSends }[] = [];
    for (const session of this.#sessions.values()) {
      const { consumer, failingSends = [] } = session.report;
      if (consumer === null) for (const sends of failingSends) all.push({ session, sends });
    }
    return takeFairly(all, limit, ({ session }) => session.party).map(({ session, sends }) => {
      const { cluster, report, heardMs } = session;
      return { ...sends, cluster, lastMs: heardMs - sends.lastMsAgo, report };
    });
  }

  figures(): ClientFigures {
    const clients = { producer: 0, consumer: 0, sessionless: 0 };
    const queues = { assigned: 0, held: 0, unread: 0 };
    for (const { report, place } of this.#sessions.values()) {
      if (!report.isLeaving) clients[place === null ? 'producer' : 'consumer'] += 1;
      queues.assigned += queueCount(place?.member.wanted ?? []);
      queues.held += queueCount(report.consumer?.held ?? []);
    }
    for (const { pollers, unreadQueues } of this.#rosters.values()) {
      queues.unread += unreadQueues;
      for (const { members } of [...pollers.values()].flatMap((ofTopic) => ofTopic.running()))
        clients.sessionless += members.length;
    }
    const { producer, consumer, ...counts } = this.#totals;
    return { clients, queues, messages: { producer, consumer }, ...counts };
  }

  #report(requester: Requester, cluster: ClusterName, report: SessionReport, now: Instant): void {
    const key = sessionKey(cluster, report.consumer?.consumerGroup ?? '', report.session);
    const known = this.#sessions.get(key);
    // Ignore a report that was overtaken. An ended session is kept for `silenceMs`, so that a late report cannot revive it.
    if (known !== undefined && report.sequence < known.report.sequence) {
      this.#send(requester, known, this.#assignmentOf(known, now));
      return;
    }
    const taken = this.#take(known, cluster, report, now.monotonicMs);
    if (!taken.ok) {
      this.#reply(requester, taken);
      return;
    }
    const session = taken.value;
    this.#sessions.set(key, session);
    if (takesShares(report)) {
      const { consumer, topics, rates = [], holdMs: withinMs, isLeaving } = report;
      const [kind, names] =
        consumer === null
          ? (['topic', topics] as const)
          : (['consumerGroup', [consumer.consumerGroup]] as const);
      const client = {
        client: key,
        application: report.application,
        party: session.party,
        kind,
        clusters: [cluster],
        names: isLeaving ? [] : names,
        rates,
        withinMs,
      };
      this.#rates.report(client, now.monotonicMs, this.#isCollecting(now.monotonicMs));
    }
    if (session.waiting !== null) this.#send(session.waiting, session, this.#assignmentOf(session, now));
    session.waiting = requester;
    this.#answerIfDue(session, now);
  }

  #take(
    known: Session | undefined,
    cluster: ClusterName,
    report: SessionReport,
    nowMs: number,
  ): Result<Session> {
    const { consumer, idc, topics, isLeaving, measures } = report;
    const moreTopics = topics.length - (known?.report.topics.length ?? 0);
    if (
      consumer !== null &&
      this.#rosters.get(rosterKey(cluster, consumer.consumerGroup))?.hasRoomFor(moreTopics) === false
    ) {
      const why = `The members of a consumer group have at most ${SESSION_LIMITS.subscriptionsPerGroup} subscriptions together; split the group.`;
      return refused('limitReached', why, { field: 'topics' });
    }
    const bytes = JSON.stringify(report).length;
    const party = partyOfClient(this.#context.state(), cluster, report);
    // A session that names another application than before must not evict itself, so it grows at the former's expense.
    const growth =
      known === undefined
        ? { party, clients: 1, bytes }
        : { party: known.party, clients: 0, bytes: bytes - known.bytes };
    const room = this.#makeRoom(growth, known === undefined && consumer === null);
    if (!room.ok) return room;
    const rateMarks = [{ atMs: nowMs, succeeded: measures.succeeded }];
    const session: Session = known ?? {
      key: sessionKey(cluster, consumer?.consumerGroup ?? '', report.session),
      cluster,
      party,
      report,
      place: null,
      bytes,
      heardMs: nowMs,
      waiting: null,
      rateMarks,
    };
    this.#count(session, report, nowMs);
    this.#quota.record(session, { party, clients: 1, bytes });
    session.party = party;
    session.report = report;
    session.bytes = bytes;
    session.heardMs = nowMs;
    if (consumer !== null) {
      const roster = this.#rosterOf(cluster, consumer.consumerGroup, nowMs);
      const { member, needsRebalance } = roster.enrol(report.session, {
        ...consumer,
        idc,
        topics,
        isLeaving,
      });
      session.place = { roster, member };
      if (needsRebalance) this.#toRebalance.add(roster);
    }
    return accepted(session);
  }

  /**
   * Adds a report's counters to the totals. Only the growth since the previous report is added, because an earlier
   * leader has counted what came before the first one.
   */
  #count(session: Session, { measures, consumer }: SessionReport, nowMs: number): void {
    const totals = this.#totals[consumer === null ? 'producer' : 'consumer'];
    const most = SESSION_LIMITS.messagesPerSecond * Math.ceil((nowMs - session.heardMs + 1) / 1_000);
    for (const outcome of OUTCOMES) {
      const growth = measures[outcome] - session.report.measures[outcome];
      if (growth > 0 && growth <= most) totals[outcome] += growth;
    }
    session.rateMarks = withMark(session.rateMarks, { atMs: nowMs, succeeded: measures.succeeded });
  }

  #makeRoom(growth: ClientUse, isNewProducer: boolean): Result<null> {
    const room = this.#quota.makeRoom(growth, isNewProducer);
    if (!room.ok) this.#totals.refusedClients += 1;
    return room;
  }

  /** An evicted client is treated like one that has fallen silent. Its next request is refused, unless there is room again. */
  #evict(holder: Session | Polled, refusal: Result<never>): void {
    this.#totals.refusedClients += 1;
    if ('report' in holder) {
      this.#reply(holder.waiting, refusal);
      this.#end(holder);
      return;
    }
    const { roster, pollers, list } = holder;
    this.#reply(list.waiting, refusal);
    this.#forget(roster, pollers, list);
  }

  #end(session: Session): void {
    const { key, report, place } = session;
    this.#sessions.delete(key);
    this.#toAnswer.delete(session);
    this.#quota.release(session);
    place?.roster.enrolled.delete(report.session);
    if (place !== null && !report.isLeaving) this.#toRebalance.add(place.roster);
  }

  #forget(roster: Roster, pollers: Pollers, list: PolledList): void {
    const polled = this.#polled.get(list);
    if (polled !== undefined) this.#quota.release(polled);
    pollers.remove(list);
    this.#toRebalance.add(roster);
  }

  #rosterOf(cluster: ClusterName, name: string, nowMs: number): Roster {
    const known = this.#rosters.get(rosterKey(cluster, name));
    if (known !== undefined) return known;
    const roster = new Roster(this.#context.state, cluster, name, this.#isCollecting(nowMs));
    this.#rosters.set(rosterKey(cluster, name), roster);
    this.#toRebalance.add(roster);
    return roster;
  }

  /**
   * Whether a new leader is still collecting reports. Without topics and applications no client has queues or shares, so
   * a new installation does not wait.
   */
  #isCollecting(nowMs: number): boolean {
    const { topics, applications } = this.#context.state();
    this.#collectsUntilMs ??= nowMs + (topics.size + applications.size === 0 ? 0 : SESSION_LIMITS.silenceMs);
    return nowMs < this.#collectsUntilMs;
  }

  /**
   * Handles a poll of a consumer without a session. An operator's preview and a consumer's first poll are the same
   * request. If they would get different answers, the answer is held to tell them apart: a preview waits for it, while
   * a consumer times out and polls again.
   */
  #poll(requester: Requester, poll: AllocationPoll, nowMs: number): void {
    const { cluster, consumerGroup, topic, members } = poll;
    const key = listKey(members);
    const known = this.#rosters.get(rosterKey(cluster, consumerGroup))?.pollers.get(topic)?.lists.get(key);
    const bytes = known?.bytes ?? JSON.stringify(members).length + this.#grantBytes(cluster, topic);
    const use = { party: partyOfPoll(this.#context.state(), poll), clients: members.length, bytes };
    const room = known === undefined ? this.#makeRoom(use, false) : accepted(null);
    if (!room.ok) {
      this.#reply(requester, room);
      return;
    }
    const roster = this.#rosterOf(cluster, consumerGroup, nowMs);
    const pollers = roster.pollers.get(topic) ?? new Pollers(topic);
    const list: PolledList = known ?? {
      members,
      bytes,
      pollsMissing: POLL_LIMITS.pollsOfAMember,
      heardMs: nowMs,
      waiting: null,
    };
    roster.pollers.set(topic, pollers);
    pollers.lists.set(key, list);
    const polled = this.#polled.get(list) ?? { roster, pollers, list };
    this.#polled.set(list, polled);
    this.#quota.record(polled, use);
    if (list.pollsMissing === 1) this.#toRebalance.add(roster);
    list.pollsMissing = Math.max(0, list.pollsMissing - 1);
    list.heardMs = nowMs;
    if (list.pollsMissing === 0 || list.waiting !== null) {
      const reply = roster.sharesOf(pollers, list, nowMs);
      for (const one of [list.waiting, requester]) this.#reply(one, reply);
      list.waiting = null;
    } else if (roster.admitAlone(pollers, list, nowMs)) {
      list.pollsMissing = 1;
      this.#reply(requester, WHOLE_TOPIC);
    } else list.waiting = requester;
  }

  /**
   * The extra bytes that a poll counts against the limit. Even a small poll makes the leader store a record for every
   * queue of its topic.
   */
  #grantBytes(cluster: ClusterName, topic: string): number {
    const queues = findTopic(this.#context.state(), cluster, topicName(topic))?.queues ?? [];
    return queues.reduce((bytes, { readQueues }) => bytes + readQueues * POLL_LIMITS.bytesPerQueue, 0);
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptMs > SESSION_LIMITS.stallMs) this.#listensSinceMs = nowMs;
    this.#sweptMs = nowMs;
    for (const key of this.#rates.tick(nowMs, nowMs < (this.#collectsUntilMs ?? nowMs))) {
      const session = this.#sessions.get(key);
      if (session !== undefined) this.#toAnswer.add(session);
    }
    const hasNews = this.#hasStateChanged;
    for (const session of this.#sessions.values()) {
      const { waiting, heardMs, report } = session;
      if (waiting !== null) {
        if (hasNews || nowMs >= heardMs + report.holdMs) this.#toAnswer.add(session);
      } else if (this.#silentMs(session, nowMs) >= SESSION_LIMITS.silenceMs) this.#end(session);
    }
    for (const [key, roster] of this.#rosters) {
      for (const pollers of roster.pollers.values()) this.#sweepPollers(roster, pollers, nowMs);
      if (roster.passOverUnable(nowMs) || this.#hasStateChanged || nowMs >= roster.rebalanceAgainMs)
        this.#toRebalance.add(roster);
      if (roster.enrolled.size > 0 || roster.pollers.size > 0) continue;
      this.#rosters.delete(key);
      this.#toRebalance.delete(roster);
    }
    this.#hasStateChanged = false;
  }

  #sweepPollers(roster: Roster, pollers: Pollers, nowMs: number): void {
    for (const list of pollers.lists.values()) {
      if (this.#silentMs(list, nowMs) < POLL_LIMITS.previewHoldMs) continue;
      this.#reply(list.waiting, WHOLE_TOPIC);
      list.waiting = null;
      if (this.#silentMs(list, nowMs) >= POLL_LIMITS.silenceMs) this.#forget(roster, pollers, list);
    }
    pollers.forgetUnlisted();
    if (pollers.endAbsences(nowMs)) this.#toRebalance.add(roster);
    if (pollers.lists.size === 0) roster.pollers.delete(pollers.topic);
  }

  #silentMs({ heardMs }: { readonly heardMs: number }, nowMs: number): number {
    return nowMs - Math.max(heardMs, this.#listensSinceMs);
  }

  /**
   * Each rebalance is followed by a pause in proportion to its size. Members that join during the pause share the next
   * one.
   */
  #rebalanceSome(nowMs: number): void {
    this.#nextRebalanceMs = Math.max(this.#nextRebalanceMs, nowMs - SESSION_LIMITS.rebalanceBurstMs);
    for (const roster of this.#toRebalance) {
      if (this.#nextRebalanceMs > nowMs) return;
      if (nowMs < (this.#rests.get(roster)?.untilMs ?? nowMs)) continue;
      this.#toRebalance.delete(roster);
      const { work, moved } = roster.rebalance(nowMs);
      this.#rest(roster, work / SESSION_LIMITS.assignedPerMs, nowMs);
      this.#nextRebalanceMs += work / SESSION_LIMITS.assignedPerMs;
      this.#totals.movedQueues += moved;
      for (const id of roster.enrolled.keys()) {
        const session = this.#sessions.get(sessionKey(roster.cluster, roster.name, id));
        if (session?.waiting != null) this.#toAnswer.add(session);
      }
    }
  }

  /**
   * While many members join a large group, every rebalance would move most queues again. So the group's pause doubles
   * for as long as rebalances follow each other.
   */
  #rest(roster: Roster, rebalanceMs: number, nowMs: number): void {
    if (rebalanceMs <= SESSION_LIMITS.rebalanceBurstMs) return;
    const last = this.#rests.get(roster);
    const isInARow = last !== undefined && nowMs < last.untilMs + last.forMs;
    const forMs = Math.min(2 * (isInARow ? last.forMs : rebalanceMs), SESSION_LIMITS.longestRebalancePauseMs);
    this.#rests.set(roster, { untilMs: nowMs + forMs, forMs });
  }

  #answerIfDue(session: Session, now: Instant): void {
    const { waiting, heardMs, report } = session;
    if (waiting === null) return;
    const assignment = this.#assignmentOf(session, now);
    const isKnown = assignment.ok && assignment.value.orders === report.ordersSeen;
    if (isKnown && !report.isLeaving && now.monotonicMs < heardMs + report.holdMs) return;
    session.waiting = null;
    this.#send(waiting, session, assignment);
  }

  #assignmentOf({ key, cluster, report, place }: Session, { wallMs }: Instant): Result<SessionAssignment> {
    const consumer = place?.roster.assignmentOf(place.member) ?? accepted(null);
    if (!consumer.ok) return consumer;
    const { routesIndex, problems } = this.#news.of(cluster, report);
    const all = [...(place?.roster.problemsOf(place.member) ?? []), ...problems];
    const content = {
      consumer: consumer.value,
      routesIndex,
      problems: all.slice(0, SESSION_LIMITS.problemsPerSession),
    };
    const shares = takesShares(report) ? this.#rates.of(key) : [];
    const orders = fingerprint(JSON.stringify(shares.length === 0 ? content : [content, shares]));
    return accepted({
      orders,
      ...content,
      ...(takesShares(report) && { shares }),
      wantsSlow: true,
      takesGateway: true,
      wantsDiagnosis: true,
      wallMs,
    });
  }

  #send(requester: Requester, { place }: Session, assignment: Result<SessionAssignment>): void {
    if (place !== null && assignment.ok) place.member.sent = assignment.value.consumer?.queues ?? [];
    this.#reply(
      requester,
      assignment.ok ? accepted({ kind: 'sessionOrders', orders: assignment.value }) : assignment,
    );
  }

  #reply(requester: Requester | null, reply: ClientReply): void {
    if (requester !== null) this.#context.emit({ kind: 'reply', requester, reply });
  }

  #list(query: Extract<SessionRequest, { type: 'clientList' }>, now: Instant): ClientList {
    const isAsked = (cluster: string, name: string | undefined): boolean =>
      (query.cluster ?? cluster) === cluster && (query.consumerGroup ?? name) === name;
    const rosters = [...this.#rosters.values()].filter(({ cluster, name }) => isAsked(cluster, name));
    const rows = rosters.flatMap((roster) => [...roster.pollerRows(now.monotonicMs)]);
    for (const session of this.#sessions.values()) {
      const { consumer, isLeaving } = session.report;
      const isGone = isLeaving && (consumer?.runningHandlers ?? 0) === 0;
      if (!isGone && isAsked(session.cluster, consumer?.consumerGroup)) rows.push(this.#rowOf(session, now));
    }
    const clients = takeFairly(
      rows,
      SESSION_LIMITS.listBytes,
      (row) => partyOfClient(this.#context.state(), row.cluster, row),
      (row) => JSON.stringify(row).length,
    );
    const used = new Set(
      rows.map(({ cluster, consumer }) => rosterKey(cluster, consumer?.consumerGroup ?? '')),
    );
    return {
      isComplete: !this.#isCollecting(now.monotonicMs),
      isDealt: !this.#hasStateChanged && !rosters.some((roster) => this.#toRebalance.has(roster)),
      clients,
      leftOff: rows.length - clients.length,
      undeclared: rosters
        .filter(({ cluster, name, isDeclared }) => !isDeclared && used.has(rosterKey(cluster, name)))
        .map(({ cluster, name }) => ({ cluster, consumerGroup: name })),
    };
  }

  #rowOf(kept: Session, now: Instant): ClientRow {
    const { cluster, place, heardMs, rateMarks } = kept;
    const { session, application, version, idc, topics, measures, ordersSeen, gateway, lacksPackages } =
      kept.report;
    const assignment = this.#assignmentOf(kept, now);
    return {
      cluster,
      session,
      application,
      version,
      idc,
      topics,
      ...(gateway && { gateway }),
      ...(lacksPackages && { lacksPackages }),
      heardMsAgo: now.monotonicMs - heardMs,
      measures,
      perSecond: perSecondOf(rateMarks),
      problems: assignment.ok ? assignment.value.problems : [assignment.refusal],
      consumer:
        place?.roster.viewOf(place.member, assignment.ok && assignment.value.orders === ordersSeen) ?? null,
    };
  }
}

/**
 * A hash of an assignment: FNV-1a, plus the length. A collision only delays a new assignment until the held request is
 * answered anyway.
 */
function fingerprint(text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return `${(hash >>> 0).toString(36)}-${text.length}`;
}
