/** Finds the resent messages that their consumer groups have not finished. They are neither dead letters nor backlog. */
import { groupBy } from '../../../../core/primitives/lists.ts';
import type { Topic } from '../../../../core/state/state.ts';
import { EXTERNAL_LIMITS, type UnreadResend } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import { committedOf } from '../client/coordinators.ts';
import { isKafkaError, type KafkaClient, orThrow, type Partition } from '../client/kafka-client.ts';
import { decodeResent } from '../client/letters.ts';
import { listOffsets } from '../client/partitions.ts';
import { resentGroup, resentTopic } from '../client/records.ts';
import { logOf, type TopicLog } from '../topic-log.ts';

/** The copies that were resent to one consumer group, of all its topics. */
type Copies = {
  readonly consumerGroup: string;
  readonly log: TopicLog;
  readonly oldest: number;
  readonly end: number;
};

/** Leaves out the groups without copies. */
async function copiesOf(client: KafkaClient, groups: readonly string[]): Promise<Copies[]> {
  const { topics } = await client.metadata(groups.map(resentTopic));
  const partitions = groups.flatMap((consumerGroup): (Partition & { consumerGroup: string })[] => {
    const found = topics.get(resentTopic(consumerGroup));
    // The nodes cannot have resent anything through a topic that does not exist, or that they may not access.
    if (isKafkaError(found, 'UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED')) return [];
    return [{ ...orThrow(orThrow(found)[0]), consumerGroup }];
  });
  const oldests = await listOffsets(client, partitions, 'earliest');
  const ends = await listOffsets(client, partitions, 'now');
  return partitions
    .map((one, at) => ({
      consumerGroup: one.consumerGroup,
      log: logOf(client, [one]),
      oldest: orThrow(oldests[at]),
      end: orThrow(ends[at]),
    }))
    .filter(({ oldest, end }) => oldest < end);
}

/** The answer is `perhaps` if unread copies remain that were not fetched, and so may belong to other topics. */
async function hasUnread(
  client: KafkaClient,
  { consumerGroup, log, oldest, end }: Copies,
  topic: string,
  mayReadMessages: boolean,
): Promise<'yes' | 'no' | 'perhaps'> {
  const committed = await committedOf(client, resentGroup(consumerGroup, topic), resentTopic(consumerGroup));
  let offset = Math.max(oldest, committed.get(0) ?? 0);
  for (
    let left = mayReadMessages ? EXTERNAL_LIMITS.kafkaLetterFetches : 0;
    left > 0 && offset < end;
    left -= 1
  ) {
    const { records, next } = await log.read(0, offset, EXTERNAL_LIMITS.kafkaFetchBytes);
    if (records.some((record) => record.offset < end && decodeResent(record, topic) !== null)) return 'yes';
    offset = next;
  }
  return offset < end ? 'perhaps' : 'no';
}

/** The consumer groups that may not have finished the messages of this topic which were resent to them. */
export async function groupsWithUnreadCopies(
  { client, place }: AtPlace,
  groups: readonly string[],
  mayReadMessages: boolean,
): Promise<string[]> {
  const unfinished: string[] = [];
  for (const copies of await copiesOf(client, groups))
    if ((await hasUnread(client, copies, place.topic, mayReadMessages)) !== 'no')
      unfinished.push(copies.consumerGroup);
  return unfinished;
}

export async function unreadResends(
  client: KafkaClient,
  topics: readonly Topic[],
  { beforeWallMs, mayReadMessages }: { readonly beforeWallMs: number; readonly mayReadMessages: boolean },
): Promise<UnreadResend[]> {
  const subscriptions = topics.flatMap(({ name: topic, readers = [] }) =>
    readers.map(({ name: consumerGroup }) => ({ topic, consumerGroup })),
  );
  const byGroup = groupBy(subscriptions, ({ consumerGroup }) => consumerGroup);
  const unread: UnreadResend[] = [];
  for (const copies of await copiesOf(client, [...byGroup.keys()])) {
    const [end = 0] = await copies.log.offsetsAt(beforeWallMs);
    for (const subscription of byGroup.get(copies.consumerGroup) ?? []) {
      const found = await hasUnread(client, { ...copies, end }, subscription.topic, mayReadMessages);
      if (found !== 'no') unread.push({ ...subscription, isCertain: found === 'yes' });
    }
  }
  return unread;
}
