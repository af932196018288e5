/**
 * A side is the part of a topic that is on one kind of broker. The leader creates a side, closes it to writes, and
 * finally takes it out of the route. A topic that is being moved has two sides, the old one and the new one.
 */

import { must } from '../../core/primitives/assert.ts';
import type { BrokerKind } from '../../core/primitives/broker-kinds.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import type { QueueChange, Topic } from '../../core/state/state.ts';
import type { TopicPlace, TopicState } from '../../core/state/topic-view.ts';
import { placeOn } from '../../core/state/topic-view.ts';
import { faultOf, faultText } from './offsets.ts';

export type Side = {
  readonly kind: BrokerKind;
  readonly cluster: string;
  readonly topic: string;
  readonly places: readonly TopicPlace[];
  /**
   * The side's queues. The list is empty for a native RocketMQ topic, because the reconciliation of each broker set
   * creates those queues.
   */
  readonly queues: Topic['queues'];
  readonly isOrdered: boolean;
  /** The consumer groups that read this topic through the SDK. */
  readonly readers: readonly string[];
  readonly change: QueueChange | undefined;
  /**
   * The Raft log index from which routes show this side as closed to writes. A broker that can check a producer's
   * route, as Redis can, refuses writes that use an older route.
   */
  readonly closedAtIndex: number;
};

export function sideOf(
  state: TopicState,
  topic: Topic,
  queues: Topic['queues'],
  readers: readonly string[],
): Side {
  const { cluster, name, order, change, writeStop } = topic;
  const places = queues.map(({ group }) => placeOn(state, topic, group));
  const { kind } = must(places[0], 'a topic has queues');
  const closedAtIndex = (change ?? writeStop)?.sinceIndex ?? 0;
  return { kind, cluster, topic: name, places, queues, isOrdered: order, readers, change, closedAtIndex };
}

/**
 * Why a side is closed to writes. A person orders a `stop` or a `move`, and the rule `stopWritesFor` causes an
 * `automaticStop`.
 */
export type ClosingPurpose = 'stop' | 'automaticStop' | 'move';

/**
 * What closing a side to writes would mean for its producers. `obstacle` says why the side must not be closed now, and
 * is null if it may be closed.
 */
export type ClosingPlan = { readonly obstacle: string | null; readonly warnings: readonly string[] };

/** The end offset of each queue. */
export type EndOffsets = ReadonlyMap<number, number>;

/** What the consumer groups still have to read on a side that is closed to writes. */
export type Remainder = {
  /** The consumer groups that have not yet acknowledged all messages on this side. */
  readonly unfinished: readonly string[];
  /** The reasons why this side cannot be taken out of the topic's route yet, as texts for operators. */
  readonly obstacles: readonly string[];
  readonly ends?: EndOffsets;
  /**
   * How long a consumer group's backlog has to stay empty before it is certain that no further message will reach the
   * group here.
   */
  readonly settleMs: number;
  /** How long after the side was closed the brokers may still store a write. */
  readonly closeDelayMs: number;
};

export type QueueOffsets = {
  readonly queue: number;
  readonly oldest?: number | undefined;
  readonly written: number;
  readonly positions: readonly {
    readonly consumerGroup: string;
    readonly backlog: number;
    readonly offset?: number | null | undefined;
  }[];
};

/**
 * Computes what is left to read on a side on RocketMQ or Kafka, from the offsets. If `upTo` is given, only the messages
 * before those offsets count.
 */
export function remainderOf(
  side: Side,
  queues: readonly QueueOffsets[],
  upTo: EndOffsets | undefined,
): Omit<Remainder, 'settleMs' | 'closeDelayMs'> {
  const name = side.queues.map(({ group }) => keyParts(group).group).join();
  const behind = queues.flatMap(({ queue, written, positions }) =>
    positions.filter(({ backlog }) => backlog > Math.max(0, written - (upTo?.get(queue) ?? written))),
  );
  const faults = queues.flatMap((one) =>
    one.positions.flatMap(({ consumerGroup, offset }) => {
      const fault = faultOf(one, offset);
      if (fault === undefined) return [];
      const text = `${consumerGroup} needs a rewind or a skip, because its ${faultText(`queue ${one.queue} on ${name}`, fault)}`;
      return { consumerGroup, text };
    }),
  );
  const unfinished = side.readers.filter((group) =>
    [...behind, ...faults].some(({ consumerGroup }) => consumerGroup === group),
  );
  if (upTo !== undefined) {
    const obstacles = unfinished.map(
      (group) =>
        `${name} accepts other producers again. To keep the order of keys, the SDK's producers return once ${group} has read what was written there before the abort`,
    );
    return { unfinished, obstacles };
  }
  const lacksReaders = side.readers.length === 0 && queues.some(({ written }) => written > 0);
  return {
    unfinished,
    ends: new Map(queues.map(({ queue, written }) => [queue, written])),
    obstacles: [
      ...(lacksReaders
        ? ['the old queues hold messages, and no consumer group is declared with the topic']
        : []),
      ...unfinished.map(
        (group) =>
          faults.find(({ consumerGroup }) => consumerGroup === group)?.text ??
          `${group} has not finished the old queues on ${name}`,
      ),
    ],
  };
}
