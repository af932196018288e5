/** Checks a consumer group before an archiver reads with it. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { boundsOf } from '../../core/state/applications/bounds.ts';
import type { ArchiveGroup, AskTier } from './tier-view.ts';

type Declaration = AnswerOf<'applicationGet'>['declaration'];

/** The answer about a consumer group names its owner, but not its application. */
async function applicationOf(ask: AskTier, group: ArchiveGroup, owner: string): Promise<Declaration | null> {
  const query = { cluster: group.cluster };
  const { applications } = await ask('applicationList', { query: { ...query, owner } });
  for (const { name: application } of applications) {
    const { declaration } = await ask('applicationGet', { parameters: { application }, query });
    if (declaration.consumerGroups?.some(({ name }) => name === group.consumerGroup)) return declaration;
  }
  return null;
}

/**
 * Returns the topics of the consumer group. Streams keep every message for a group whose archiver has died, until
 * their master is full. So the group is refused unless its owner would be alerted.
 */
export async function topicsToArchive(ask: AskTier, group: ArchiveGroup): Promise<Result<readonly string[]>> {
  const { cluster, consumerGroup } = group;
  const { owner, topics = [] } = await ask('consumerGroupGet', {
    parameters: { consumerGroup },
    query: { cluster },
  });
  const application = await applicationOf(ask, group, owner);
  const advice = `Declare the group under \`consumerGroups\` in an application's file, as \`${consumerGroup}: { topics: [${topics.join(', ') || 'TOPIC'}], bounds: { age: 5m } }\`.`;
  if (topics.length === 0)
    return refused('invalidRequest', `Consumer group ${consumerGroup} is declared without topics. ${advice}`);
  const own = application?.consumerGroups?.find(({ name }) => name === consumerGroup);
  const bounds =
    application && boundsOf({ class: application.class, bounds: application.bounds ?? {} }, own?.bounds);
  if (bounds === null || bounds.ageMs === null) {
    const why = `Consumer group ${consumerGroup} has no alert for the age of its backlog, so nobody would be told if the archiver stopped and its messages filled the brokers.`;
    return refused('invalidRequest', `${why} ${advice}`);
  }
  return accepted(topics);
}
