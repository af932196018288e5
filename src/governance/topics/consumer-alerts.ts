/**
 * Finds problems of RocketMQ's consumer groups. Each member rebalances independently, so any queue may
 * briefly have no reader or two. A condition therefore becomes an alert only after samples have shown it for
 * `confirmMs`.
 */

import { alertId } from '../../core/alerts/board.ts';
import { type IdcLoss, isLostMember } from '../../core/alerts/idc-losses.ts';
import type { SampledAlert } from '../../core/leader/session-requests.ts';
import { abridged } from '../../core/primitives/bounded-text.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, runsText } from '../../core/primitives/figure-text.ts';
import { groupKey, type SiteName } from '../../core/primitives/identifiers.ts';
import { firstNames, sum } from '../../core/primitives/lists.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { type Ownership, ownershipOf } from '../../core/state/applications/ownership.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { GroupPart, JoinedGroup, JoinedMember } from './consumer-groups.ts';
import { TAKEOVER_TEXTS } from './flows/lost-idcs.ts';
import { limited } from './limited-alerts.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { SampledQueue } from './samples.ts';

/** The most names that one message lists. */
const ITEMS_NAMED = 8;
const LONGEST_MESSAGE = 1_500;

/** One topic of one consumer group on one broker set. */
type Place = { readonly group: JoinedGroup; readonly part: GroupPart; readonly topic: string };

const subjectOf = ({ group, part, topic }: Place) =>
  ({
    kind: 'consumerGroup',
    group: groupKey(group.cluster, part.set),
    topic,
    consumerGroup: group.name,
  }) as const;

const planCommand = ({ group, topic }: Place): string =>
  commandLine('topic plan-allocation', [topic], { 'consumer-group': group.name, cluster: group.cluster });

/**
 * Whether a queue has a backlog and no reader. If the members' queues are unknown, as behind a proxy, the broker's
 * offsets still show whether any member fetches.
 */
function hasNoReader({ group, part, topic }: Place, { queue, behind, inFlight }: SampledQueue): boolean {
  if (behind === 0 || group.holdersOf(topic, part.set, queue).length > 0) return false;
  return group.areHoldersKnown || inFlight === 0;
}

function noReaderText(place: Place, queues: readonly SampledQueue[], losses: readonly IdcLoss[]): string {
  const { group, part, topic } = place;
  const messages = counted(sum(queues.map(({ behind }) => behind)), 'message');
  const head = `Consumer group ${group.name} has ${messages} of topic ${topic} on ${part.set} in queues that nobody reads: ${runsText(queues.map(({ queue }) => queue))}.`;
  const lost = group.members.filter((member) => isLostMember(member, losses));
  if (lost[0] !== undefined) {
    const outlook =
      lost.length < group.members.length ? TAKEOVER_TEXTS.rocketmq : 'start consumers in another IDC';
    return `${head} The group had ${counted(lost.length, 'member')} in the lost IDC ${lost[0].idc}: ${outlook}.`;
  }
  return group.members.length === 0
    ? `${head} The group has no member. Start its consumers, or delete an abandoned group with mqadmin deleteSubGroup.`
    : `${head} The group has ${counted(group.members.length, 'member')}. To see how they share the queues, run: ${planCommand(place)}`;
}

/** Every reader sees alerts, but may not see filters. So a filter is shown by its number among the group's `filters`. */
const subscriptionsText = ({ report }: JoinedMember, filters: readonly string[]): string =>
  (report?.subscriptions ?? [])
    .filter(({ topic }) => !topic.startsWith(RETRY_PREFIX))
    .map(({ topic, expression }) =>
      filters.includes(expression) ? `${topic} (filter ${filters.indexOf(expression) + 1})` : topic,
    )
    .sort()
    .join(' and ') || 'nothing';

function differenceText({ name, members }: JoinedGroup): string | null {
  const expressions = members.flatMap(
    ({ report }) => report?.subscriptions.map((one) => one.expression) ?? [],
  );
  const filters = [...new Set(expressions)].filter((expression) => expression !== '*');
  const bySubscriptions = new Map<string, string[]>();
  for (const member of members)
    if (member.report !== null) pushTo(bySubscriptions, subscriptionsText(member, filters), member.clientId);
  if (bySubscriptions.size < 2) return null;
  const kinds = [...bySubscriptions].map(
    ([text, [first, ...others]]) =>
      `${first}${others.length > 0 ? ` and ${others.length} more` : ''} to ${text}`,
  );
  return `The members of consumer group ${name} subscribe differently, so messages are skipped: ${firstNames(kinds, ITEMS_NAMED)}.`;
}

