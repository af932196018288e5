/** Rewinds or skips a consumer group on the Streams of some topics. It reads every queue before it changes any. */
import pLimit from 'p-limit';
import { z } from 'zod';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import { ownerKey } from '../../../core/streams/keys.ts';
import { FIND_TARGET_SCRIPT, MOST_PENDING_ENTRIES, MOVE_SCRIPT } from '../../../core/streams/reposition.ts';
import { COUNT_SCRIPT } from '../../../core/streams/trimming.ts';
import type { QueueReposition, Reposition, Repositioned } from '../../topics/reposition.ts';
import { refuseUnreadTopic } from '../../topics/reposition.ts';
import type { StreamsState } from '../host.ts';
import { consumerGroupsOn, type FoundStream, findStreams, managedGroupsOf } from './catalog.ts';
import { STREAM_LIMITS } from './limits.ts';
import type { SessionPorts } from './master-session.ts';
import { allOf, entryIdReply, integerReply, type MasterSession, script, wallMsOf } from './master-session.ts';

/** An entry id that is more than this far ahead of this node's clock does not show when its message was written. */
const FUTURE_ID_MS = 60_000;

export type RequestPorts = Omit<SessionPorts, 'nodeApi'> & {
  readonly nodeApi: Omit<SessionPorts['nodeApi'], 'state'> & { state(): StreamsState };
};

/** The ports and connections of one request. */
export type Visit = RequestPorts & {
  /** The consumer groups that are declared with this topic. */
  declaredFor(topic: Topic): readonly string[];
  atMaster<Value>(
    key: GroupKey,
    work: (session: MasterSession) => Promise<Result<Value>>,
  ): Promise<Result<Value>>;
};

type Queue = { readonly session: MasterSession; readonly topic: Topic; readonly stream: FoundStream };
type PlannedQueue = Queue & {
  readonly target: string;
  readonly lastId: string;
  readonly row: QueueReposition;
};

const optionalId = entryIdReply.nullable();
const targetReply = z.tuple([
  entryIdReply,
  optionalId,
  integerReply,
  integerReply,
  integerReply,
  optionalId,
  optionalId,
  entryIdReply,
]);
const countedReply = z.tuple([integerReply, optionalId, integerReply]);

/**
 * The entry id that stands for the target position `to`. As the end of a range, an id without a sequence number
 * includes all entries of its millisecond.
 */
const boundOf = (to: Reposition['to']): string =>
  to === 'now' ? '+' : to === 'earliest' || to === 0 ? '0-0' : String(to - 1);

const keysOf = ({ stream }: Queue, { consumerGroup }: Reposition): string[] => [
  stream.key,
  ownerKey(stream.key, consumerGroup),
];

async function queuesOf(visit: Visit, topic: Topic, consumerGroup: string): Promise<Result<Queue[]>> {
  const parts = await allOf(
    managedGroupsOf(visit.nodeApi.state(), topic).map((key) =>
      visit.atMaster(key, async (session) => {
        const streams = await findStreams(session, topic);
        return streams.ok ? accepted(streams.value.map((stream) => ({ session, topic, stream }))) : streams;
      }),
    ),
  );
  if (!parts.ok) return parts;
  const queues = parts.value.flat();
  const streams = queues.map(({ stream }) => stream);
  if (![...consumerGroupsOn(streams), ...visit.declaredFor(topic)].includes(consumerGroup))
    return refuseUnreadTopic(consumerGroup, topic.name);
  const isOverfull = streams.some(({ consumerGroups }) =>
    consumerGroups.some(({ name, pending }) => name === consumerGroup && pending > MOST_PENDING_ENTRIES),
  );
  return isOverfull
    ? refused(
        'limitReached',
        `${consumerGroup} has more than ${MOST_PENDING_ENTRIES} pending messages in a queue of ${topic.name}. Let its members acknowledge them first.`,
      )
    : accepted(queues);
}

