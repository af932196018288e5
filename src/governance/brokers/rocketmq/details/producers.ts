/**
 * Finds the producers that write to a topic at one master with RocketMQ's own clients. It matches the sender addresses
 * of the newest messages with the broker's connections.
 */
import { sortedBy } from '../../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import {
  DETAIL_LIMITS,
  NO_TOPIC_DETAILS,
  type StockProducer,
  type TopicDetails,
} from '../../../topics/details.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import type { BrokerAccessPorts } from '../../host.ts';
import type { AtSet } from '../messages/at-set.ts';
import { OWN_PROPERTY } from '../own-property.ts';
import { readExtents, readProducers } from '../requests.ts';
import { isSentByNode, readQueue } from '../stored-messages.ts';

const { senders: SENDERS } = DETAIL_LIMITS;

const NOTES = [
  `RocketMQ does not list producers by topic. These have sent the newest messages, up to ${SENDERS.messages} of each broker set, so a rare producer may be missing.`,
  'Producer groups that share a connection cannot be told apart. A producer that has disconnected, or is behind a proxy, has only a host.',
];

/** Reads the last messages of the most recently written queues, and returns them sorted by store time. */
async function newestMessages(broker: AdminConnection, topic: string): Promise<Result<StoredMessage[]>> {
  const extents = await readExtents(broker, topic);
  if (!extents.ok) return extents;
  const filled = [...extents.value].filter(([, { minOffset, maxOffset }]) => maxOffset > minOffset);
  const queues = sortedBy(filled, ([, extent]) => extent.lastUpdateTimestamp ?? 0).slice(-SENDERS.queues);
  const messages: StoredMessage[] = [];
  for (const [queue, { minOffset, maxOffset }] of queues) {
    const count = Math.min(maxOffset - minOffset, Math.floor(SENDERS.messages / queues.length));
    const read = await readQueue(
      broker,
      topic,
      queue,
      maxOffset - count,
      count,
      GOVERNANCE_LIMITS.viewedBytes,
    );
    if (!read.ok) return read;
    messages.push(...read.value);
  }
  return accepted(sortedBy(messages, ({ storedWallMs }) => storedWallMs));
}

export async function topicDetails(
  { broker, place }: AtSet,
  { idcOfClient }: BrokerAccessPorts,
): Promise<Result<TopicDetails>> {
  const messages = await newestMessages(broker, place.topic);
  if (!messages.ok) return messages;
  const connected = await readProducers(broker);
  const producers = new Map<string, StockProducer>();
  for (const message of messages.value) {
    if (isSentByNode(message) || message.properties.has(OWN_PROPERTY)) continue;
    const address = `${message.bornHost}:${message.bornPort}`;
    const clients = connected.ok ? connected.value.filter((one) => one.address === address) : [];
    const [client] = clients;
    producers.set(client?.clientId ?? message.bornHost, {
      group: place.group,
      id: client?.clientId ?? null,
      names: clients.map(({ producerGroup }) => producerGroup).sort(),
      host: message.bornHost,
      idc: idcOfClient(client?.clientId ?? '', address),
      version: client?.version ?? null,
      lastWriteWallMs: message.storedWallMs,
    });
  }
  const unlisted = connected.ok
    ? []
    : [
        `${place.group} has not named its producers, which needs RocketMQ 4.9.4 or newer. ${connected.refusal.message}`,
      ];
  return accepted({
    ...NO_TOPIC_DETAILS,
    producers: [...producers.values()],
    notes: [...NOTES, ...unlisted],
  });
}