/** A queue's end offset at the start of the current window, and its write rate during the previous window. */
type Rate = { readonly atMs: number; readonly end: number; readonly perSecond: number | null };

export class ConsumerAlerts {
  #sinceMs = new Map<string, number>();
  #rates = new Map<string, Rate>();
  #before = { sinceMs: this.#sinceMs, rates: this.#rates };
  #raised: ReadonlySet<string> = new Set();
  #nowMs = 0;
  #losses: readonly IdcLoss[] = [];
  readonly #ownership: () => Ownership;

  constructor(ownership: () => Ownership = () => ownershipOf([])) {
    this.#ownership = ownership;
  }

  /**
   * Finds the alerts that are due. `raised` holds the ids of those already raised; a new worker treats them as
   * confirmed, so that they do not flap.
   */
  find(
    groups: readonly JoinedGroup[],
    raised: ReadonlySet<string>,
    nowMs: number,
    losses: readonly IdcLoss[] = [],
  ): SampledAlert[] {
    // Start with empty maps, so that conditions and rates which this pass does not see again are forgotten.
    this.#before = { sinceMs: this.#sinceMs, rates: this.#rates };
    this.#sinceMs = new Map();
    this.#rates = new Map();
    this.#raised = raised;
    this.#nowMs = nowMs;
    this.#losses = losses;
    const byName = new Map<string, SampledAlert[]>();
    for (const alert of groups.flatMap((group) => this.#ofGroup(group)))
      pushTo(byName, alert.name, {
        ...alert,
        message: abridged(visibleText(alert.message), LONGEST_MESSAGE),
      });
    return [...byName.values()].flatMap((alerts) => limited(alerts, this.#ownership()));
  }

  #isOwned({ cluster, name }: JoinedGroup): boolean {
    return this.#ownership().ofConsumerGroup(cluster, name) !== null;
  }

  #ofGroup(group: JoinedGroup): SampledAlert[] {
    const places = group.parts.flatMap((part) =>
      part.topics.map(({ topic, queues }) => ({ group, part, topic, queues })),
    );
    const ownPlaces = places.filter(({ topic }) => !topic.startsWith(RETRY_PREFIX));
    const isPaused = group.members.length > 0 && group.members.every((member) => member.isPaused);
    const isWanted = !isPaused && !group.declaration?.pauses?.some(({ scope }) => scope.kind === 'group');
    const ofQueues = places.flatMap((place) => [
      // The brokers do not know the SDK's members, so its groups are judged by their flows.
      ...(isWanted && place.part.mayConsume && place.part.sdkCluster === undefined
        ? this.#withoutReader(place, place.queues)
        : []),
      ...this.#withTwoReaders(place, place.queues),
    ]);
    const [first] = ownPlaces.toSorted((one, other) =>
      one.topic + one.part.set < other.topic + other.part.set ? -1 : 1,
    );
    if (first === undefined) return ofQueues;
    const ofMembers = [
      ['subscriptionsDiffer', differenceText(group)],
      ['consumersUneven', this.#unevenText(group, ownPlaces)],
    ] as const;
    return [
      ...ofQueues,
      ...ofMembers.flatMap(([name, message]) =>
        message !== null && this.#hasLasted(name, first, '')
          ? { name, subject: subjectOf(first), message }
          : [],
      ),
    ];
  }

  #withoutReader(place: Place, queues: readonly SampledQueue[]): SampledAlert[] {
    const name = 'queueWithoutReader';
    // Only its team can start a group's consumers, and the bounds of their application say when they want to hear of it.
    if (place.group.members.length === 0 && this.#isOwned(place.group)) return [];
    // If the committed offset advances, the queue has a reader, whatever the members report.
    const found = queues.filter(
      (one) => hasNoReader(place, one) && this.#hasLasted(name, place, `${one.queue} ${one.committed}`),
    );
    return found.length === 0
      ? []
      : [{ name, subject: subjectOf(place), message: noReaderText(place, found, this.#losses) }];
  }

  #withTwoReaders(place: Place, queues: readonly SampledQueue[]): SampledAlert[] {
    const { group, part, topic } = place;
    const name = 'queueWithTwoReaders';
    const holdersOf = ({ queue }: SampledQueue) =>
      group.holdersOf(topic, part.set, queue).map(({ clientId }) => clientId);
    const found = queues.filter(
      (one) => holdersOf(one).length > 1 && this.#hasLasted(name, place, String(one.queue)),
    );
    if (found.length === 0) return [];
    const message =
      `Consumer group ${group.name} reads queues of topic ${topic} on ${part.set} twice: ${runsText(found.map(({ queue }) => queue))}. ` +
      `Their readers are ${firstNames([...new Set(found.flatMap(holdersOf))], ITEMS_NAMED)}. To see how the members share the queues, run: ${planCommand(place)}`;
    return [{ name, subject: subjectOf(place), message }];
  }

  /**
   * The alert text if members in one IDC get far more messages than those in another; otherwise null. An IDC whose
   * members hold no queue is ignored: the masters are in the other IDC, which is not the group's fault.
   */
  #unevenText(
    group: JoinedGroup,
    places: readonly (Place & { readonly queues: readonly SampledQueue[] })[],
  ): string | null {
    const perSecond = new Map<SiteName, number>();
    for (const place of places) {
      for (const queue of place.queues) {
        const rate = this.#rateOf(place, queue);
        for (const { idc } of group.holdersOf(place.topic, place.part.set, queue.queue))
          if (idc !== null) perSecond.set(idc, (perSecond.get(idc) ?? 0) + rate);
      }
    }
    const loads = [...perSecond]
      .map(([idc, rate]) => {
        const members = group.members.filter((member) => member.idc === idc && !member.isPaused).length;
        return { idc, members, each: rate / Math.max(1, members) };
      })
      .sort((one, other) => other.each - one.each);
    const most = loads[0];
    const least = loads.at(-1);
    const { ratio, perSecond: leastRate } = GOVERNANCE_LIMITS.uneven;
    if (most === undefined || least === undefined || !group.areHoldersKnown) return null;
    if (most.each < leastRate || most.each < ratio * least.each) return null;
    const [high, low] = [most, least].map(
      ({ idc, members, each }) => `${each.toFixed(1)} in ${idc} (${counted(members, 'member')})`,
    );
    return `The load on consumer group ${group.name} is uneven. Each member gets this many messages a second: ${high}, and ${low}. Start more consumers in ${most.idc}.`;
  }

  #rateOf({ part, topic }: Place, { queue, end }: SampledQueue): number {
    const key = `${part.set}/${queue}/${topic}`;
    const atMs = this.#nowMs - part.ageMs;
    const known = this.#rates.get(key) ?? this.#before.rates.get(key) ?? { atMs, end, perSecond: null };
    const spanMs = atMs - known.atMs;
    const isComplete = spanMs >= GOVERNANCE_LIMITS.samplePeriodMs;
    const rate = isComplete
      ? { atMs, end, perSecond: (Math.max(0, end - known.end) * 1_000) / spanMs }
      : known;
    this.#rates.set(key, rate);
    return rate.perSecond ?? 0;
  }

  /**
   * Whether a condition has lasted long enough for an alert. The duration is measured between sample times, so
   * evaluating one old sample repeatedly confirms nothing.
   */
  #hasLasted(name: SampledAlert['name'], place: Place, detail: string): boolean {
    const id = alertId(name, subjectOf(place));
    const atMs = this.#nowMs - place.part.ageMs;
    const isInherited = this.#raised.has(id) && !this.#before.sinceMs.has(id);
    const sinceMs =
      this.#before.sinceMs.get(`${id} ${detail}`) ?? (isInherited ? Number.NEGATIVE_INFINITY : atMs);
    this.#sinceMs.set(id, sinceMs).set(`${id} ${detail}`, sinceMs);
    return atMs - sinceMs >= GOVERNANCE_LIMITS.confirmMs;
  }
}
