/**
 * Delivers a message again to one consumer group. The copy is written to a separate topic of that group, which only the
 * members that use the SDK read.
 */

import { DECOMPRESSION_LIMITS } from '../../../../core/primitives/decompression-limits.ts';
import { counted } from '../../../../core/primitives/figure-text.ts';
import { sum } from '../../../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { Counted, ResendOrder } from '../../../topics/messages/views.ts';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { ReplayedMessage } from '../../send-and-tail.ts';
import type { AtPlace } from '../access.ts';
import { changeSettings } from '../admin.ts';
import { isKafkaError, orThrow } from '../client/kafka-client.ts';
import { encodeLetter, type Original, originalOf } from '../client/letters.ts';
import { causeOf } from '../client/library.ts';
import { produce } from '../client/partitions.ts';
import { bytesOf, recordOf, resentGroup, resentTopic, SDK_CLIENT_ID } from '../client/records.ts';
import { untilApplied } from '../closing/applied.ts';
import { readGroups } from '../groups.ts';
import { openLog } from '../topic-log.ts';
import { createResentTopic } from '../topics.ts';
import { refuseUndeclared } from './letter-log.ts';

/**
 * Refuses unless a member of the group would receive a resent message. An SDK consumer is a member of `resentGroup`
 * only while it can read resent messages, so any member there is proof enough.
 */
export async function checkResendable(at: AtPlace, consumerGroup: string): Promise<Result<null>> {
  const { client, place, facts } = at;
  if (facts.isLeaving)
    return refused(
      'invalidRequest',
      `Topic ${place.topic} is moving away from ${place.group}, and the move could end before a member reads the copy. Nothing was sent. Abort the move first, or send the message to the topic again.`,
    );
  // Provisioning ignores a failure to create the topic for resent messages. Trying again here shows the operator the
  // cause.
  await createResentTopic(at, consumerGroup);
  const readers = resentGroup(consumerGroup, place.topic);
  const groups = await readGroups(client, [consumerGroup, readers]);
  if (orThrow(groups.get(readers)).members.length > 0) return accepted(null);
  const { members } = orThrow(groups.get(consumerGroup));
  const remedy = members.some(({ clientId }) => clientId === SDK_CLIENT_ID)
    ? `Its members need a current SDK or gateway, and the ACL Read on topic ${resentTopic(consumerGroup)} and on group ${readers}. They notice a new topic or ACL within 30 s.`
    : 'Only the SDK and the gateway read them. Start such a member, or resume the group if it is paused.';
  return refused(
    'invalidRequest',
    `No member of ${consumerGroup} reads resent messages of topic ${place.topic} now, so nothing was sent. ${remedy}`,
  );
}

/** Writes the copies as one batch, and throws unless Kafka has acknowledged it. */
export async function writeCopies(
  { client }: AtPlace,
  consumerGroup: string,
  originals: readonly Original[],
): Promise<void> {
  const topic = resentTopic(consumerGroup);
  const records = originals.map((original) => encodeLetter(original));
  const neededBytes = sum(records.map(bytesOf)) + EXTERNAL_LIMITS.kafkaLetterOverheadBytes;
  if (neededBytes > DECOMPRESSION_LIMITS.kafkaBatchBytes)
    throw new Error('A copy of the message would be too large for the SDK to decompress.');
  const batch = { ...orThrow((await client.partitionsOf(topic))[0]), records };
  const isWritten = async (): Promise<boolean> => {
    const [outcome] = await produce(client, [batch], {
      timeout: EXTERNAL_LIMITS.requestTimeoutMs,
      compression: 'gzip',
    });
    if (isKafkaError(outcome, 'MESSAGE_TOO_LARGE')) return false;
    orThrow(outcome);
    return true;
  };
  if (await isWritten()) return;
  await changeSettings(client, topic, { 'max.message.bytes': neededBytes });
  await untilApplied(`the higher max.message.bytes of ${topic}`, isWritten);
}

/** Reads the message at this offset, or returns null if the partition has none there. */
export async function readOriginal(
  { client, place }: AtPlace,
  queue: number,
  offset: number,
): Promise<Original | null> {
  const log = await openLog(client, place.topic);
  const oldest = (await log.offsetsAt('earliest'))[queue] ?? 0;
  const end = (await log.offsetsAt('now'))[queue] ?? 0;
  if (!Number.isInteger(offset) || offset < oldest || offset >= end) return null;
  const [record] = (await log.read(queue, offset, 1)).records;
  return record?.offset === offset ? originalOf(place.topic, queue, record) : null;
}

export async function resendMessage(
  at: AtPlace,
  { id, queue, position, consumerGroup }: ResendOrder,
): Promise<Result<Counted>> {
  const { topic, group } = at.place;
  if (!at.facts.declaredGroups.includes(consumerGroup)) return refuseUndeclared(consumerGroup, topic);
  const original = await readOriginal(at, queue, Number(position));
  if (original?.id !== id)
    return refused(
      'unknownRecord',
      `Queue ${queue} of ${topic} on ${group} no longer has message ${id} at ${position}. Nothing was sent.`,
    );
  const resendable = await checkResendable(at, consumerGroup);
  if (!resendable.ok) return resendable;
  return writeCopies(at, consumerGroup, [original]).then(
    () => accepted({ count: 1 }),
    (error: unknown) => refuseFailedWrite(error, 0),
  );
}

export async function replayMessages(
  at: AtPlace,
  consumerGroup: string,
  messages: readonly ReplayedMessage[],
): Promise<Result<number[]>> {
  const { topic } = at.place;
  if (!at.facts.declaredGroups.includes(consumerGroup)) return refuseUndeclared(consumerGroup, topic);
  const resendable = await checkResendable(at, consumerGroup);
  if (!resendable.ok) return resendable;
  // On an ordered topic, a member handles the messages of one queue in order. So all copies name the same queue.
  const originals = messages.map(({ bornWallMs, key = null, ...message }) => ({
    id: message.id,
    topic,
    queue: 0,
    offset: null,
    bornWallMs,
    record: recordOf({ ...message, key }),
  }));
  return writeCopies(at, consumerGroup, originals).then(
    () => accepted([...messages.keys()]),
    (error: unknown) => refuseFailedWrite(error, 0),
  );
}

/**
 * Builds the refusal for a failed resend. A write that an ACL denied has stored nothing, but after any other failure
 * Kafka may have stored the batch.
 */
export function refuseFailedWrite(error: unknown, resentBefore: number): Result<never> {
  if (resentBefore === 0 && isKafkaError(error, 'TOPIC_AUTHORIZATION_FAILED'))
    return refused('brokerRefused', `${causeOf(error)} Nothing was sent.`);
  const done =
    resentBefore === 0 ? '' : ` Before that, pollux resent ${counted(resentBefore, 'dead letter')}.`;
  return refused(
    'timedOut',
    `Kafka has not confirmed a write: ${causeOf(error)}${done} If you repeat the command, a message may arrive twice.`,
  );
}
