/** The details of a topic and of a consumer group at one Redis master. */
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { EXTENT_SCRIPT } from '../../../core/streams/trimming.ts';
import { type ConsumerDetails, NO_TOPIC_DETAILS, type TopicDetails } from '../../topics/details.ts';
import { type BrokerHost, holderKey } from '../host.ts';
import { findStreams, queueCountOn } from './catalog.ts';
import { script } from './master-session.ts';
import { atMaster } from './sample.ts';
import { extentReply } from './vanished.ts';

export const TOPIC_DETAILS: TopicDetails = {
  ...NO_TOPIC_DETAILS,
  notes: ['Redis does not record who writes to a Stream, so producers without the SDK are not known.'],
};

const CONSUMER_NOTES = [
  'On Streams, offsets are entry ids. The position is the last entry that was delivered, even if it is not acknowledged yet.',
  'Redis knows neither the subscription nor the version of a member. Only the SDK and the gateway report theirs.',
];

export async function consumerDetails(
  { node, brokers }: BrokerHost,
  place: TopicPlace,
  consumerGroup: string,
): Promise<Result<ConsumerDetails>> {
  const key = holderKey(place);
  const task = await node.streamsTask(key, [place.topic]);
  if (!task.ok) return task;
  const topic = task.value.topics[0]?.topic;
  if (topic === undefined) return refused('stale', `Topic ${place.topic} is not on ${place.group} any more.`);
  return atMaster(brokers, key, task.value, async (session) => {
    const streams = await findStreams(session, topic);
    if (!streams.ok) return streams;
    const offsets: ConsumerDetails['offsets'] = [];
    // The script copies two entries, which may be large. Reading one queue at a time lets the master serve its clients
    // in between.
    for (let queue = 0; queue < queueCountOn(topic, key); queue++) {
      const stream = streams.value.find((one) => one.queue === queue);
      const extent =
        stream === undefined
          ? accepted(null)
          : await session.ask(script(EXTENT_SCRIPT, [stream.key], []), extentReply);
      if (!extent.ok) return extent;
      const { firstId: start = null, lastId: end = null } = extent.value ?? {};
      const position =
        stream?.consumerGroups.find(({ name }) => name === consumerGroup)?.lastDeliveredId ?? null;
      offsets.push({ group: place.group, queue, start, position, end });
    }
    return accepted({ offsets, members: [], notes: CONSUMER_NOTES, problems: [] });
  });
}
