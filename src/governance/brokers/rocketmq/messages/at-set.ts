/**
 * Connects to the master of a broker set for one request, and finds out there whether a consumer group reads by push or
 * by POP.
 */
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { popRetryTopics, RETRY_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import type { TopicPlace } from '../../../../core/state/topic-view.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import type { BrokerHost, SetFacts } from '../../host.ts';
import { type Connect, connectorOf, readGroupTables, readMembers } from '../requests.ts';

export type AtSet = {
  readonly place: TopicPlace;
  readonly facts: SetFacts;
  readonly broker: AdminConnection;
  readonly connect: Connect;
  /** The settings and offsets of all consumer groups. They are read once for each connection. */
  tables(): ReturnType<typeof readGroupTables>;
};

export async function atSet<Value>(
  ports: BrokerHost,
  place: TopicPlace,
  work: (at: AtSet) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const facts = await ports.node.setFacts(place);
  if (!facts.ok) return facts;
  const connect = connectorOf(ports.brokers, facts.value.cluster);
  return connect(facts.value.masterAddress, (broker) => {
    let read: ReturnType<typeof readGroupTables> | undefined;
    const tables = () => {
      read ??= readGroupTables(broker);
      return read;
    };
    return work({ place, facts: facts.value, broker, connect, tables });
  });
}

export type ConsumeMode = 'push' | 'pop' | 'orderlyPop' | 'pushOrPop' | 'unknown';

/**
 * Finds out whether a consumer group reads by push or by POP. A broker does not list the clients of a separate proxy as
 * members. So a POP consumer is known only by an offset in its retry topic, or because the tier has prepared its group
 * for the SDK.
 */
export async function readingOf(
  { broker, place, facts, tables }: AtSet,
  consumerGroup: string,
): Promise<Result<ConsumeMode>> {
  const [members, read] = await Promise.all([readMembers(broker, consumerGroup), tables()]);
  if (!members.ok) return members;
  if (!read.ok) return read;
  const pushTopic = RETRY_PREFIX + consumerGroup;
  if (members.value.subscriptionTable.has(pushTopic)) return accepted('push');
  const hasOffsetIn = (topic: string): boolean => read.value.offsets.has(`${topic}@${consumerGroup}`);
  const isPop =
    facts.proxiedGroups.includes(consumerGroup) ||
    popRetryTopics(consumerGroup, place.topic).some(hasOffsetIn);
  if (hasOffsetIn(pushTopic)) return accepted(isPop ? 'pushOrPop' : 'push');
  if (!isPop) return accepted('unknown');
  return accepted(
    read.value.groups.get(consumerGroup)?.['consumeMessageOrderly'] === true ? 'orderlyPop' : 'pop',
  );
}
