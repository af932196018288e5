/**
 * Finds out whether a broker's index lacks messages that its queues have. After a crash, a broker deletes its newest index
 * file and indexes only the end of its log again. It reports that nowhere, so known messages are looked up as a test.
 */

import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import type { SearchStep } from '../../../topics/messages/steps.ts';
import { askForEach, readExtents } from '../requests.ts';
import { readIndex, readQueue } from '../stored-messages.ts';
import type { AtSet } from './at-set.ts';

async function isUnindexed(
  { broker, place: { topic } }: AtSet,
  queueId: number,
  offset: number,
): Promise<Result<boolean>> {
  const read = await readQueue(broker, topic, queueId, offset, 1, GOVERNANCE_LIMITS.viewedBytes);
  if (!read.ok) return read;
  const id = read.value[0]?.properties.get('UNIQ_KEY');
  if (id === undefined) return accepted(false);
  const found = await readIndex(broker, topic, id);
  return found.ok ? accepted(found.value.length === 0) : found;
}

/** Tests the first and the middle message that the topic's longest queue has in the step's range of time. */
export async function hasIndexGap(
  at: AtSet,
  { fromWallMs, untilWallMs }: SearchStep,
): Promise<Result<boolean>> {
  const { broker, place } = at;
  const extents = await readExtents(broker, place.topic);
  if (!extents.ok) return extents;
  const [longest] = [...extents.value]
    .map(([queueId, extent]) => ({ queueId, ...extent, length: extent.maxOffset - extent.minOffset }))
    .filter(({ length }) => length > 0)
    .sort((one, other) => other.length - one.length);
  if (longest === undefined) return accepted(false);
  const { queueId, minOffset, maxOffset } = longest;
  const ends = await askForEach([fromWallMs, untilWallMs], (timestamp) =>
    broker.readNumber('offset', {
      code: ADMIN_REQUEST.searchOffset,
      fields: { topic: place.topic, queueId, timestamp },
    }),
  );
  if (!ends.ok) return ends;
  const [first = minOffset, last = minOffset] = ends.value.map((offset) =>
    Math.min(Math.max(offset, minOffset), maxOffset - 1),
  );
  const offsets = new Set([first, Math.floor((first + last) / 2)]);
  const tested = await askForEach(offsets, (offset) => isUnindexed(at, queueId, offset));
  return tested.ok ? accepted(tested.value.includes(true)) : tested;
}
