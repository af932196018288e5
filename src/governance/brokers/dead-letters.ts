/** The handling of dead letters that is the same on several kinds of broker. */
import { counted } from '../../core/primitives/figure-text.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import { accepted, type Refusal, type Result, refused } from '../../core/primitives/refusal.ts';
import { partsOfId } from '../topics/messages/dead-letters.ts';
import type { Counted } from '../topics/messages/views.ts';
import type { Subscription } from './port.ts';

export const refuseUnknownLetter = ({ consumerGroup, topic }: Subscription, id: string): Result<never> =>
  refused(
    'unknownDeadLetter',
    `${consumerGroup} has no dead letter ${id} of topic ${topic}. \`pollux topic dead-letters list\` shows what there is.`,
  );

/**
 * Resends or drops the parts of a request one after the other, and stops at the first failure. If an earlier part has
 * succeeded, the refusal gets the code `timedOut`, which tells callers that something may have changed.
 */
export async function settleInTurn<Part>(
  parts: Iterable<Part>,
  settle: (part: Part) => Promise<Result<Counted>>,
): Promise<Result<Counted>> {
  let count = 0;
  for (const part of parts) {
    const settled = await settle(part);
    if (!settled.ok) {
      if (count === 0) return settled;
      const done = `Before this failure, pollux resent or dropped ${counted(count, 'dead letter')} on other brokers.`;
      return refused('timedOut', `${settled.refusal.message} ${done}`);
    }
    count += settled.value.count;
  }
  return accepted({ count });
}

/**
 * Calls `settleAt` once for each broker set or Kafka cluster that the ids name, with the ids of its dead letters.
 * An id that is given twice counts once.
 */
export function settleByPlace(
  ids: readonly string[],
  settleAt: (ids: readonly string[], group: string) => Promise<Result<unknown>>,
): Promise<Result<Counted>> {
  const idsByPlace = groupBy(new Set(ids), (id) => partsOfId(id).group);
  return settleInTurn(idsByPlace, async ([group, idsAtPlace]) => {
    const settled = await settleAt(idsAtPlace, group);
    return settled.ok ? accepted({ count: idsAtPlace.length }) : settled;
  });
}

/** An id for `after`, with which a list of dead letters on Kafka or RocketMQ continues at this offset. */
export const idBefore = (group: string, offset: number): string => `${group}:0-${Math.max(0, offset - 1)}`;

export const longScanProblem = (group: string, after: string): Refusal => ({
  code: 'limitReached',
  message: `${group} has more dead letters than one request reads. Go on after ${after}.`,
});
