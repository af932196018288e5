/**
 * SUBSCRIBE, PSUBSCRIBE and their opposites, with one reply for each channel and the number of subscriptions left,
 * and PUBLISH.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import { bulk, error, integer, NULL_BULK, type SentinelReply } from '../reply.ts';
import { type SentinelSession, subscriptionsOf } from '../users.ts';
import { MANY, type SentinelCommand } from './command.ts';

type Kind = 'channels' | 'patterns';

const confirmed = (word: string, name: string | null, session: SentinelSession): SentinelReply => ({
  kind: 'push',
  items: [bulk(word), name === null ? NULL_BULK : bulk(name), integer(subscriptionsOf(session))],
});

const subscribing = (name: string, kind: Kind): SentinelCommand => ({
  name,
  words: [1, MANY],
  whileSubscribed: true,
  // A node that is not current accepts subscriptions too, because ioredis does not catch an error when it
  // resubscribes, and its process ends. `StaleWatch` disconnects the subscribers if this node may miss a switch.
  run: ({ session, words }) => {
    if (words.some((word) => word.length > LIMITS.sentinelNameCharacters)) {
      return error(
        `ERR a channel or pattern may have ${LIMITS.sentinelNameCharacters} characters at this listener`,
      );
    }
    const fresh = new Set(words.filter((word) => !session[kind].has(word)));
    if (subscriptionsOf(session) + fresh.size > LIMITS.sentinelSubscriptions) {
      return error(`ERR a client may have ${LIMITS.sentinelSubscriptions} subscriptions at this listener`);
    }
    const items = words.map((word) => {
      session[kind].add(word);
      return confirmed(name, word, session);
    });
    return { kind: 'sequence', items };
  },
});

const unsubscribing = (name: string, kind: Kind): SentinelCommand => ({
  name,
  words: [0, MANY],
  whileSubscribed: true,
  run: ({ session, words }) => {
    const names = words.length > 0 ? words : [...session[kind]];
    if (names.length === 0) return confirmed(name, null, session);
    const items = names.map((word) => {
      session[kind].delete(word);
      return confirmed(name, word, session);
    });
    return { kind: 'sequence', items };
  },
});

export const subscribe = subscribing('subscribe', 'channels');
export const patternSubscribe = subscribing('psubscribe', 'patterns');
export const unsubscribe = unsubscribing('unsubscribe', 'channels');
export const patternUnsubscribe = unsubscribing('punsubscribe', 'patterns');

/**
 * Other Sentinels publish their hello messages. They are accepted and ignored, because nothing here learns from them.
 */
const HELLO_CHANNEL = '__sentinel__:hello';

export const publish: SentinelCommand = {
  name: 'publish',
  words: [2, 2],
  run: ({ words: [channel] }) =>
    channel === HELLO_CHANNEL
      ? integer(1)
      : error('ERR Only HELLO messages are accepted by Sentinel instances.'),
};
