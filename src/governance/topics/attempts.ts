/**
 * Finds how often a consumer group's handlers fail, from the reports of its members. A backlog cannot show that,
 * because a failed message leaves its queue as soon as a retry has been scheduled or has succeeded.
 */

import { sum } from '../../core/primitives/lists.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import { metered, rateOf } from './flows/meter.ts';
import type { AttemptRates } from './readings.ts';
import type { Aged, FindingOf, MemberReport, SessionMember } from './samples.ts';

/** Adds the growth of each session's failures since the previous list of members to that session's meter. */
export function withFailureMeters(
  members: readonly SessionMember[],
  before: Aged<FindingOf<'members'>> | null,
): readonly SessionMember[] {
  if (before === null) return members;
  const earlier = new Map(before.value.members.map(({ failures }) => [failures?.session, failures]));
  return members.map((member) => {
    const { failures } = member;
    const last = failures && earlier.get(failures.session);
    if (failures === undefined || last === undefined) return member;
    const meter = metered(last.meter, before.ageMs, Math.max(0, failures.total - last.total));
    return { ...member, failures: { ...failures, meter } };
  });
}

/** A session has one count for all its topics, so its attempts appear with each of them. */
export function attemptsOfSessions(members: readonly SessionMember[], topic: string): AttemptRates[] {
  return members.flatMap(({ topics, succeededPerSecond, failures }) => {
    if (succeededPerSecond === undefined || topics?.includes(topic) !== true) return [];
    const failedPerSecond = (failures && rateOf(failures.meter)) ?? 0;
    return { perSecond: succeededPerSecond + failedPerSecond, failedPerSecond };
  });
}

/**
 * A stock RocketMQ consumer counts the retries of all its topics together. They are attributed to the topics in which
 * first attempts fail, or to every topic if there is no such topic.
 */
export function attemptsOfReport(report: MemberReport | null, topic: string): AttemptRates[] {
  const all = report?.attempts ?? [];
  const own = all.find((one) => one.topic === topic);
  if (own === undefined) return [];
  const retries = all.filter((one) => one.topic.startsWith(RETRY_PREFIX));
  const failsElsewhere = all.some((one) => one.failedPerSecond > 0 && !retries.includes(one));
  return own.failedPerSecond === 0 && failsElsewhere ? [own] : [own, ...retries];
}

/** Returns undefined if no member has reported. */
export function totalAttempts(reported: readonly AttemptRates[]): AttemptRates | undefined {
  if (reported.length === 0) return undefined;
  return {
    perSecond: sum(reported.map(({ perSecond }) => perSecond)),
    failedPerSecond: sum(reported.map(({ failedPerSecond }) => failedPerSecond)),
  };
}
