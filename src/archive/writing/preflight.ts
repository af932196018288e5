/** Checks a consumer group before an archiver reads with it. */
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { readCoverage } from '../format/coverage.ts';
import { coverageFolder, coveragePath, isCoveragePath, topicFolder } from '../format/paths.ts';
import type { ArchiveStore } from '../stores/store.ts';
import type { GroupView } from './tier-view.ts';

export type ArchiveGroup = { readonly cluster: string; readonly consumerGroup: string };

/**
 * Returns the topics of the consumer group. Streams keep every message for a group whose archiver has died, until
 * their master is full. So the group is refused unless its owner would be alerted.
 */
export function topicsToArchive(view: GroupView, { consumerGroup }: ArchiveGroup): Result<readonly string[]> {
  const topics = view.topics.map(({ topic }) => topic);
  const advice = `Declare the group under \`consumerGroups\` in an application's file, as \`${consumerGroup}: { topics: [${topics.join(', ') || 'TOPIC'}], bounds: { age: 5m } }\`.`;
  if (topics.length === 0)
    return refused('invalidRequest', `Consumer group ${consumerGroup} is declared without topics. ${advice}`);
  if (!view.hasAgeAlert) {
    const why = `Consumer group ${consumerGroup} has no alert for the age of its backlog, so nobody would be told if the archiver stopped and its messages filled the brokers.`;
    return refused('invalidRequest', `${why} ${advice}`);
  }
  const denied = view.topics.find(({ isGranted }) => !isGranted);
  if (denied === undefined) return accepted(topics);
  return refused(
    'notPermitted',
    `The application of consumer group ${consumerGroup} has no grant to read topic ${denied.topic}. Ask the topic's owner for one.`,
  );
}

/**
 * Refuses a consumer group that anybody else reads with, or has read with, because its members share the messages. That
 * is also the case if its archivers have written to another archive.
 */
export async function checkOnlyReader(
  store: ArchiveStore,
  view: GroupView,
  { cluster, consumerGroup }: ArchiveGroup,
): Promise<Result<null>> {
  const paths = new Set<string>();
  const advice = `An archiver would take messages away from the group's other consumers, so declare a new consumer group for this archive.`;
  for (const { topic, positions } of view.topics) {
    const folder = coverageFolder(topicFolder(cluster, topic));
    const files = (await store.list(folder)).filter(({ path }) => isCoveragePath(path));
    for (const file of files.filter(({ path }) => view.members.some((one) => path.endsWith(`/${one}.json`))))
      if ((await readCoverage(store, [file])).coverage?.consumerGroups !== undefined) paths.add(file.path);
    const { coverage } = await readCoverage(store, files);
    // Release 0.5.0 has not recorded its consumer group.
    const isKnown = coverage !== null && (coverage.consumerGroups?.includes(consumerGroup) ?? true);
    if (isKnown || positions?.hasRead === false) continue;
    if (positions === null)
      return refused(
        'stale',
        `The tier has no current sample of consumer group ${consumerGroup} in topic ${topic}, so it cannot tell who else reads with that group. 'pollux flows' says why.`,
      );
    const others = await store.neighboursWith(folder);
    const hint =
      others.length === 0
        ? ''
        : ` These folders beside it have an archive of the topic: ${others.join(', ')}.`;
    return refused(
      'invalidRequest',
      `Consumer group ${consumerGroup} has already read from topic ${topic}, but not for the archive ${store.name}. Check both names.${hint} ${advice}`,
    );
  }
  const isArchiver = (member: string): boolean =>
    view.topics.some(({ topic }) => paths.has(coveragePath(topicFolder(cluster, topic), member)));
  const other = view.members.find((member) => !isArchiver(member));
  if (other === undefined) return accepted(null);
  return refused(
    'invalidRequest',
    `Consumer group ${consumerGroup} has the member ${other}, which does not write to the archive ${store.name}, or is an archiver of 0.5.0. Stop such an archiver first, or check both names. ${advice}`,
  );
}
