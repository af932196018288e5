/** Turns the use of topics into findings, and sorts all findings by owner. */

import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { FINDING_KINDS, type FindingKind, WEEK_MS } from '../../../core/primitives/finding-kinds.ts';
import { compareText } from '../../../core/primitives/lists.ts';
import { sizeText } from '../../../core/primitives/size-text.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Application } from '../../../core/state/applications/application.ts';
import { type Ownership, partyOf } from '../../../core/state/applications/ownership.ts';
import type { TopicActivity } from '../../topics/flows/views.ts';
import { WEEKLY_LIMITS } from './limits.ts';
import type { OwnerFindings, ReportFilter, ReportFinding } from './views.ts';

/** `weight` orders findings of the same kind: the greater, the worse. */
export type WeighedFinding = Omit<ReportFinding, 'application'> & {
  readonly application: Application | null;
  readonly weight: number;
};

/** A topic is named as unused or unread only after it has been watched for `idleMs`. */
export function topicFindings(
  activity: TopicActivity,
  ownership: Ownership,
  wallMs: number,
  idleMs: number,
): WeighedFinding[] {
  const { cluster, topic, writtenMsAgo, readMsAgo, meanBytes } = activity;
  const application = ownership.ofTopic(cluster, topic)?.application ?? null;
  const finding = (kind: FindingKind, detail: string, weight: number): WeighedFinding[] => [
    { kind, cluster, application, subject: `topic ${topic}`, detail, weight, lastSeenWallMs: wallMs },
  ];
  const watchedMs = Math.min(activity.watchedForMs, WEEK_MS);
  const isWritten = writtenMsAgo !== null && writtenMsAgo <= WEEK_MS;
  const isRead = readMsAgo !== null && readMsAgo <= WEEK_MS;
  const large =
    isWritten && meanBytes !== null && meanBytes > WEEKLY_LIMITS.largeBytes
      ? finding('largeMessages', `Recent messages have ${sizeText(meanBytes)} on average.`, meanBytes)
      : [];
  if (watchedMs < idleMs || (isWritten && isRead)) return large;
  const period = `in the last ${durationText(watchedMs)}`;
  return isWritten
    ? [
        ...large,
        ...finding('unreadTopic', `Messages were written, but none was consumed ${period}.`, watchedMs),
      ]
    : finding('unusedTopic', `No message was written${isRead ? '' : ' or consumed'} ${period}.`, watchedMs);
}

const classOf = ({ application }: WeighedFinding): string => application?.class ?? 'unowned';

const worstFirst = (one: WeighedFinding, other: WeighedFinding): number =>
  FINDING_KINDS.indexOf(one.kind) - FINDING_KINDS.indexOf(other.kind) ||
  Number(classOf(one) > classOf(other)) - Number(classOf(one) < classOf(other)) ||
  other.weight - one.weight ||
  compareText(one.subject, other.subject);

const passes = ({ cluster, application }: WeighedFinding, filter: ReportFilter): boolean =>
  (filter.cluster ?? cluster) === cluster &&
  (filter.owner ?? application?.owner) === application?.owner &&
  (filter.businessLine ?? application?.businessLine) === application?.businessLine;

/** Groups the findings by owner. The owner of the worst finding comes first. */
export function byOwner(
  all: readonly WeighedFinding[],
  filter: ReportFilter,
): { owners: OwnerFindings[]; leftOut: number } {
  const sorted = all.filter((finding) => passes(finding, filter)).sort(worstFirst);
  const listed = takeFairly(sorted, WEEKLY_LIMITS.findingsListed, ({ application }) => partyOf(application));
  const grouped = new Map<string | null, WeighedFinding[]>();
  for (const finding of listed) pushTo(grouped, finding.application?.owner ?? null, finding);
  const owners = [...grouped].map(([owner, findings]) => ({
    owner,
    contacts: [...new Set(findings.flatMap(({ application }) => application?.contact || []))],
    findings: findings.map(({ weight: _, application, ...finding }) => ({
      ...finding,
      application: application?.name ?? null,
    })),
  }));
  return { owners, leftOut: sorted.length - listed.length };
}
