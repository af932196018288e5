/** Arithmetic on a topic's queue counts, for broker groups and for RocketMQ's broker sets alike. */
import { accepted, type Result, refused } from './refusal.ts';

export type QueueCounts<Name extends string = string> = {
  readonly group: Name;
  readonly readQueues: number;
  readonly writeQueues: number;
};
type Layout<Name extends string = string> = readonly QueueCounts<Name>[];

/**
 * `set` changes only the named groups, and a count of 0 removes a group. `move` moves all queues, or those of
 * `from`.
 */
export type QueueRequest<Name extends string> =
  | { readonly kind: 'set'; readonly queues: Layout<Name> }
  | { readonly kind: 'move'; readonly from: Name | null; readonly to: readonly Name[] };

export const countsOn = (layout: Layout, name: string): Omit<QueueCounts, 'group'> =>
  layout.find(({ group }) => group === name) ?? { readQueues: 0, writeQueues: 0 };

export const groupsOf = <Name extends string>(...layouts: readonly Layout<Name>[]): Name[] => [
  ...new Set(layouts.flatMap((layout) => layout.map(({ group }) => group))),
];

export const haveSame = (count: 'readQueues' | 'writeQueues', one: Layout, other: Layout): boolean =>
  groupsOf(one, other).every((name) => countsOn(one, name)[count] === countsOn(other, name)[count]);

export const isSameLayout = (one: Layout, other: Layout): boolean =>
  haveSame('readQueues', one, other) && haveSame('writeQueues', one, other);

/** Whether a change between these layouts removes a queue that may hold messages. */
export const retiresQueues = (from: Layout, to: Layout): boolean =>
  from.some(({ group, readQueues }) => readQueues > countsOn(to, group).readQueues);

/** Formats a layout in the syntax of `--queues`. */
export const layoutText = (layout: Layout): string =>
  layout
    .map(
      ({ group, readQueues: read, writeQueues: write }) =>
        `${group}=${read}${read === write ? '' : `/${write}`}`,
    )
    .join(' ');

/** The queue counts after a move. The moved queues are divided evenly among the targets, and added to their own. */
function countsAfterMove<Name extends string>(
  layout: Layout<Name>,
  { from, to }: Extract<QueueRequest<Name>, { kind: 'move' }>,
): Result<Layout<Name>> {
  if (from !== null && to.includes(from))
    return refused('invalidRequest', `Queues cannot move from ${from} to itself.`, { field: 'move.to' });
  if (from !== null && !groupsOf(layout).includes(from))
    return refused('invalidRequest', `The topic has no queues on ${from}.`, { field: 'move.from' });
  const leaving = layout.filter(({ group }) => (from === null ? !to.includes(group) : group === from));
  const total = leaving.reduce((sum, { writeQueues }) => sum + writeQueues, 0);
  return accepted([
    ...leaving.map(({ group }) => ({ group, readQueues: 0, writeQueues: 0 })),
    ...to.map((group, at) => {
      const { readQueues, writeQueues } = countsOn(layout, group);
      const sum = writeQueues + Math.floor((total + to.length - 1 - at) / to.length);
      return { group, readQueues: Math.max(readQueues, sum), writeQueues: sum };
    }),
  ]);
}

/** The counts that a topic has once the request is carried out. */
export function layoutAfter<Name extends string>(
  layout: Layout<Name>,
  request: QueueRequest<Name>,
): Result<Layout<Name>> {
  const found = request.kind === 'set' ? accepted(request.queues) : countsAfterMove(layout, request);
  if (!found.ok) return found;
  const named = found.value;
  const field = request.kind === 'set' ? 'queues' : 'move.to';
  if (groupsOf(named).length < named.length)
    return refused('duplicateName', 'A broker group is named twice.', { field });
  const after = groupsOf(layout, named)
    .map((group) => ({ ...countsOn(groupsOf(named).includes(group) ? named : layout, group), group }))
    .filter(({ readQueues, writeQueues }) => readQueues + writeQueues > 0);
  const wrong = after.find(({ readQueues, writeQueues }) => writeQueues < 1 || writeQueues > readQueues);
  if (wrong !== undefined) {
    const why = `${layoutText([wrong])}: a broker group needs at least one write queue, and at least as many read queues. The count 0 takes the topic off a group.`;
    return refused('invalidRequest', why, { field });
  }
  return after.length > 0
    ? accepted(after)
    : refused('invalidRequest', 'The topic would have no queue left; `pollux topic remove` removes it.', {
        field,
      });
}

const greatestCommonDivisor = (one: number, other: number): number =>
  other === 0 ? one : greatestCommonDivisor(other, one % other);

/** A queue's index among all write queues, in the order in which producers count them. Null if it takes no writes. */
function positionOf(layout: Layout, name: string, queue: number): number | null {
  if (queue >= countsOn(layout, name).writeQueues) return null;
  return layout.reduce((sum, { group, writeQueues }) => sum + (group < name ? writeQueues : 0), queue);
}

/**
 * A key's queue is its hash modulo the number of write queues. When that number changes, the key's position
 * keeps its remainder modulo the greatest common divisor of the old and new number. That remainder is the key
 * class: only queues of the same class can share keys. Null if the queue takes no writes in that layout.
 */
export function keyClassOf(
  change: { readonly from: Layout; readonly to: Layout },
  side: 'from' | 'to',
  { group, queue }: { readonly group: string; readonly queue: number },
): number | null {
  const total = (layout: Layout): number => layout.reduce((sum, { writeQueues }) => sum + writeQueues, 0);
  const position = positionOf(change[side], group, queue);
  return position === null ? null : position % greatestCommonDivisor(total(change.from), total(change.to));
}
