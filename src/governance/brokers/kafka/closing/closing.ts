/** Closes a topic with an ACL where that is safe, and otherwise with a size limit. */
import { durationText } from '../../../../core/primitives/figure-text.ts';
import { firstNames } from '../../../../core/primitives/lists.ts';
import type { Closing, ClosingCheck, WritableOutcome } from '../../../topics/closings.ts';
import type { ClosingPlan, ClosingPurpose, Side } from '../../../topics/sides.ts';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import { isKafkaError, orThrow } from '../client/kafka-client.ts';
import type { Notes } from '../notes.ts';
import { denyWrites, removeDenial, whyNoAcl } from './deny-acl.ts';
import { proveLimit, readLimit, removeLimit, setLimit } from './size-limit.ts';
import { transactionalProducers } from './transactions.ts';

const HARM_OF_LIMIT =
  'Older Java producers then resend their batches until their delivery timeout, and Kafka Streams without exactly-once can lose its output.';

async function transactionObstacle(
  { client, place: { topic } }: AtPlace,
  why: string,
): Promise<string | null> {
  const ids = await transactionalProducers(client, topic);
  if (ids.length === 0) return null;
  return (
    `Topic ${topic} has transactional producers (producer id ${firstNames(ids, EXTERNAL_LIMITS.producersNamed)}). ` +
    `Only an ACL closes the topic without harm to these producers, but ${why}. ` +
    `Remove that obstacle, or stop these producers and wait ${durationText(EXTERNAL_LIMITS.kafkaTransactionalMs)}. \`kafka-transactions.sh list\` names them.`
  );
}

async function isAdopted({ client, place, facts }: AtPlace): Promise<boolean> {
  const [first] = await client.partitionsOf(place.topic);
  return first === undefined || first.topicId !== facts.kafkaNote?.createdId;
}

export async function planClosing(at: AtPlace, purpose: ClosingPurpose): Promise<ClosingPlan> {
  const { topic } = at.place;
  const why = await whyNoAcl(at.client, topic);
  if (why === null) {
    const ofSuperUsers =
      purpose === 'move'
        ? `An ACL does not bind Kafka's super users, so a size limit refuses their batches as too large. ${HARM_OF_LIMIT}`
        : "An ACL does not bind Kafka's super users, so they can go on writing.";
    return {
      obstacle: null,
      warnings: [`Topic ${topic} is closed with an ACL that denies Write. ${ofSuperUsers}`],
    };
  }
  const warnings = [
    `Topic ${topic} is closed with a size limit instead of an ACL, because ${why}. Kafka refuses every batch as too large. ${HARM_OF_LIMIT}`,
  ];
  if (purpose === 'automaticStop' && (await isAdopted(at)))
    return {
      obstacle: `pollux has no record of creating this topic, so the topic counts as adopted. An automatic stop closes an adopted topic only with an ACL, but ${why}.`,
      warnings,
    };
  const { isSet } = await readLimit(at);
  return { obstacle: isSet ? null : await transactionObstacle(at, why), warnings };
}

/** Stores Kafka's id of the topic that a move closes. */
async function noteClosedId({ client, place, facts }: AtPlace, notes: Notes): Promise<void> {
  const closedId = orThrow((await client.partitionsOf(place.topic))[0]).topicId;
  if (closedId !== facts.kafkaNote?.closedId) await notes.write({ closedId });
}

/**
 * Returns whether the topic was open. With `isRepeated`, a size limit that is set is not proved again, because each
 * probe would appear as a refused write in the brokers' metrics or in their authorizer's log.
 */
async function close(
  at: AtPlace,
  notes: Notes,
  { isForMove, isRepeated }: { readonly isForMove: boolean; readonly isRepeated: boolean },
): Promise<boolean> {
  const limit = await readLimit(at);
  if (limit.isSet && isRepeated) return false;
  if (isForMove) await noteClosedId(at, notes);
  const why = await whyNoAcl(at.client, at.place.topic);
  if (why === null) {
    const wasAllowed = await denyWrites(at, notes);
    // The ACL is enough for a write stop. A move also needs the size limit, which stops super users too, because nobody
    // would read what they write here after the move.
    if (!isForMove) return wasAllowed && !limit.isSet;
  }
  if (!limit.isSet) {
    // Check for transactional producers again: the closing plan may be old, or may have been made while the brokers did
    // not answer.
    const obstacle = why === null ? null : await transactionObstacle(at, why);
    if (obstacle !== null) throw new Error(obstacle);
    await setLimit(at, limit, notes);
  }
  await proveLimit(
    at,
    why === null ? ['MESSAGE_TOO_LARGE', 'TOPIC_AUTHORIZATION_FAILED'] : ['MESSAGE_TOO_LARGE'],
  );
  return !limit.isSet;
}

export async function closeTopic(at: AtPlace, { change }: Side, notes: Notes): Promise<WritableOutcome> {
  // A draining move calls this function every second.
  const isRepeated = change?.phase === 'draining';
  return { wasOpen: await close(at, notes, { isForMove: change !== undefined, isRepeated }) };
}

/** Whether the topic that a move has closed is gone, or has been replaced by another of its name. */
async function isDeleted(at: AtPlace, notes: Notes): Promise<boolean> {
  const { client, place, facts } = at;
  const partitions = (await client.metadata([place.topic])).topics.get(place.topic);
  if (isKafkaError(partitions, 'UNKNOWN_TOPIC_OR_PARTITION')) return true;
  const closedId = facts.kafkaNote?.closedId;
  // The id is missing if the move closed the topic below feature level 10.
  if (closedId === undefined) await noteClosedId(at, notes);
  return closedId !== undefined && closedId !== orThrow(partitions)[0]?.topicId;
}

export async function keepClosed(
  at: AtPlace,
  { reason, side }: Closing,
  notes: Notes,
): Promise<ClosingCheck> {
  if (reason === 'left' && (await isDeleted(at, notes))) return { found: 'deleted' };
  const isForMove = reason === 'left' || side.change !== undefined;
  return { found: (await close(at, notes, { isForMove, isRepeated: true })) ? 'open' : 'closed' };
}

/**
 * Removes the size limit first and the ACL last, so that the producers which the ACL denies never run into the size
 * limit.
 */
export async function reopenTopic(at: AtPlace, notes: Notes): Promise<WritableOutcome> {
  const hasRoom = await removeLimit(at, notes);
  const deniedOn = await removeDenial(at, notes);
  const refuses = `Kafka cluster ${at.place.group} refuses writes to topic ${at.place.topic}`;
  if (deniedOn.length > 0)
    return {
      stillClosed: `${refuses}, because an ACL on ${deniedOn.join(' and ')} denies them to User:*. pollux has no record of creating that ACL, and leaves it. Ask the cluster's administrator to remove it with kafka-acls.sh.`,
    };
  if (hasRoom) return {};
  return {
    stillClosed: `${refuses}, because no message fits its max.message.bytes. pollux has no record of setting that limit, and leaves it. Ask the cluster's administrator to raise it with kafka-configs.sh.`,
  };
}
