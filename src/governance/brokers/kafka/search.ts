/** Searches a topic on Kafka. Kafka indexes only the time, so each step reads the partitions between two offsets. */
import {
  type DeliveryStatus,
  type MessageLife,
  SEARCH_LIMITS,
} from '../../../core/primitives/message-life.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { delivery } from '../../topics/messages/fates.ts';
import { isWanted } from '../../topics/messages/steps.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { SearchPace } from '../search-pace.ts';
import type { Looked, SearchLookup } from '../search-step.ts';
import { NOTHING } from '../search-step.ts';
import type { AtPlace } from './access.ts';
import { committedOf } from './client/coordinators.ts';
import { causeOf } from './client/library.ts';
import { partsOf, positionalId, type StoredRecord } from './client/records.ts';
import { openLetterLog } from './dead-letters/letter-log.ts';
import { openLog, readOrSkip } from './topic-log.ts';

const { kafkaFetchBytes, kafkaDisorderMs } = EXTERNAL_LIMITS;

export function lifeOf(
  { place }: AtPlace,
  queue: number,
  record: StoredRecord,
): MessageLife & { readonly content: object } {
  const { id, key, properties, body } = partsOf(record);
  const { shownBytes } = SEARCH_LIMITS;
  return {
    ...place,
    id: id ?? positionalId(place.topic, queue, record.offset),
    queue,
    position: String(record.offset),
    sentWallMs: record.wallMs,
    storedWallMs: null,
    application: null,
    host: null,
    broker: null,
    epoch: null,
    fate: 'stored',
    fateText: `Kafka cluster ${place.group} has it.`,
    deliveries: [],
    content: {
      key: key?.slice(0, shownBytes) ?? null,
      properties: JSON.stringify(properties).slice(0, shownBytes),
      bodyBytes: body.length,
      bodyBase64: body.subarray(0, shownBytes).toString('base64'),
    },
  };
}

/** Reads what one consumer group has done with the messages that were sent since this time. */
async function deliveriesTo(
  at: AtPlace,
  group: string,
  sinceWallMs: number,
): Promise<(life: MessageLife) => DeliveryStatus> {
  const { client, place, facts } = at;
  const committed = await committedOf(client, group, place.topic);
  const ends = await (await openLog(client, place.topic)).offsetsAt('now');
  const letterLog = await openLetterLog(at, group);
  const [from = 0] = await letterLog.offsetsAt(Math.max(0, sinceWallMs - kafkaDisorderMs));
  const { letters, next } = await letterLog.read(from);
  return ({ id, queue, position, sentWallMs }) => {
    const letter = letters.findLast(({ original }) => original.id === id);
    const offset = committed.get(queue) ?? 0;
    const unknown = (note: string): DeliveryStatus => delivery(group, 'unknown', { note });
    if (offset > (ends[queue] ?? 0)) return unknown("The group's offset is beyond the end of the queue.");
    if (letter !== undefined)
      return delivery(group, 'dead', {
        failures: letter.attempts,
        reason: letter.reason,
        note: letter.isSettled ? 'Its dead letter was resent or dropped.' : null,
      });
    if (offset <= Number(position))
      return delivery(group, 'waiting', { note: 'Kafka does not say whether a member has fetched it.' });
    if (next < letterLog.end)
      return unknown("It was acknowledged, or it is among the group's many dead letters.");
    if ((facts.skippedWallMs.get(group) ?? 0) > (sentWallMs ?? 0))
      return unknown('It was acknowledged, or an operator has made the group skip it.');
    return delivery(group, 'acknowledged', {
      note: "The group's offset has passed it. A later start would look the same.",
    });
  };
}

async function withDeliveries(at: AtPlace, lives: readonly MessageLife[]): Promise<readonly MessageLife[]> {
  const sinceWallMs = Math.min(...lives.map(({ sentWallMs }) => sentWallMs ?? 0));
  for (const group of at.facts.declaredGroups.slice(
    0,
    lives.length === 0 ? 0 : SEARCH_LIMITS.consumerGroups,
  )) {
    const deliveryOf = await deliveriesTo(at, group, sinceWallMs).catch(
      (error: unknown) => () => delivery(group, 'unknown', { note: causeOf(error) }),
    );
    for (const life of lives) life.deliveries.push(deliveryOf(life));
  }
  return lives;
}

/**
 * Reads the start and end offsets of each partition. The returned `batchAt` fetches the batch at an offset, or gives
 * null if the offset is out of range.
 */
async function openExtents({ client, place }: AtPlace) {
  const log = await openLog(client, place.topic);
  const oldests = await log.offsetsAt('earliest');
  const ends = await log.offsetsAt('now');
  const batchAt = async (queue: number, offset: number) =>
    offset >= (oldests[queue] ?? 0) && offset < (ends[queue] ?? 0) ? readOrSkip(log, queue, offset, 1) : null;
  return { oldests, batchAt };
}

