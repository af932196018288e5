/**
 * Closes a topic with settings under which every producer's batch is too large.
 *
 * A leader applies `max.message.bytes` to the markers that end transactions too, and the coordinator never repeats a marker
 * that was too large. So the limit is exactly a marker's size. A batch with one tiny record would fit as well, which is why
 * the topic is also set to gzip: the broker compresses every batch except a marker, and checks its size again. The 61 bytes
 * of a batch's header and the 18 of gzip's own already exceed the limit.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { KafkaNote } from '../../../../core/state/tier/kafka-notes.ts';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import { changeSettings, readSettings } from '../admin.ts';
import { isKafkaError, orThrow, type RequestTarget } from '../client/kafka-client.ts';
import { produce } from '../client/partitions.ts';
import { PROBE_HEADER, textHeaders } from '../client/records.ts';
import type { Notes } from '../notes.ts';
import { leadersOf, untilApplied } from './applied.ts';

/** The topic's own settings. Null stands for a setting that the topic inherits from the brokers. */
type OwnSettings = NonNullable<KafkaNote['formerSettings']>;

const NAMES = { batchBytes: 'max.message.bytes', compression: 'compression.type' } as const;
const CLOSED = { batchBytes: '78', compression: 'gzip' } as const;
/**
 * The `max.message.bytes` of a topic that was closed below feature level 9. Such a topic may still be closed. Its former
 * value is in the topic's `batchBytes`.
 */
const OLD_LIMIT = '0';

type SizeLimit = { readonly isSet: boolean; readonly own: OwnSettings };

export async function readLimit(
  { client, place: { topic } }: AtPlace,
  broker?: RequestTarget,
): Promise<SizeLimit> {
  const settings = orThrow((await readSettings(client, [topic], Object.values(NAMES), broker)).get(topic));
  const ownValue = (name: string): string | null => {
    const { value, isInherited } = orThrow(settings.get(name));
    return isInherited ? null : value;
  };
  const batchBytes = ownValue(NAMES.batchBytes);
  const compression = ownValue(NAMES.compression);
  return {
    isSet:
      batchBytes === OLD_LIMIT || (batchBytes === CLOSED.batchBytes && compression === CLOSED.compression),
    own: { batchBytes, compression },
  };
}

/**
 * Returns the settings that the topic should have when it is open. A value that an administrator has set while the
 * topic was closed is kept.
 */
function openSettings({ facts }: AtPlace, { isSet, own }: SizeLimit): OwnSettings {
  // The tier does not know the former settings if the topic was declared anew, or if the tier was restored from a
  // backup that predates the closing.
  const fallbackBytes = String(facts.batchBytes ?? EXTERNAL_LIMITS.kafkaBatchBytes);
  if (own.batchBytes === OLD_LIMIT) return { ...own, batchBytes: fallbackBytes };
  if (!isSet && facts.kafkaNote?.isLimited !== true) return own;
  const former = facts.kafkaNote?.formerSettings ?? { batchBytes: fallbackBytes, compression: null };
  return {
    batchBytes: own.batchBytes === CLOSED.batchBytes ? former.batchBytes : own.batchBytes,
    compression: own.compression === CLOSED.compression ? former.compression : own.compression,
  };
}

async function change({ client, place }: AtPlace, from: OwnSettings, to: OwnSettings): Promise<void> {
  const differing = (['batchBytes', 'compression'] as const).filter((key) => from[key] !== to[key]);
  if (differing.length === 0) return;
  await changeSettings(
    client,
    place.topic,
    Object.fromEntries(differing.map((key) => [NAMES[key], to[key]])),
  );
  await sleep(EXTERNAL_LIMITS.kafkaSettingMs);
}

/**
 * Sets the size limit. The topic's former settings are first committed to the tier's state, so that any later leader
 * can restore them.
 */
export async function setLimit(at: AtPlace, limit: SizeLimit, notes: Notes): Promise<void> {
  const { facts } = at;
  const formerSettings = openSettings(at, limit);
  // Write the note only if it differs. A change of settings that Kafka refuses is retried every few seconds, and the
  // retries must not fill the Raft log.
  if (!facts.kafkaNote?.isLimited || !isDeepStrictEqual(formerSettings, facts.kafkaNote.formerSettings))
    await notes.write({ formerSettings, isLimited: true });
  await change(at, limit.own, CLOSED);
}

/**
 * Restores the topic's former settings. They stay in the tier's note, because a lagging broker may still report the
 * size limit to another node, which then restores them again. Returns whether a message fits afterwards.
 */
export async function removeLimit(at: AtPlace, notes: Notes): Promise<boolean> {
  const { client, place, facts } = at;
  const limit = await readLimit(at);
  const open = openSettings(at, limit);
  if (!isDeepStrictEqual(open, limit.own)) {
    await change(at, limit.own, open);
    await untilApplied(`the removal of the size limit that closed ${place.topic}`, async () => {
      const leaders = leadersOf(await client.partitionsOf(place.topic));
      const limits = await Promise.all(leaders.map((leader) => readLimit(at, leader)));
      return limits.every(({ own }) => own.batchBytes === open.batchBytes);
    });
  }
  if (facts.kafkaNote?.isLimited) await notes.write({ isLimited: false });
  return open.batchBytes === null || Number(open.batchBytes) > Number(CLOSED.batchBytes);
}

/**
 * Waits until every partition refuses a probe record. A broker reports a setting before its logs apply it, so only a
 * refused write proves that a partition is closed. The probe must not reach the topic's readers. So it has a producer's
 * id without a sequence number, which a broker refuses right after it has checked the size. `refusals` are the errors
 * that count as closed.
 */
export function proveLimit(at: AtPlace, refusals: readonly string[]): Promise<void> {
  const { client } = at;
  const { topic } = at.place;
  const records = [
    { key: Buffer.from(PROBE_HEADER), value: null, headers: textHeaders({ [PROBE_HEADER]: 'true' }) },
  ];
  return untilApplied(`the size limit that closes ${topic}`, async () => {
    const partitions = await client.partitionsOf(topic);
    // If an ACL denies the probe, the broker never checks the probe's size. So also verify that each leader reports the
    // size limit.
    const limits = await Promise.all(leadersOf(partitions).map((leader) => readLimit(at, leader)));
    if (!limits.every(({ isSet }) => isSet)) return false;
    const batches = partitions.map((partition) => ({ ...partition, records }));
    const outcomes = await produce(client, batches, {
      timeout: EXTERNAL_LIMITS.requestTimeoutMs,
      isUnstorable: true,
    });
    const open = outcomes.filter((outcome) => !isKafkaError(outcome, ...refusals));
    for (const outcome of open) if (!isKafkaError(outcome, 'INVALID_RECORD')) orThrow(outcome);
    return open.length === 0;
  });
}
