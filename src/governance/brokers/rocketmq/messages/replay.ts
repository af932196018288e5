/** Delivers messages from an archive to one consumer group, through that group's retry topic on one broker set. */
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { TAG_PROPERTY } from '../../../../core/primitives/tags.ts';
import type { BrokerHost } from '../../host.ts';
import type { Subscription } from '../../port.ts';
import type { Replay, ReplayedMessage } from '../../send-and-tail.ts';
import { KEYS_PROPERTY, rocketmqPartsOf } from '../own-property.ts';
import { atSet } from './at-set.ts';
import { retryTopicOf, sendAgain } from './resend.ts';

function storedFormOf(message: ReplayedMessage): Parameters<typeof sendAgain>[1] {
  const { body, keys, tag, properties } = rocketmqPartsOf({ ...message, key: message.key ?? null });
  // Stock consumers show this property as the message's id. The separators of properties are control characters.
  if (!/\p{Cc}/u.test(message.id)) properties.set('UNIQ_KEY', message.id);
  for (const text of keys) properties.set(KEYS_PROPERTY, text);
  if (tag !== undefined) properties.set(TAG_PROPERTY, tag);
  return { properties, body, bornWallMs: message.bornWallMs, sysFlag: 0, flag: 0 };
}

/** All messages go to the topic's first set, whose retry topic has one queue, so they are stored in their order. */
export async function replay(
  host: BrokerHost,
  { places: [place], topic, consumerGroup }: Subscription,
  { messages }: Replay,
): Promise<Result<number[]>> {
  if (place === undefined) return refused('unknownTopic', `Topic ${topic} has no queues.`);
  return atSet(host, place, async (at) => {
    const retryTopic = await retryTopicOf(at, consumerGroup);
    if (!retryTopic.ok) return retryTopic;
    const stored: number[] = [];
    for (const [index, message] of messages.entries()) {
      const sent = await sendAgain(at, storedFormOf(message), consumerGroup, retryTopic.value);
      if (!sent.ok) return stored.length === 0 ? sent : accepted(stored);
      stored.push(index);
    }
    return accepted(stored);
  });
}
