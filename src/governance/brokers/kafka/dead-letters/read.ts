/** Lists and shows the dead letters that are neither resent nor dropped. */

import { byText } from '../../../../core/primitives/lists.ts';
import { SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { nextOutside } from '../../../../core/primitives/offset-sets.ts';
import { accepted, type Refusal, type Result } from '../../../../core/primitives/refusal.ts';
import {
  type DeadLetter,
  type DeadLetterPage,
  type DeadLetterQuery,
  partsOfId,
} from '../../../topics/messages/dead-letters.ts';
import { idBefore, longScanProblem, refuseUnknownLetter } from '../../dead-letters.ts';
import { EXTERNAL_LIMITS, type Subscription } from '../../port.ts';
import type { At, AtPlace } from '../access.ts';
import { partsOf } from '../client/records.ts';
import {
  countUnsettled,
  offsetOf,
  openLetterLog,
  refuseUndeclared,
  type StoredLetter,
} from './letter-log.ts';

function shownLetter(letter: StoredLetter, shownBytes: number): DeadLetter {
  const { id, deadWallMs, original, attempts, reason, cutFromBytes } = letter;
  const { key, body, properties } = partsOf(original.record);
  return {
    id,
    deadWallMs,
    queue: original.queue,
    attempts,
    reason:
      cutFromBytes === null
        ? reason
        : `${reason} (This letter has only the beginning of a message of ${cutFromBytes} bytes. Resend it while topic ${original.topic} still has the whole.)`,
    member: 'an unknown member',
    messageId: original.id,
    key,
    properties: JSON.stringify(properties),
    bodyBytes: body.length,
    bodyBase64: body.subarray(0, shownBytes).toString('base64'),
  };
}

/**
 * Reads up to `count` dead letters. If the limit on fetches is reached first, `stoppedAt` is the offset from which to
 * continue. `total` also counts the group's dead letters of other topics.
 */
export async function readLetters(
  at: AtPlace,
  consumerGroup: string,
  { from, count }: { readonly from: number; readonly count: number },
) {
  const { oldest, end, settled, read } = await openLetterLog(at, consumerGroup);
  const letters: DeadLetter[] = [];
  let offset = nextOutside(settled, Math.max(from, oldest));
  const wantsMore = (): boolean => offset < end && letters.length < count;
  for (let fetches = 0; fetches < EXTERNAL_LIMITS.kafkaLetterFetches && wantsMore(); fetches += 1) {
    const fetched = await read(offset);
    const wanted = fetched.letters.filter(({ isSettled }) => !isSettled).slice(0, count - letters.length);
    letters.push(...wanted.map((letter) => shownLetter(letter, SEARCH_LIMITS.shownBytes)));
    offset = nextOutside(settled, fetched.next);
  }
  return { letters, total: countUnsettled(settled, oldest, end), stoppedAt: wantsMore() ? offset : null };
}

/** Lists one page of dead letters, sorted by Kafka cluster, and within a cluster oldest first. */
export async function listLetters(
  at: At,
  of: Subscription,
  { after, limit }: DeadLetterQuery,
): Promise<Result<DeadLetterPage>> {
  const letters: DeadLetter[] = [];
  const problems: Refusal[] = [];
  const afterGroup = after === undefined ? '' : partsOfId(after).group;
  let total = 0;
  let stoppedAfter: string | null = null;
  for (const place of of.places.toSorted(byText(({ group }) => group))) {
    const read = await at(place, async (here) => {
      if (!here.facts.declaredGroups.includes(of.consumerGroup))
        return refuseUndeclared(of.consumerGroup, of.topic);
      const found = await readLetters(here, of.consumerGroup, {
        from: place.group === afterGroup ? offsetOf(after ?? '') + 1 : 0,
        count: place.group < afterGroup || stoppedAfter !== null ? 0 : limit + 1 - letters.length,
      });
      letters.push(...found.letters);
      total += found.total;
      if (found.stoppedAt === null) return accepted(null);
      stoppedAfter = idBefore(place.group, found.stoppedAt);
      problems.push(longScanProblem(place.group, stoppedAfter));
      return accepted(null);
    });
    if (!read.ok && read.refusal.code === 'unknownConsumerGroup') return read;
    if (!read.ok) problems.push(read.refusal);
  }
  const next = letters.length > limit ? (letters[limit - 1]?.id ?? null) : stoppedAfter;
  return accepted({ deadLetters: letters.slice(0, limit), total, next, problems });
}

export async function getLetter(at: At, of: Subscription, id: string): Promise<Result<DeadLetter>> {
  const unknown = refuseUnknownLetter(of, id);
  const place = of.places.find(({ group }) => group === partsOfId(id).group);
  if (place === undefined) return unknown;
  return at(place, async (here) => {
    if (!here.facts.declaredGroups.includes(of.consumerGroup)) return unknown;
    const letter = await (await openLetterLog(here, of.consumerGroup)).find(id);
    return letter === undefined ? unknown : accepted(shownLetter(letter, Number.POSITIVE_INFINITY));
  });
}
