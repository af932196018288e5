/** Closes a topic with an ACL where that is safe, and otherwise with a size limit. */
import { durationText } from '../../../core/primitives/figure-text.ts';
import { firstNames } from '../../../core/primitives/lists.ts';
import { KAFKA_CLOSING_LEVEL } from '../../../core/state/tier/kafka-notes.ts';
import type { ClosingPlan, ClosingPurpose, Side } from '../../../core/topics/sides.ts';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import type { Notes } from '../notes.ts';
import { denyWrites, removeDenial, whyNoAcl } from './deny-acl.ts';
import { proveLimit, readLimit, removeLimit, setLimit } from './size-limit.ts';
import { transactionalProducers } from './transactions.ts';

const HARM_OF_LIMIT =
  'Older Java producers then resend their batches until their delivery timeout, and Kafka Streams without exactly-once can lose its output.';

/** Why the topic can only be closed with the size limit, or null if an ACL can close it. */
const whyOnlyLimit = async ({ client, place, facts }: AtPlace): Promise<string | null> =>
  facts.featureLevel < KAFKA_CLOSING_LEVEL
    ? '`pollux tier upgrade finish` has not been run'
    : whyNoAcl(client, place.topic);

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
  const why = await whyOnlyLimit(at);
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

export async function closeTopic(at: AtPlace, { topic, change }: Side, notes: Notes): Promise<void> {
  const limit = await readLimit(at);
  // A draining move calls this function every second. Skip the proof then, because each probe would appear as a refused
  // write in the brokers' metrics or in their authorizer's log.
  if (limit.isSet && change?.phase === 'draining') return;
  const why = await whyOnlyLimit(at);
  if (why === null) {
    await denyWrites(at.client, topic);
    // The ACL is enough for a write stop. A move also needs the size limit, which stops super users too, because nobody
    // would read what they write here after the move.
    if (change === undefined) return;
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
}

/**
 * Removes the size limit first and the ACL last, so that the producers which the ACL denies never run into the size
 * limit.
 */
export async function reopenTopic(at: AtPlace, notes: Notes): Promise<void> {
  await removeLimit(at, notes);
  if (at.facts.featureLevel >= KAFKA_CLOSING_LEVEL) await removeDenial(at.client, at.place.topic);
}
