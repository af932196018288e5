/** Enforces the grants of topics on a client's session report, before the report is passed to the leader. */

import { permits, principalOf } from '../../core/access/roles.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { applicationKey } from '../../core/state/applications/application.ts';
import { checkGrant, ownerOfTopic } from '../../core/state/applications/grants.ts';
import { ownerOfGroup } from '../../core/state/applications/topic-access.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { SessionReport } from '../../core/streams/session-messages.ts';
import type { Caller } from '../endpoint.ts';

/**
 * Removes the topics for which the client has no grant from its report. The client then gets neither queues
 * of those topics nor a share of their rate limits, but keeps working with its other topics. A consumer has
 * the grants of the application that owns its consumer group, and a producer has those of its token's
 * application.
 */
export function withinGrants(
  state: MetadataState,
  cluster: string,
  report: SessionReport,
  caller: Caller | null,
): { readonly report: SessionReport; readonly denied: ReadonlyMap<string, Refusal> } {
  const denied = new Map<string, Refusal>();
  const ofGroup = report.consumer && ownerOfGroup(state, cluster, report.consumer.consumerGroup);
  const named = `${cluster}/${report.application}`;
  const ofToken = principalOf(caller?.grant, 'join');
  const ofCaller = typeof ofToken === 'string' || ofToken.length > 0 ? ofToken : [named];
  const principal = ofGroup === null ? ofCaller : [applicationKey(ofGroup)];
  for (const topic of report.topics) {
    const checked = checkGrant(
      state,
      { cluster, topic, use: report.consumer === null ? 'write' : 'read' },
      principal,
    );
    if (!checked.ok) denied.set(topic, checked.refusal);
  }
  // A consumer may report any application name. But if it names an existing application outside its token's
  // scope, the name is replaced by that of the application which owns its consumer group.
  const isMisnamed =
    caller !== null && state.applications.has(named) && !permits(caller.grant, 'join', named);
  const application = isMisnamed && ofGroup !== null ? ofGroup.name : report.application;
  const topics = report.topics.filter((topic) => !denied.has(topic));
  // Failing sends may alert the application that a producer names. Under a false name, they count only where they go to
  // the topic's owner instead.
  const alertsOwner = (topic: string): boolean =>
    topics.includes(topic) &&
    ownerOfTopic(state, cluster, topic) !== null &&
    !state.applications.get(named)?.writesTo?.some((name) => name === topic);
  const failingSends = report.failingSends?.filter(({ topic }) => !isMisnamed || alertsOwner(topic));
  return { report: { ...report, application, topics, ...(failingSends && { failingSends }) }, denied };
}
