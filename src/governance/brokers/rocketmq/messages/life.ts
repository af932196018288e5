/**
 * Finds out what each consumer group has done with a message on RocketMQ. A broker keeps only one offset for each queue
 * and group. A message that fails is stored again under the same id: first in the schedule topic, then in the group's
 * retry topic, and at last in its dead-letter topic. The newest copy therefore says where the message is.
 */

import {
  type DeliveryStatus,
  type MessageLife,
  SEARCH_LIMITS,
} from '../../../../core/primitives/message-life.ts';
import { NO_OFFSETS, nextOutside } from '../../../../core/primitives/offset-sets.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import {
  DEAD_LETTER_PREFIX,
  popRetryTopics,
  RETRY_PREFIX,
  TRACE_TOPIC,
} from '../../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { consumeStatsSchema, groupListSchema } from '../../../../rocketmq/wire/messages/admin.ts';
import { decodeBrokerEpochCache } from '../../../../rocketmq/wire/messages/broker.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import { delivery, fateAtMaster, type MessageFate } from '../../../topics/messages/fates.ts';
import { SCHEDULE_TOPIC } from '../old-queues.ts';
import { askForEach, readMembers, SYSTEM_GROUP } from '../requests.ts';
import { contentOf, idOf, readIndex, uniqueKeyOf } from '../stored-messages.ts';
import { type AtSet, type ConsumeMode, readingOf } from './at-set.ts';
import { type TracedCall, type Traces, tracesOf } from './traces.ts';

async function copiesOf(
  broker: AdminConnection,
  topic: string,
  message: StoredMessage,
): Promise<Result<StoredMessage[]>> {
  const id = uniqueKeyOf(message);
  const found = id === '' ? accepted([]) : await readIndex(broker, topic, id, message.storedWallMs);
  return found.ok
    ? accepted(
        found.value.filter(
          (copy) => uniqueKeyOf(copy) === id && copy.commitLogOffset > message.commitLogOffset,
        ),
      )
    : found;
}

/** A trace topic that cannot be read adds nothing, as if the clients did not trace. */
async function readTraces({ facts, connect }: AtSet, message: StoredMessage): Promise<Traces> {
  const id = uniqueKeyOf(message);
  const batches = await Promise.all(
    (id === '' ? [] : facts.traceMasters).map((address) =>
      connect(address, (broker) => readIndex(broker, TRACE_TOPIC, id)),
    ),
  );
  return tracesOf(
    batches.flatMap((batch) => (batch.ok ? batch.value : [])),
    id,
  );
}

/** Derives the delivery state of one copy of a message from the consumer group's committed offset and pull offset. */
async function progressOf(
  broker: AdminConnection,
  consumerGroup: string,
  { topic, queue, queueOffset }: StoredMessage,
): Promise<Result<DeliveryStatus['state']>> {
  const stats = await broker.read(consumeStatsSchema, {
    code: ADMIN_REQUEST.getConsumeStats,
    fields: { consumerGroup, topic },
  });
  if (!stats.ok) return stats;
  const { consumerOffset = 0, pullOffset } =
    stats.value.offsetTable.find(([{ queueId }]) => queueId === queue)?.[1] ?? {};
  if (consumerOffset > queueOffset) return accepted('acknowledged');
  const members = await readMembers(broker, consumerGroup);
  if (!members.ok) return members;
  if (members.value.connectionSet.length === 0) return accepted('waiting');
  if (members.value.messageModel === 'BROADCASTING' || pullOffset === undefined) return accepted('unknown');
  return accepted(pullOffset > queueOffset ? 'held' : 'waiting');
}

const NOTES: Partial<Record<DeliveryStatus['state'], string>> = {
  acknowledged: "The group's offset has passed it. A tag filter or a later start would look the same.",
  held: 'A member has fetched it, and may have handled it: the offset follows the oldest open message.',
  unknown: 'The broker does not say whether this group has fetched it.',
};

const FETCHED =
  'A member has fetched it by POP. The broker does not say whether it was acknowledged or is still held.';

/**
 * The notes for states that a POP consumer's offset cannot prove. POP advances the offset when a message is fetched.
 * Ordered POP advances it only when the message is acknowledged.
 */
const POP_NOTES: Partial<Record<ConsumeMode, typeof NOTES>> = {
  pop: { acknowledged: FETCHED },
  pushOrPop: { acknowledged: FETCHED },
  orderlyPop: { waiting: 'It is not acknowledged. The broker does not say whether a member holds it.' },
};

type Known = {
  readonly message: StoredMessage;
  readonly scheduled: readonly StoredMessage[];
  readonly calls: readonly TracedCall[];
};

