/**
 * Searches topics on RocketMQ: by id and key in the broker's index, and by time, trace id and body in its queues. The
 * queues are also read for ids and keys if the index has a gap.
 */

import { type MessageLife, SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import { isWanted, type Wanted } from '../../../topics/messages/steps.ts';
import type { BrokerHost } from '../../host.ts';
import type { SearchPace } from '../../search-pace.ts';
import { type Looked, NOTHING, type Searcher, type SearchLookup, shareOf } from '../../search-step.ts';
import { SCHEDULE_TOPIC } from '../old-queues.ts';
import { TIMER_TOPIC } from '../pending/timer-wheel.ts';
import { askForEach, readExtents } from '../requests.ts';
import {
  idOf,
  keysOf,
  plainBodyOf,
  propertiesText,
  readIndex,
  readQueue,
  uniqueKeyOf,
} from '../stored-messages.ts';
import { type AtSet, atSet } from './at-set.ts';
import { hasIndexGap } from './index-gaps.ts';
import { lifeAtSet } from './life.ts';
import { locateOffsetId } from './offset-ids.ts';
import { HALF_TOPIC, transactionFate } from './transactions.ts';

async function livesOf(at: AtSet, messages: readonly StoredMessage[]): Promise<Result<MessageLife[]>> {
  const lives: MessageLife[] = [];
  for (const message of messages) {
    const fate = message.topic === HALF_TOPIC ? await transactionFate(at, message) : accepted({});
    if (!fate.ok) return fate;
    if (fate.value === null) continue;
    const life = await lifeAtSet(at, message);
    if (!life.ok) return life;
    lives.push({ ...life.value, ...fate.value });
  }
  return accepted(lives);
}

const hasIdOrKey = (wanted: Wanted, message: StoredMessage): boolean =>
  [idOf(message), uniqueKeyOf(message)].some((id) =>
    isWanted(wanted, { id, keys: keysOf(message), properties: '' }),
  );

async function lookInIndex(at: AtSet, { step, wanted }: SearchLookup, text: string): Promise<Result<Looked>> {
  const { broker, place } = at;
  const read = (topic: string) => readIndex(broker, topic, text, step.fromWallMs, step.untilWallMs);
  const [queued, ...aside] = await Promise.all([
    read(place.topic),
    read(SCHEDULE_TOPIC),
    read(TIMER_TOPIC),
    read(HALF_TOPIC),
  ]);
  if (!queued.ok) return queued;
  const delivered = new Set(queued.value.map(uniqueKeyOf));
  const copies = aside
    .flatMap((found) => (found.ok ? found.value : []))
    .filter((one) => one.properties.get('REAL_TOPIC') === place.topic && !delivered.has(uniqueKeyOf(one)));
  // Keep one copy of each message. The broker stores an open transaction again at each check, and a message with a long
  // delay at each turn of its timer wheel.
  const waiting = copies.filter(
    (one) => one === copies.find((first) => uniqueKeyOf(first) === uniqueKeyOf(one)),
  );
  const isInRange = ({ storedWallMs }: StoredMessage): boolean =>
    storedWallMs >= step.fromWallMs && storedWallMs <= step.untilWallMs;
  const lives = await livesOf(
    at,
    [...queued.value, ...waiting].filter((one) => hasIdOrKey(wanted, one) && isInRange(one)),
  );
  const isCut = queued.value.length >= SEARCH_LIMITS.indexResults && wanted?.byContent;
  const notes = aside.flatMap((found) =>
    found.ok
      ? []
      : `Delayed messages or open transactions of ${place.group} may be missing. ${found.refusal.message}`,
  );
  if (wanted?.inBodies)
    notes.push('On RocketMQ, the bodies of delayed messages and open transactions were not searched.');
  if (isCut)
    notes.push(
      `${place.group} gives only the newest ${SEARCH_LIMITS.indexResults} messages of a key. Name an earlier range for more.`,
    );
  if (!lives.ok) return lives;
  // Without a range, the index is searched for all times, but the queues for the last hour at most.
  const gap = step.fromWallMs === 0 && lives.value.length === 0 ? await hasIndexGap(at, step) : null;
  if (gap?.ok && gap.value)
    notes.push(
      `The index of ${place.group} lacks messages, as it does after a broker's crash. Only a search that names a range of time finds all of them.`,
    );
  return accepted({ lives: lives.value, notes, at: null });
}

/** Leaves out the scanned messages that the lookup in the index lists, so that none is listed twice. */
async function withoutIndexed(
  { broker, place }: AtSet,
  { step, wanted }: SearchLookup,
  found: readonly StoredMessage[],
  notes: Set<string>,
): Promise<Result<readonly StoredMessage[]>> {
  if (wanted === null || !found.some((one) => hasIdOrKey(wanted, one))) return accepted(found);
  const indexed = await readIndex(broker, place.topic, wanted.text, step.fromWallMs, step.untilWallMs);
  if (!indexed.ok) return indexed;
  // A full answer is cut, so it does not show that the index lacks a message.
  const isCut = indexed.value.length >= SEARCH_LIMITS.indexResults;
  const listed = new Set(indexed.value.map(({ commitLogOffset }) => commitLogOffset));
  const left = found.filter((one) => !hasIdOrKey(wanted, one) || !(isCut || listed.has(one.commitLogOffset)));
  if (left.some((one) => hasIdOrKey(wanted, one)))
    notes.add(
      `The index of ${place.group} lacks messages that its queues have, so their retries and dead letters may not be shown.`,
    );
  return accepted(left);
}

/** Whether a scanned message matches. If a body cannot be searched, a note is added to `notes`. */
function isWantedInQueue(wanted: Wanted, message: StoredMessage, notes: Set<string>): boolean {
  if (wanted === null) return true;
  const bodyIncludes = (text: string): boolean => {
    const body = plainBodyOf(message);
    if (body === null)
      notes.add(
        `Some bodies of ${message.topic} were not searched: they are compressed with LZ4 or zstd, or cannot be inflated.`,
      );
    return body?.includes(text) === true;
  };
  return (
    hasIdOrKey(wanted, message) ||
    isWanted(wanted, { id: '', keys: [], properties: propertiesText(message), bodyIncludes })
  );
}

/** Scans one queue from the cursor on, until `limit` messages are found or half of the request's time is used. */
async function lookInQueues(at: AtSet, pace: SearchPace, look: SearchLookup): Promise<Result<Looked>> {
  const { step, wanted, at: cursor, limit } = look;
  const {
    broker,
    place: { topic, group },
  } = at;
  const extents = await readExtents(broker, topic);
  if (!extents.ok) return extents;
  const [first = '0', next = ''] = cursor?.split(' ') ?? [];
  const queueId = Number(first);
  const queues = extents.value.size;
  const { minOffset = 0, maxOffset = 0 } = extents.value.get(queueId) ?? {};
  const askedMs = pace.nowMs();
  const start = await broker.readNumber('offset', {
    code: ADMIN_REQUEST.searchOffset,
    fields: { topic, queueId, timestamp: step.fromWallMs },
  });
  if (!start.ok) return start;
  const networkMs = 2 * (pace.nowMs() - askedMs);
  // Begin one message earlier, because RocketMQ 4 returns the offset that is nearest in time, which may be the one
  // after the wanted message.
  let offset = Math.max(minOffset, next === '' ? start.value - 1 : Number.parseInt(next, 10));
  const found: StoredMessage[] = [];
  const notes = new Set<string>();
  let wallMs = step.fromWallMs;
  while (
    offset < maxOffset &&
    wallMs <= step.untilWallMs &&
    found.length < limit &&
    pace.nowMs() - askedMs < SEARCH_LIMITS.requestMs / 2
  ) {
    const count = Math.min(
      SEARCH_LIMITS.rocketmqBatch,
      maxOffset - offset,
      wanted === null ? limit - found.length : Number.POSITIVE_INFINITY,
    );
    const batch = await pace.run(group, networkMs, () => readQueue(broker, topic, queueId, offset, count));
    if (!batch.ok) return batch;
    offset += count;
    for (const message of batch.value) {
      wallMs = message.storedWallMs;
      const isInRange = wallMs >= step.fromWallMs && wallMs <= step.untilWallMs;
      if (isInRange && isWantedInQueue(wanted, message, notes)) found.push(message);
    }
  }
  const unlisted = await withoutIndexed(at, look, found, notes);
  const lives = unlisted.ok ? await livesOf(at, unlisted.value) : unlisted;
  if (!lives.ok) return lives;
  const isDone = offset >= maxOffset || wallMs > step.untilWallMs;
  const position = isDone ? (queueId + 1 < queues ? `${queueId + 1} ` : null) : `${queueId} ${offset}`;
  return accepted({
    lives: lives.value,
    notes: [...notes],
    at: position,
    share: shareOf(step, queueId, Math.max(1, queues), wallMs),
  });
}

/** Scans the queues, unless the index has already answered the search. */
async function lookInRange(at: AtSet, pace: SearchPace, look: SearchLookup): Promise<Result<Looked>> {
  const { step, wanted, at: cursor } = look;
  const isScan = cursor !== null || wanted === null || wanted.traceId !== null || wanted.inBodies;
  const needsScan = isScan ? accepted(true) : await hasIndexGap(at, step);
  if (!needsScan.ok) return needsScan;
  return needsScan.value ? lookInQueues(at, pace, look) : accepted(NOTHING);
}

async function oldestLeft({ broker, place: { topic } }: AtSet): Promise<Result<(number | null)[]>> {
  const extents = await readExtents(broker, topic);
  if (!extents.ok) return extents;
  return askForEach(
    [...extents.value].filter(([, { minOffset }]) => minOffset > 0),
    async ([queueId, { minOffset, maxOffset }]): Promise<Result<number | null>> =>
      minOffset < maxOffset
        ? broker.readNumber('timestamp', {
            code: ADMIN_REQUEST.getOldestStoreTime,
            fields: { topic, queueId },
          })
        : accepted(null),
  );
}

export const rocketmqSearch = (ports: BrokerHost, pace: SearchPace): Searcher => ({
  locate: (text) => locateOffsetId(ports, text),
  oldestLeft: (place) => atSet(ports, place, oldestLeft),
  async look(place, look) {
    const { step, wanted } = look;
    if (step.kind === 'aside' && wanted !== null)
      return atSet(ports, place, (at) => lookInIndex(at, look, wanted.text));
    return step.kind === 'range'
      ? atSet(ports, place, (at) => lookInRange(at, pace, look))
      : accepted(NOTHING);
  },
});
