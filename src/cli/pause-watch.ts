/**
 * Judges whether a pause, or its end, has reached the members of a consumer group. The leader's list of clients is not
 * enough for a pause: a member that cannot reach pollux is missing from that list, and keeps reading. So the owners of
 * the queues are also read from Redis.
 */

import type { ClientListAnswer } from '../contract/sessions.ts';
import type { BacklogAnswer } from '../contract/streams.ts';
import { counted } from '../core/primitives/figure-text.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { firstNames, sum } from '../core/primitives/lists.ts';
import { coversClient } from '../core/streams/client-ids.ts';
import { coversMember, type PauseScope, pauseScopeText } from '../core/streams/pauses.ts';
import type { QueueSet } from '../core/streams/session-messages.ts';
import { isRefusedWith } from './ask.ts';
import { askForBacklogs } from './commands/backlog.ts';
import { failureText } from './outcome.ts';
import type { Invocation } from './register.ts';
import { NO_PROGRESS } from './terminal.ts';

/**
 * The result of one check of a pause or resume. `unknowable`: waiting longer cannot show whether it took effect.
 * `overruled`: another operator's pause or resume contradicts this one.
 */
export type PauseCheck =
  | { readonly kind: 'done'; readonly text: string; readonly warnings: readonly string[] }
  | { readonly kind: 'waiting' | 'unknowable' | 'overruled'; readonly text: string };

type Client = ClientListAnswer['clients'][number];
type Member = Pick<Client, 'session' | 'idc'> & NonNullable<Client['consumer']>;
type Reader = BacklogAnswer['consumerGroups'][number]['readers'][number];

const MEMBERS_NAMED = 5;
/** How many of the group's topics are asked for consumers without the SDK, and for how long, since a sample may still list one that has left. */
const TOPICS_ASKED = 16;
const PLAIN_MEMBERS_MS = 15_000;

const namesOf = (members: readonly { readonly member: string }[]): string =>
  firstNames([...new Set(members.map(({ member }) => member))].sort(), MEMBERS_NAMED);

const waiting = (text: string): PauseCheck => ({ kind: 'waiting', text });

const queuesOf = (sets: readonly QueueSet[]): string[] =>
  sets.flatMap(({ topic, group, queues }) => queues.map((queue) => `${topic}/${group}/${queue}`));

/** Whether a pause of this scope applies to the member. `areQueuesKnown` is set only for RocketMQ consumers. */
const covers = (scope: PauseScope, { member, idc, areQueuesKnown }: Member): boolean =>
  areQueuesKnown === undefined
    ? coversMember(scope, { member, idc })
    : coversClient(scope, { clientId: member, idc });

function holdsItsQueues({ assigned, held }: Member): boolean {
  const own = new Set(queuesOf(held));
  return queuesOf(assigned).every((queue) => own.has(queue));
}

export class PauseWatch {
  readonly #invocation: Invocation;
  readonly #consumerGroup: string;
  readonly #scope: PauseScope;
  /** The lease renewal counters of queue owners that are not connected to pollux, and when those last changed. */
  #leases: { readonly renewals: string; readonly sinceMs: number } | null = null;
  #hasSeenMembers = false;
  #plainSinceMs: number | null = null;

  constructor(invocation: Invocation, consumerGroup: string, scope: PauseScope) {
    this.#invocation = { ...invocation, progress: NO_PROGRESS };
    this.#consumerGroup = consumerGroup;
    this.#scope = scope;
  }

