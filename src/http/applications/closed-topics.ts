/**
 * Refuses an owner's file that uses a restricted topic which has no owning application to ask for a grant,
 * such as a system topic.
 */
import type { ApplicationDeclaration } from '../../contract/applications.ts';
import type { TopicUse } from '../../core/primitives/applications.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { checkGrant, ownerOfTopic } from '../../core/state/applications/grants.ts';
import type { MetadataState } from '../../core/state/state.ts';

/**
 * Checks only the reads and writes that the file adds, so that a file which was applied before can be applied
 * again. That is safe, because declaring a use does not grant access to the topic.
 */
export function checkClosedTopics(
  state: MetadataState,
  cluster: string,
  application: ApplicationDeclaration,
): Result<null> {
  const key = `${cluster}/${application.name}`;
  const added = (use: TopicUse, wanted: readonly string[] = [], declared: readonly string[] = []) =>
    wanted.filter((topic) => !declared.includes(topic)).map((topic) => ({ cluster, topic, use }));
  const uses = [
    ...application.consumerGroups.flatMap(({ name, topics }) =>
      added('read', topics, state.consumerGroups.get(`${cluster}/${name}`)?.topics),
    ),
    ...added('write', application.writesTo, state.applications.get(key)?.writesTo),
  ];
  for (const use of uses) {
    // `consents.ts` handles these two cases: an adoption needs an operator's consent, and an owned topic
    // needs its owner's grant.
    const isAdopted = application.topics.some(({ name }) => name === use.topic);
    if (isAdopted || ownerOfTopic(state, cluster, use.topic) !== null) continue;
    const granted = checkGrant(state, use, [key]);
    if (!granted.ok) return granted;
  }
  return accepted(null);
}