/** Counts the entries after one id and up to another, until the deadline. */
async function countBetween(
  { session, stream }: Queue,
  [after, upTo]: readonly [string, string],
  hasTime: () => boolean,
): Promise<Result<Pick<QueueReposition, 'messages' | 'isLowerBound'>>> {
  let from: string | null = `(${after}`;
  let messages = 0;
  do {
    const page: Result<z.output<typeof countedReply>> = await session.ask(
      script(COUNT_SCRIPT, [stream.key], [from, upTo]),
      countedReply,
    );
    if (!page.ok) return page;
    messages += page.value[0];
    from = page.value[1];
  } while (from !== null && hasTime());
  return accepted({ messages, isLowerBound: from !== null });
}

async function plan(queue: Queue, order: Reposition, hasTime: () => boolean): Promise<Result<PlannedQueue>> {
  const { direction, consumerGroup, to } = order;
  const find = script(FIND_TARGET_SCRIPT, keysOf(queue, order), [consumerGroup, boundOf(to), direction]);
  const found = await queue.session.ask(find, targetReply);
  if (!found.ok) return found;
  const [target, deliveredId, settled, length, removed, first, last, lastId] = found.value;
  // A group without a position in a Stream has read nothing of it.
  const delivered = deliveredId ?? '0-0';
  const range = direction === 'rewind' ? ([target, delivered] as const) : ([delivered, target] as const);
  const isWholeStream = range[0] === '0-0' && range[1] === last;
  const counted = isWholeStream
    ? accepted({ messages: length, isLowerBound: false })
    : await countBetween(queue, range, hasTime);
  if (!counted.ok) return counted;
  const hadLaterEntries = to === 'earliest' || (to !== 'now' && wallMsOf(lastId) >= to);
  const row = {
    topic: queue.topic.name,
    group: queue.session.group.name,
    queue: queue.stream.queue,
    messages: counted.value.messages + settled,
    isLowerBound: counted.value.isLowerBound,
    isStartRemoved: direction === 'rewind' && removed > 0 && target === '0-0' && hadLaterEntries,
    oldestWallMs: first === null ? null : wallMsOf(first),
  };
  return accepted({ ...queue, target, lastId, row });
}

/**
 * Moves the positions, and returns the failures. Each master runs one script at a time, so that it serves its
 * other clients in between.
 */
async function move(queues: readonly PlannedQueue[], order: Reposition): Promise<Refusal[]> {
  const atMaster = async (session: MasterSession): Promise<Result<null>> => {
    for (const queue of queues.filter((one) => one.session === session)) {
      const values = [order.consumerGroup, queue.target, order.direction];
      const moved = await session.ask(script(MOVE_SCRIPT, keysOf(queue, order), values), integerReply);
      if (!moved.ok) return moved;
    }
    return (await session.isConfirmed())
      ? accepted(null)
      : refused(
          'timedOut',
          `The master of ${session.group.name} has made the change, but too few slaves have confirmed it. A failover may undo it.`,
        );
  };
  const results = await Promise.all([...new Set(queues.map(({ session }) => session))].map(atMaster));
  return results.flatMap((result) => (result.ok ? [] : result.refusal));
}

export async function reposition(
  visit: Visit,
  topics: readonly Topic[],
  order: Reposition,
): Promise<Result<Repositioned>> {
  const found = await allOf(topics.map((topic) => queuesOf(visit, topic, order.consumerGroup)));
  if (!found.ok) return found;
  const began = visit.clock.now();
  const hasTime = (): boolean => visit.clock.now().monotonicMs - began.monotonicMs < STREAM_LIMITS.countingMs;
  const inTurn = pLimit(STREAM_LIMITS.countsAtOnce);
  const planned = await allOf(found.value.flat().map((queue) => inTurn(() => plan(queue, order, hasTime))));
  if (!planned.ok) return planned;
  const ahead = planned.value.filter(
    ({ lastId }) => typeof order.to === 'number' && wallMsOf(lastId) > began.wallMs + FUTURE_ID_MS,
  );
  const notes = ahead.map(
    ({ row }) =>
      `Topic ${row.topic} has entry ids from the future on ${row.group}. Those messages count as written after the time.`,
  );
  return accepted({
    queues: planned.value.map(({ row }) => row),
    notes: [...new Set(notes)],
    problems: order.isPlan ? [] : await move(planned.value, order),
  });
}