export async function oldestLeft(at: AtPlace): Promise<Result<(number | null)[]>> {
  const { oldests, batchAt } = await openExtents(at);
  const times: (number | null)[] = [];
  for (const [queue, oldest] of oldests.entries())
    if (oldest > 0) times.push((await batchAt(queue, oldest))?.wallMs ?? null);
  return accepted(times);
}

/** Looks up an id of the form `TOPIC-PARTITION-OFFSET`. */
async function lookAside(at: AtPlace, { wanted, step }: SearchLookup): Promise<Looked> {
  const [, named, queue, offset] = /^(.+)-(\d{1,9})-(\d{1,15})$/.exec(wanted?.text ?? '') ?? [];
  if (named !== at.place.topic) return NOTHING;
  const { batchAt } = await openExtents(at);
  const batch = await batchAt(Number(queue), Number(offset));
  if (batch?.skipped !== undefined) return { ...NOTHING, notes: [batch.skipped] };
  const [record] = batch?.records ?? [];
  const lives =
    record !== undefined && isWithin(step, record) && partsOf(record).id === null
      ? [lifeOf(at, Number(queue), record)]
      : [];
  return { lives: lives.filter(({ id }) => id === wanted?.text), at: null };
}

const isWithin = ({ fromWallMs, untilWallMs }: SearchLookup['step'], { wallMs }: StoredRecord): boolean =>
  wallMs >= fromWallMs && wallMs <= untilWallMs;

/**
 * Whether the search wants this record. Kafka's timestamps need not rise with the offsets. So the steps that search
 * around the time in a message id compare every record between their offsets, whatever its timestamp, and together
 * leave no gap. Only a search in a time range filters by timestamp, and it reads somewhat past the range's end.
 */
function matches({ step, wanted }: SearchLookup, record: StoredRecord): boolean {
  if (step.kind === 'range' && !isWithin(step, record)) return false;
  const { id, key, properties, body } = partsOf(record);
  return isWanted(wanted, {
    id: id ?? '',
    keys: key === null ? [] : [key],
    properties: JSON.stringify(properties),
    bodyIncludes: (text) => body.includes(text),
  });
}

/** Scans the partitions until `limit` messages are found, or half of the request's time is used. */
async function lookInQueues(at: AtPlace, pace: SearchPace, asked: SearchLookup): Promise<Looked> {
  const { topic, group } = at.place;
  const log = await openLog(at.client, topic);
  const { step, limit } = asked;
  const starts = await log.offsetsAt(step.fromWallMs);
  const untilWallMs = step.untilWallMs + 1 + (step.kind === 'range' ? kafkaDisorderMs : 0);
  const stops = await log.offsetsAt(untilWallMs > Date.now() ? 'now' : untilWallMs);
  // Time one cheap request to measure the network's round trip. The earlier requests also included the time for
  // connecting.
  const askedMs = pace.nowMs();
  await log.offsetsAt('now');
  const networkMs = pace.nowMs() - askedMs;
  const endMs = pace.nowMs() + SEARCH_LIMITS.requestMs / 2;
  let [queue = 0, offset = 0] = asked.at?.split(' ').map((text) => Number.parseInt(text, 10) || 0) ?? [];
  const lives: MessageLife[] = [];
  const notes: string[] = [];
  for (; queue < starts.length; queue += 1, offset = 0) {
    const start = starts[queue] ?? 0;
    const stop = stops[queue] ?? 0;
    for (offset = Math.max(offset, start); offset < stop; ) {
      if (lives.length >= limit || pace.nowMs() > endMs)
        return {
          lives,
          notes,
          at: `${queue} ${offset}`,
          share: (queue + (offset - start) / (stop - start)) / starts.length,
        };
      const { records, next, skipped } = await pace.run(group, networkMs, () =>
        readOrSkip(log, queue, offset, kafkaFetchBytes),
      );
      if (skipped !== undefined) notes.push(skipped);
      if (next === offset) {
        notes.push(
          `Queue ${queue} of ${topic} was not searched from offset ${offset} on, because a transaction is open.`,
        );
        break;
      }
      const found = records.filter((record) => record.offset < stop && matches(asked, record));
      offset = found[limit - lives.length]?.offset ?? next;
      lives.push(...found.slice(0, limit - lives.length).map((record) => lifeOf(at, queue, record)));
    }
  }
  return { lives, notes, at: null };
}

export async function look(at: AtPlace, pace: SearchPace, asked: SearchLookup): Promise<Result<Looked>> {
  const looked = await (asked.step.kind === 'aside' ? lookAside(at, asked) : lookInQueues(at, pace, asked));
  return accepted({ ...looked, lives: await withDeliveries(at, looked.lives) });
}
