/** Finds the message of an offset id, which is the address of the broker that stored it and its position in the commit log. */
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import {
  decodeOffsetId,
  decodeStored,
  type StoredMessage,
} from '../../../../rocketmq/wire/messages/stored.ts';
import type { BrokerHost } from '../../host.ts';
import type { Located } from '../../search-step.ts';
import { connectorOf } from '../requests.ts';
import { uniqueKeyOf } from '../stored-messages.ts';

/**
 * Returns the topic to which a message was sent. Retries, delayed messages and open transactions are stored in the
 * broker's system topics, and have their original topic in a property.
 */
const topicOf = ({ topic, properties }: StoredMessage): string =>
  /^(%RETRY%|%DLQ%|SCHEDULE_TOPIC_|rmq_sys_)/i.test(topic)
    ? (properties.get('RETRY_TOPIC') ?? properties.get('REAL_TOPIC') ?? topic)
    : topic;

/**
 * The address in the id only selects a broker set. All brokers of a set have the same commit log offsets, so the
 * current master is asked.
 */
export async function locateOffsetId(
  { node, brokers }: BrokerHost,
  text: string,
): Promise<Result<Located | null>> {
  const id = decodeOffsetId(text);
  const name = id && (await node.setOfBroker(id.storeAddress));
  if (id === null || name === null) return accepted(null);
  const set = await node.setBrokers(name);
  if (!set.ok) return set;
  const stored = await connectorOf(brokers, set.value.cluster)(set.value.masterAddress, (master) =>
    // The broker uses `topic` only for its ACL check. Every broker has a topic that is named after its broker set.
    master.ask({ code: ADMIN_REQUEST.viewMessage, fields: { topic: name, offset: id.commitLogOffset } }),
  );
  if (!stored.ok && stored.refusal.code !== 'brokerRefused') return stored;
  // Compare the address too. If a failover truncated the message, the same offset now holds a message that another
  // broker stored.
  const message = (stored.ok ? decodeStored(stored.value) : []).find(
    (one) => one.storeAddress === id.storeAddress && one.commitLogOffset === id.commitLogOffset,
  );
  if (message !== undefined) return accepted({ topic: topicOf(message), id: uniqueKeyOf(message) });
  const why = stored.ok ? '' : ` ${stored.refusal.message}`;
  return accepted({
    absence: `This is an offset id of broker set ${name}, whose master gives no such message.${why}`,
  });
}
