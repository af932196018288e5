/** The dead letters and the resent messages of a topic that moves away from a cluster. */
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import { committedOf } from '../client/coordinators.ts';
import { isKafkaError, orThrow, type Partition } from '../client/kafka-client.ts';
import { decodeResent } from '../client/letters.ts';
import { resentGroup, resentTopic } from '../client/records.ts';
import { logOf } from '../topic-log.ts';
import { readLetters } from './read.ts';

/**
 * Warns of each consumer group whose dead letters would stay behind. A failure to read them is ignored, because it must
 * not prevent the move.
 */
export async function warningsOfLetters(at: AtPlace): Promise<string[]> {
  const { topic, group: cluster } = at.place;
  const warnings = at.facts.declaredGroups.map(async (group) => {
    const found = await readLetters(at, group, { from: 0, count: 1 }).catch(() => null);
    return found?.letters[0] === undefined
      ? []
      : `${group} has dead letters of ${topic}, which stay behind on ${cluster}. They can be resent only before the move.`;
  });
  return (await Promise.all(warnings)).flat();
}

/**
 * Whether the group has unread resent messages of this topic. At most `fetches` fetches are made. If unread records
 * remain after those, the answer is yes, because they may belong to this topic.
 */
async function hasUnreadCopies(
  { client, place }: AtPlace,
  consumerGroup: string,
  partition: Partition,
  fetches: number,
): Promise<boolean> {
  const log = logOf(client, [partition]);
  const [oldest = 0] = await log.offsetsAt('earliest');
  const [end = 0] = await log.offsetsAt('now');
  if (oldest === end) return false;
  const committed = await committedOf(client, resentGroup(consumerGroup, place.topic), partition.topic);
  let offset = Math.max(oldest, committed.get(0) ?? 0);
  for (let left = fetches; left > 0 && offset < end; left -= 1) {
    const { records, next } = await log.read(0, offset, EXTERNAL_LIMITS.kafkaFetchBytes);
    if (records.some((record) => decodeResent(record, place.topic) !== null)) return true;
    offset = next;
  }
  return offset < end;
}

/** The consumer groups that have not finished the messages which were resent to them. */
export async function groupsWithUnreadCopies(
  at: AtPlace,
  groups: readonly string[],
  mayReadMessages: boolean,
): Promise<string[]> {
  const { topics } = await at.client.metadata(groups.map(resentTopic));
  const fetches = mayReadMessages ? EXTERNAL_LIMITS.kafkaLetterFetches : 0;
  const unfinished: string[] = [];
  for (const group of groups) {
    const partitions = topics.get(resentTopic(group));
    // The nodes cannot have resent anything through a topic that does not exist, or that they may not access.
    if (isKafkaError(partitions, 'UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED')) continue;
    if (await hasUnreadCopies(at, group, orThrow(orThrow(partitions)[0]), fetches)) unfinished.push(group);
  }
  return unfinished;
}
