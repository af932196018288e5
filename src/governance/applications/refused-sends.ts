/**
 * pollux's hook in each RocketMQ broker reports the sends that it has refused at a rate limit. This module turns those
 * reports into one `sendsRefused` alert for each topic.
 */
import type { AlertFinding } from '../../core/alerts/board.ts';
import type { HeardCaller, RefusedSends } from '../../core/leader/session-requests.ts';
import { takeFairly } from '../../core/primitives/fair-limits.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { compareText, firstNames, sum } from '../../core/primitives/lists.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import type { Ownership } from '../../core/state/applications/ownership.ts';
import { FLOW_LIMITS } from '../topics/flows/limits.ts';

const HOSTS_NAMED = 5;

/** Lists the producers' hosts, each with its number of refused messages on all brokers, the highest number first. */
function producersText(reports: readonly RefusedSends[]): string {
  const byHost = new Map<string | null, number>();
  for (const { host, messages } of reports) byHost.set(host, (byHost.get(host) ?? 0) + messages);
  const hosts = [...byHost]
    .sort(([, one], [, other]) => other - one)
    .map(([host, messages]) => `${host ?? 'other hosts'} (${messages})`);
  return firstNames(hosts, HOSTS_NAMED);
}

function messageOf(topic: string, perSecond: number, reports: readonly RefusedSends[]): string {
  const refused = counted(sum(reports.map(({ messages }) => messages)), 'message');
  const lost = sum(reports.map(({ oneWay }) => oneWay));
  const lastMsAgo = reports.reduce((least, one) => Math.min(least, one.lastMsAgo), Infinity);
  const consequence =
    lost === 0
      ? 'Each of these attempts got the error SYSTEM_BUSY.'
      : `The producers have lost ${counted(lost, 'one-way message')}, without getting any error.`;
  return [
    `Brokers have refused ${refused} of topic ${topic} at its limit of ${perSecond}/s, most recently ${durationText(lastMsAgo)} ago.`,
    consequence,
    `The sends came from ${producersText(reports)}.`,
  ].join(' ');
}

export function refusedSendAlerts(brokers: readonly HeardCaller[], ownership: Ownership): AlertFinding[] {
  const byTopic = new Map<string, RefusedSends[]>();
  for (const broker of brokers) {
    if (broker.role !== 'broker') continue;
    for (const report of broker.refusedSends ?? []) {
      const lastMsAgo = report.lastMsAgo + broker.heardMsAgo;
      pushTo(byTopic, `${report.cluster}/${report.topic}`, { ...report, lastMsAgo });
    }
  }
  // The topics are sorted, so that the same alerts stay raised if there are more than the limit on alerts allows.
  const ordered = [...byTopic].sort(([one], [other]) => compareText(one, other));
  const findings = ordered.flatMap(([, reports]): AlertFinding[] => {
    const [first] = reports;
    if (first === undefined) return [];
    const { cluster, topic } = first;
    const owned = ownership.ofTopic(cluster, topic);
    if (owned?.limits?.perSecond === undefined) return [];
    const application = `${cluster}/${owned.application.name}`;
    const message = visibleText(messageOf(topic, owned.limits.perSecond, reports));
    return [{ name: 'sendsRefused', subject: { kind: 'application', application, topic }, message }];
  });
  return takeFairly(findings, FLOW_LIMITS.alerts.all, ({ subject }) => subject.application ?? '');
}
