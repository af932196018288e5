/**
 * Sends messages to a RocketMQ master, and reads the newest messages of its queues. Neither needs a proxy or a consumer
 * group.
 */
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../../../core/state/topic-view.ts';
import type { BrokerHost } from '../../host.ts';
import {
  type Batch,
  type BatchStored,
  type QueueTail,
  refuseUnconfirmed,
  type TailOrder,
  tailByOffsets,
} from '../../send-and-tail.ts';
import { hashOf } from '../../streams/client/queue-choice.ts';
import { readExtents } from '../requests.ts';
import { sendRequest } from '../send-request.ts';
import { contentOf, idOf, readQueue } from '../stored-messages.ts';
import { type AtSet, atSet } from './at-set.ts';

/**
 * Each RocketMQ client maps keys to queues in its own way, so messages with one key stay in order only among those that
 * pollux's nodes send.
 */
export async function send(
  host: BrokerHost,
  places: readonly TopicPlace[],
  { messages, key, properties, turn }: Batch,
): Promise<Result<BatchStored>> {
  const queues: (TopicPlace & { queue: number })[] = [];
  for (const place of places) {
    const facts = await host.node.setFacts(place);
    for (let queue = 0; facts.ok && queue < facts.value.writeQueues; queue += 1)
      queues.push({ ...place, queue });
  }
  const chosen = queues[(key === undefined ? turn : hashOf(key)) % queues.length];
  if (chosen === undefined)
    return refused('noWritableGroup', 'No broker set of the topic has a master with write queues now.');
  const { topic, group, queue } = chosen;
  return atSet(host, chosen, async ({ broker }) => {
    for (const { id, body } of messages) {
      const sent = await broker.ask(
        sendRequest({
          producerGroup: 'pollux-send',
          topic,
          queue,
          bornWallMs: Date.now(),
          properties: new Map(Object.entries({ ...properties, ...(key && { KEYS: key }), UNIQ_KEY: id })),
          body: Buffer.from(body),
        }),
      );
      if (!sent.ok) return refuseUnconfirmed(sent.refusal.message);
    }
    return accepted({ group, queue });
  });
}

export async function tail(
  { broker, place: { topic } }: AtSet,
  order: TailOrder,
): Promise<Result<QueueTail[]>> {
  const found = await readExtents(broker, topic);
  if (!found.ok) return found;
  const extents = Array.from({ length: found.value.size }, (_, queue) => {
    const { minOffset: oldest = 0, maxOffset: end = 0 } = found.value.get(queue) ?? {};
    return { oldest, end };
  });
  return tailByOffsets(order, extents, async (queue, from, until) => {
    const read = await readQueue(broker, topic, queue, from, until - from);
    if (!read.ok) return read;
    const messages = read.value.map((one) => ({
      id: idOf(one),
      wallMs: one.storedWallMs,
      ...contentOf(one),
    }));
    return accepted({ messages, next: String(from + messages.length) });
  });
}
