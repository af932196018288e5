/** Finds the queues that get most of a topic's messages, and the key that causes it. */

import { sum } from '../../core/primitives/lists.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { TopicReading } from './readings.ts';

type Counts = Pick<TopicReading, 'topic' | 'queues'>;

const { hotQueue: HOT } = GOVERNANCE_LIMITS;

/** The hot queue of each topic that has one, for the few topics where it is busiest. */
export function hotQueues(now: readonly Counts[], before: readonly Counts[]): ReadonlyMap<string, number> {
  const earlier = new Map(before.map(({ topic, queues }) => [topic, queues]));
  const hot = now.flatMap(({ topic, queues }) => {
    const last = new Map(earlier.get(topic)?.map(({ queue, written }) => [queue, written]));
    const [busiest, ...others] = queues
      .map(({ queue, written }) => ({ topic, queue, growth: written - (last.get(queue) ?? written) }))
      .sort((one, other) => other.growth - one.growth);
    const mean = sum(others.map(({ growth }) => growth)) / Math.max(1, others.length);
    // A topic's only queue at this master may be hot beside those of other masters, but the clear cases come first.
    return busiest !== undefined && busiest.growth >= Math.max(HOT.messages, HOT.ratio * mean)
      ? { ...busiest, isAlone: Number(others.length === 0) }
      : [];
  });
  hot.sort((one, other) => one.isAlone - other.isAlone || other.growth - one.growth);
  return new Map(hot.slice(0, HOT.perSample).map(({ topic, queue }) => [topic, queue]));
}

/** The key that more than half of the `newest` messages have. `keys` is empty text for a message without a key. */
export function hotKeyOf(queue: number, keys: readonly string[]): TopicReading['hotKey'] {
  const key = keys.find((one) => one !== '' && 2 * keys.filter((other) => other === one).length > HOT.newest);
  return key === undefined ? null : { queue, key: key.slice(0, HOT.keyCharacters) };
}
