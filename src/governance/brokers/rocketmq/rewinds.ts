/**
 * Follows the rewinds of consumer groups from sample to sample. `mqadmin` rewinds a group only at the master, so the
 * rewind is lost if a broker that still has the old offsets is elected. A new rewind makes the leader copy the offsets
 * at once, and a rewind that a change of master has undone all the same is reported.
 */

import { sum } from '../../../core/primitives/lists.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import { FLOW_LIMITS } from '../../topics/flows/limits.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Rewind, SampledQueue, SetSample, VanishedMessages } from '../../topics/samples.ts';
import type { SetTask } from '../../topics/tasks.ts';
import { type Connect, readOffsets } from './requests.ts';

/** A broker saves its offsets this often (`flushConsumerOffsetInterval`). A restart before that undoes a rewind. */
const OFFSETS_SAVED_MS = 5_000;

type Subscription = Pick<Rewind, 'topic' | 'consumerGroup'>;
type Position = Subscription & { readonly queues: ReadonlyMap<number, SampledQueue> };
type Positions = ReadonlyMap<string, Position>;

/** The key in the broker's table of offsets. */
const keyOf = ({ topic, consumerGroup }: Subscription): string => `${topic}@${consumerGroup}`;

function positionsOf({ groups }: SetSample): Positions {
  const positions = new Map<string, Position>();
  for (const { name: consumerGroup, topics } of groups)
    for (const { topic, queues } of topics) {
      const position = { topic, consumerGroup, queues: new Map(queues.map((one) => [one.queue, one])) };
      if (!topic.startsWith(RETRY_PREFIX)) positions.set(keyOf(position), position);
    }
  return positions;
}

const committedIn = (positions: Positions, of: Subscription, queue: number): number | undefined =>
  positions.get(keyOf(of))?.queues.get(queue)?.committed;

/** Finds the offsets that have fallen between two samples of one master. A new rewind includes an `open` one. */
function newRewinds(before: Positions, now: Positions, open: readonly Rewind[], wallMs: number): Rewind[] {
  return [...now].flatMap(([key, { topic, consumerGroup, queues }]) => {
    const fallen = [...queues.values()].flatMap(({ queue, committed, end }) => {
      const earlier = before.get(key)?.queues.get(queue);
      // If the queue's end has fallen too, the topic was deleted and created again.
      const isRewound = earlier !== undefined && committed < earlier.committed && end >= earlier.end;
      return isRewound ? { queue, offset: earlier.committed } : [];
    });
    if (fallen.length === 0) return [];
    const unread = open.find((one) => keyOf(one) === key)?.from ?? [];
    const highest = new Map([...fallen, ...unread].map((one) => [one.queue, one]));
    return { topic, consumerGroup, wallMs, from: [...highest.values()], keptBy: [], lackedBy: [] };
  });
}

/** Counts the rewound messages that the group had not read again at the old master, and that are behind it at the new one. */
const passedOver = (rewind: Rewind, before: Positions, now: Positions): number =>
  sum(
    rewind.from.map(({ queue, offset }) => {
      const last = committedIn(before, rewind, queue) ?? offset;
      return Math.max(0, Math.min(offset, committedIn(now, rewind, queue) ?? 0) - last);
    }),
  );

function unfinished(rewind: Rewind, now: Positions): Rewind[] {
  const from = rewind.from.filter(
    ({ queue, offset }) => (committedIn(now, rewind, queue) ?? offset) < offset,
  );
  return from.length === 0 ? [] : [{ ...rewind, from }];
}

/** Adds to each rewind the brokers that have it now. A slave is read only while it is not known to have every rewind. */
async function withKeepers(
  { connect, task, wallMs }: RewindPorts,
  rewinds: readonly Rewind[],
  now: Positions,
): Promise<Rewind[]> {
  const asked = task.slaveAddresses.filter((address) =>
    rewinds.some(({ keptBy }) => !keptBy.includes(address)),
  );
  const slaves = await Promise.all(
    asked.map(async (address) => ({ address, offsets: await connect(address, readOffsets) })),
  );
  return rewinds.map((rewind) => {
    const keptBy = new Set(rewind.keptBy);
    if (wallMs - rewind.wallMs >= OFFSETS_SAVED_MS) keptBy.add(task.masterAddress);
    const lackedBy: Rewind['lackedBy'][number][] = [];
    for (const { address, offsets } of slaves) {
      const held = offsets.ok ? offsets.value.offsetTable.get(keyOf(rewind)) : undefined;
      if (held === undefined) continue;
      const atSlave = (queue: number): number => held.get(String(queue)) ?? 0;
      if (rewind.from.every(({ queue }) => atSlave(queue) <= (committedIn(now, rewind, queue) ?? 0)))
        keptBy.add(address);
      else lackedBy.push({ address, total: sum(rewind.from.map(({ queue }) => atSlave(queue))) });
    }
    return { ...rewind, keptBy: [...keptBy], lackedBy };
  });
}

/**
 * Whether a new master has the rewind. A slave may have got it after the last sample, as it does before a planned move. It
 * has if its offsets are now lower than they were then.
 */
function hasSurvived(rewind: Rewind, masterAddress: string, now: Positions): boolean {
  const stale = rewind.lackedBy.find(({ address }) => address === masterAddress);
  const total = sum(rewind.from.map(({ queue }) => committedIn(now, rewind, queue) ?? 0));
  return rewind.keptBy.includes(masterAddress) || (stale !== undefined && total < stale.total);
}

type RewindPorts = { readonly connect: Connect; readonly task: SetTask; readonly wallMs: number };

export async function followRewinds(
  ports: RewindPorts,
  earlier: SetSample,
  sample: SetSample,
): Promise<Pick<SetSample, 'rewinds' | 'undoneRewinds'>> {
  const { task, wallMs } = ports;
  if (task.election === null) return {};
  const before = positionsOf(earlier);
  const now = positionsOf(sample);
  const open = earlier.rewinds ?? [];
  const isSameMaster = earlier.master === sample.master;
  const found = isSameMaster ? newRewinds(before, now, open, wallMs) : [];
  const undone = (isSameMaster ? [] : open).flatMap((rewind): VanishedMessages | [] => {
    const { topic, consumerGroup } = rewind;
    const messages = hasSurvived(rewind, task.masterAddress, now) ? 0 : passedOver(rewind, before, now);
    return messages === 0 ? [] : { topic, consumerGroup, messages, wallMs };
  });
  const replaced = new Set([...found, ...undone].map(keyOf));
  const isKept = (one: Subscription): boolean => !replaced.has(keyOf(one));
  const rewinds = [...open.filter(isKept), ...found].flatMap((rewind) => unfinished(rewind, now));
  const shown = earlier.undoneRewinds?.filter(
    (one) => isKept(one) && wallMs - one.wallMs < FLOW_LIMITS.lossMs,
  );
  return {
    rewinds: await withKeepers(ports, rewinds.slice(-GOVERNANCE_LIMITS.rewindsPerSet), now),
    undoneRewinds: [...(shown ?? []), ...undone].slice(-GOVERNANCE_LIMITS.rewindsPerSet),
  };
}
