/** Asks Kafka or RocketMQ for the members of a consumer group that do not use the SDK. */
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import type { TopicView } from '../../core/state/topic-view.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { askForMessages } from '../endpoints/messages.ts';
import { unlessLate } from './brokers-wait.ts';

/** The most consumer groups about which one check asks the brokers. */
export const GROUPS_ASKED = 16;

/** Returns the members' names, or null if the brokers have not listed them in time. */
export async function stockMembersOf(
  ports: HttpListenerPorts,
  topic: TopicView,
  consumerGroup: string,
): Promise<string[] | null> {
  const places = topic.places.filter(({ kind }) => KINDS[kind].listsStockConsumers);
  if (places.length === 0) return [];
  const details = await unlessLate(askForMessages(ports, 'consumerDetails', { places, consumerGroup }));
  if (!details?.ok) return null;
  const { members, problems } = details.value;
  return members.length === 0 && problems.length > 0 ? null : members.map(({ member }) => member);
}