async function deliveryOf(
  at: AtSet,
  consumerGroup: string,
  { message, scheduled, calls }: Known,
): Promise<Result<DeliveryStatus>> {
  const { broker, facts, place } = at;
  const reading = await readingOf(at, consumerGroup);
  if (!reading.ok) return reading;
  const popNotes = POP_NOTES[reading.value];
  const popTopics = popNotes === undefined ? [] : popRetryTopics(consumerGroup, place.topic);
  const retryTopic = RETRY_PREFIX + consumerGroup;
  const deadTopic = DEAD_LETTER_PREFIX + consumerGroup;
  const copies = await askForEach([retryTopic, deadTopic, ...popTopics], (topic) =>
    copiesOf(broker, topic, message),
  );
  if (!copies.ok) return copies;
  const waiting = scheduled.filter(({ properties }) => properties.get('REAL_TOPIC') === retryTopic);
  const all = [message, ...waiting, ...copies.value.flat()].sort(
    (one, other) => one.commitLogOffset - other.commitLogOffset,
  );
  const newest = all.at(-1) ?? message;
  const own = calls.filter((call) => call.consumerGroup === consumerGroup);
  const lastCall = own.at(-1);
  const failed = own.map(({ outcome }) => outcome).filter((one) => one !== null && one !== 'succeeded');
  const failures = Math.max(failed.length, ...all.map(({ reconsumeTimes }) => reconsumeTimes));
  const known = {
    member: lastCall?.host ?? null,
    failures,
    reason: failed.at(-1)?.reason ?? null,
    ...(lastCall && lastCall.wallMs > 0 && { consumedWallMs: lastCall.wallMs }),
  };
  if (newest.topic === SCHEDULE_TOPIC) return accepted(delivery(consumerGroup, 'retrying', known));
  if (newest.topic === deadTopic) {
    const settled =
      facts.settled.find(
        (one) => one.consumerGroup === consumerGroup && newest.storedWallMs <= one.lastStoredWallMs,
      ) ?? NO_OFFSETS;
    const note =
      nextOutside(settled, newest.queueOffset) === newest.queueOffset ? null : 'Its dead letter was dropped.';
    return accepted(delivery(consumerGroup, 'dead', { ...known, note }));
  }
  if (lastCall?.outcome === 'succeeded' && lastCall.wallMs >= newest.storedWallMs)
    return accepted(delivery(consumerGroup, 'acknowledged', known));
  const progress = await progressOf(broker, consumerGroup, newest);
  if (!progress.ok) return progress;
  if (
    progress.value === 'acknowledged' &&
    (facts.skippedWallMs.get(consumerGroup) ?? 0) > newest.storedWallMs
  )
    return accepted(
      delivery(consumerGroup, 'unknown', {
        ...known,
        note: 'It was acknowledged, or an operator has made the group skip it.',
      }),
    );
  const popNote = popNotes?.[progress.value];
  if (popNote !== undefined) return accepted(delivery(consumerGroup, 'unknown', { ...known, note: popNote }));
  const state = progress.value === 'waiting' && failures > 0 ? 'retrying' : progress.value;
  return accepted(delivery(consumerGroup, state, { ...known, note: NOTES[state] ?? null }));
}

async function deliveriesOf(
  at: AtSet,
  message: StoredMessage,
  { calls }: Traces,
): Promise<Result<DeliveryStatus[]>> {
  const { broker, facts, place } = at;
  const readers = await broker.read(groupListSchema, {
    code: ADMIN_REQUEST.getGroupsOfTopic,
    fields: { topic: place.topic },
  });
  if (!readers.ok) return readers;
  const scheduled = await copiesOf(broker, SCHEDULE_TOPIC, message);
  const names = [...new Set([...facts.declaredGroups, ...readers.value.groupList])]
    .filter((name) => !SYSTEM_GROUP.test(name))
    .sort();
  return askForEach(names.slice(0, SEARCH_LIMITS.consumerGroups), async (name) => {
    const told = scheduled.ok
      ? await deliveryOf(at, name, { message, scheduled: scheduled.value, calls })
      : scheduled;
    return told.ok ? told : accepted(delivery(name, 'unknown', { note: told.refusal.message }));
  });
}

/** The epoch in which a message was written, and the current one. Brokers without a controller have none. */
async function epochsOf(
  broker: AdminConnection,
  { commitLogOffset }: StoredMessage,
): Promise<[number | null, number | null]> {
  const body = await broker.ask({ code: ADMIN_REQUEST.getBrokerEpochCache });
  const cache = body.ok ? decodeBrokerEpochCache(body.value) : null;
  const epochs = cache === null || cache.kind === 'damaged' ? [] : cache.value.epochList;
  return [
    epochs.findLast(({ startOffset }) => startOffset <= commitLogOffset)?.epoch ?? null,
    epochs.at(-1)?.epoch ?? null,
  ];
}

const DELAYED: MessageFate = {
  fate: 'delayed',
  fateText: 'It is delayed, and has not joined its queue yet.',
};

/**
 * Describes a message and its deliveries. A message that is stored under another topic than the one searched is treated
 * as delayed.
 */
export async function lifeAtSet(at: AtSet, message: StoredMessage): Promise<Result<MessageLife>> {
  const { place, facts, broker } = at;
  const isDelayed = message.topic !== place.topic;
  const [traces, [epoch, current]] = await Promise.all([readTraces(at, message), epochsOf(broker, message)]);
  const deliveries = isDelayed ? accepted([]) : await deliveriesOf(at, message, traces);
  if (!deliveries.ok) return deliveries;
  return accepted({
    ...place,
    id: idOf(message),
    epoch,
    broker: message.storeAddress,
    deliveries: deliveries.value,
    queue: isDelayed ? Number(message.properties.get('REAL_QID')) || 0 : message.queue,
    position: isDelayed ? null : String(message.queueOffset),
    sentWallMs: Math.max(0, message.bornWallMs),
    storedWallMs: message.storedWallMs,
    application: traces.producerGroup,
    host: message.bornHost,
    ...(isDelayed ? DELAYED : fateAtMaster(epoch, current, facts.masterAddress)),
    content: contentOf(message),
  });
}