  /** Whether the last handler of the paused members has ended. */
  async drained(nowMs: number): Promise<PauseCheck> {
    const members = await this.#members();
    if ('kind' in members) return members;
    const covered = members.filter((member) => covers(this.#scope, member));
    this.#hasSeenMembers ||= covered.length > 0;
    if (covered.some(({ isPaused }) => !isPaused) && (await this.#isLifted()))
      return { kind: 'overruled', text: 'somebody has lifted the pause meanwhile' };
    const busy = covered.filter(({ isDrained }) => !isDrained);
    if (busy.length === 0) return this.#drainedOnStreams(members, nowMs);
    const handlers = sum(busy.map(({ runningHandlers }) => runningHandlers ?? 0));
    const queues = queuesOf(busy.flatMap(({ held }) => held)).length;
    return waiting(
      `${counted(handlers, 'handler')} and ${counted(queues, 'queue')} left at ${namesOf(busy)}`,
    );
  }

  /** Whether the resumed members have claimed their queues. */
  async reading(): Promise<PauseCheck> {
    const members = await this.#members();
    if ('kind' in members) return members;
    const covered = members.filter((member) => covers(this.#scope, member));
    if (covered.length > 0 && covered.every(({ isPaused }) => isPaused))
      return { kind: 'overruled', text: 'another pause still covers these members' };
    const active = covered.filter(({ isActive }) => isActive);
    if (active.length === 0) return waiting('no such member is connected');
    const late = active.filter((member) => !holdsItsQueues(member));
    if (late.length > 0) return waiting(`queues are still to be claimed by ${namesOf(late)}`);
    const queues = queuesOf(active.flatMap(({ held }) => held)).length;
    return { kind: 'done', text: `${counted(queues, 'queue')} claimed by ${namesOf(active)}`, warnings: [] };
  }

  /** All members of the group, or why they are not known. */
  async #members(): Promise<readonly Member[] | PauseCheck> {
    const { client, cluster } = this.#invocation;
    const answer = await client.call('clientList', {
      query: { cluster, consumerGroup: this.#consumerGroup },
    });
    if (!answer.ok) return waiting(`the members are not known: ${failureText(answer.failure)}`);
    const { isComplete, isDealt, leftOff, clients, problems: [problem] = [] } = answer.value;
    if (problem !== undefined) return waiting(`the members are not known: ${problem.message}`);
    if (!isComplete) return waiting('a new leader has not heard from all members yet');
    if (!isDealt) return waiting('the leader is rebalancing the queues');
    if (leftOff > 0)
      return {
        kind: 'unknowable',
        text: `the leader's list of clients leaves off ${counted(leftOff, 'member')}`,
      };
    return clients.flatMap(({ session, idc, consumer }) =>
      consumer === null ? [] : { ...consumer, session, idc },
    );
  }

  async #isLifted(): Promise<boolean> {
    const { client, cluster } = this.#invocation;
    const group = await client.call('consumerGroupGet', {
      parameters: { consumerGroup: this.#consumerGroup },
      query: { cluster },
    });
    if (!group.ok) return isRefusedWith(group.failure, 'unknownConsumerGroup');
    return !group.value.pauses.some(({ scope }) => pauseScopeText(scope) === pauseScopeText(this.#scope));
  }

  async #drainedOnStreams(members: readonly Member[], nowMs: number): Promise<PauseCheck> {
    const scope = this.#scope;
    const streams = await askForBacklogs(this.#invocation, { consumerGroup: this.#consumerGroup });
    if (!streams.ok) return waiting(`the Streams cannot be read: ${failureText(streams.failure)}`);
    const { backlogs, problems } = streams.value;
    const onStreams = backlogs.flatMap(({ consumerGroups }) => consumerGroups);
    const heard = new Set(members.map(({ session }) => session));
    // Find queue owners that pollux has no session for. Redis does not record an owner's IDC, so a pause of one IDC has
    // to wait for all of them.
    const unheard = onStreams
      .flatMap(({ readers }) => readers)
      .filter(
        ({ session, member }) => !heard.has(session) && (scope.kind !== 'member' || scope.member === member),
      );
    // Anybody can forge the report of a session without a secret. So a member counts as paused only once Redis, too,
    // shows that it owns no queue.
    const paused = new Set(members.filter((member) => covers(scope, member)).map(({ session }) => session));
    const owning = onStreams.flatMap(({ readers }) => readers).filter(({ session }) => paused.has(session));
    if (unheard.length + owning.length > 0 && !this.#haveLapsed([...unheard, ...owning], nowMs))
      return waiting(
        unheard.length > 0
          ? `queues are owned by ${namesOf(unheard)}, not connected to pollux`
          : `queues are still owned by ${namesOf(owning)}`,
      );
    const polling = members.filter((member) => member.session === null && covers(scope, member));
    if (polling.length > 0) {
      const why = `no session reports the handlers of ${namesOf(polling)}`;
      // Pending entries indicate running handlers only if the whole group is paused, so that no other member reads.
      if (scope.kind !== 'group' || problems.length > 0)
        return {
          kind: 'unknowable',
          text: `the paused members have no queues any more, but ${why}; some may still run`,
        };
      const pending = sum(onStreams.map((one) => one.pending));
      if (pending > 0) return waiting(`${counted(pending, 'message')} not acknowledged yet, and ${why}`);
    }
    const plain = scope.kind === 'group' ? await this.#plainMembers(backlogs, [...members, ...unheard]) : [];
    this.#plainSinceMs = plain.length === 0 ? null : (this.#plainSinceMs ?? nowMs);
    if (this.#plainSinceMs !== null) {
      const text = `a pause does not stop consumers without the SDK: ${namesOf(plain)}`;
      return nowMs - this.#plainSinceMs < PLAIN_MEMBERS_MS ? waiting(text) : { kind: 'unknowable', text };
    }
    const warnings = [
      ...(this.#hasSeenMembers
        ? []
        : ["the pause covers no member that is connected; 'pollux topic clients' lists them"]),
      ...(unheard.length === 0
        ? []
        : [`taken for dead, as neither the tier nor Redis hears from them: ${namesOf(unheard)}`]),
      ...problems.map(({ message }) => `members that cannot reach the tier may have been missed: ${message}`),
    ];
    // A RocketMQ consumer says only how many fetched messages it has left.
    const isOfRocketmq = members.some(({ areQueuesKnown }) => areQueuesKnown !== undefined);
    const stopped = isOfRocketmq ? 'the paused members hold no message any more' : 'no handler runs any more';
    return {
      kind: 'done',
      text: this.#hasSeenMembers || unheard.length > 0 ? stopped : 'it has stopped no handler',
      warnings,
    };
  }

  /** The members that only the brokers know. */
  async #plainMembers(
    backlogs: readonly BacklogAnswer[],
    known: readonly { readonly member: string }[],
  ): Promise<{ readonly member: string }[]> {
    const { client, cluster } = this.#invocation;
    const topics = [...new Set(backlogs.map(({ topic }) => topic))].slice(0, TOPICS_ASKED);
    const flows = await Promise.all(
      topics.map((topic) =>
        client.call('flowGet', { query: { cluster, topic, consumerGroup: this.#consumerGroup } }),
      ),
    );
    return flows
      .flatMap((flow) => (flow.ok && flow.value.cause !== 'paused' && flow.value.members) || [])
      .filter(({ member, idc }) => idc === null && !known.some((one) => one.member === member));
  }

  /** True once no owner has renewed for a whole lease period. An owner whose lease has lapsed starts no handler. */
  #haveLapsed(owners: readonly Reader[], nowMs: number): boolean {
    const renewals = owners
      .map(({ session, renewal }) => `${session} ${renewal}`)
      .sort()
      .join();
    if (this.#leases?.renewals !== renewals) this.#leases = { renewals, sinceMs: nowMs };
    return nowMs - this.#leases.sinceMs > LIMITS.queueLeaseMs;
  }
}
