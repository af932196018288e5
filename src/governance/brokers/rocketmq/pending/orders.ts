/**
 * The leader's order to look for a topic's pending messages on one broker set, and the node that carries it out. That is
 * a node in an IDC, because the search reads messages.
 */
import { z } from 'zod';
import { BoundedMap } from '../../../../core/primitives/bounded-map.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { popRetryTopics, RETRY_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import type { BrokerHost } from '../../host.ts';
import { atSet } from '../messages/at-set.ts';
import { costOf, readOffsets } from '../requests.ts';
import type { RetiringTopic } from './topic-on-set.ts';
import { PendingWatch } from './watch.ts';

/** A part of the keys under which a broker's own services store their progress. */
const OF_BROKERS_OWN_GROUP = '@CID_RMQ_SYS_';

export const pendingOrderSchema = z.object({
  cluster: z.string(),
  topic: z.string(),
  set: z.string(),
  masterAddress: z.string(),
  /** The queues that are removed. Null if the topic leaves the set. */
  oldQueues: z.array(z.int()).readonly().nullable(),
  readers: z.array(z.string()).readonly(),
  /** Whether all of `readers` use pollux's SDK. */
  isSdkTopic: z.boolean(),
  /** Has to change once the last late write can have arrived. */
  stage: z.string(),
});
export type PendingOrder = z.output<typeof pendingOrderSchema>;

export const pendingMessagesSchema = z.object({
  /** Empty only if it is certain that nothing is pending. */
  obstacles: z.array(z.string()).readonly(),
  /** True if nothing was found so far, but there is more to read. */
  isUndecided: z.boolean(),
  /** The load on the master, in requests. */
  cost: z.number(),
});
export type PendingMessages = z.output<typeof pendingMessagesSchema>;

/**
 * Does one round of the search. The caller reads the consumer offsets before it, and the ends of the topic's queues
 * after it, so that no message passes between the two checks unseen.
 */
export type PendingCheck = (order: PendingOrder) => Promise<Result<PendingMessages>>;

/** The offsets that a watch reads. It keeps them between its rounds, so it must not get a broker's whole table. */
function offsetsFor(
  { topic, readers }: Pick<PendingOrder, 'topic' | 'readers'>,
  all: RetiringTopic['offsets'],
): RetiringTopic['offsets'] {
  const wanted = new Set(
    readers.flatMap((group) =>
      [topic, RETRY_PREFIX + group, ...popRetryTopics(group, topic)].map((name) => `${name}@${group}`),
    ),
  );
  return new Map([...all].filter(([key]) => wanted.has(key) || key.includes(OF_BROKERS_OWN_GROUP)));
}

/** Returns this node's check, which remembers what its earlier rounds have read. */
export function ownPendingCheck(host: BrokerHost): PendingCheck {
  const watches = new BoundedMap<string, PendingWatch>(GOVERNANCE_LIMITS.sweep.watches);
  return ({ cluster, topic, set, masterAddress, oldQueues, readers, isSdkTopic, stage }) =>
    atSet(host, { kind: 'rocketmq', cluster, topic, group: set }, async ({ broker: master, facts }) => {
      if (facts.masterAddress !== masterAddress) return refused('stale', `${set} has a new master.`);
      // A new master may lack the last records of the former one.
      const key = `${topic} ${set} ${masterAddress} ${facts.masterEpoch} ${oldQueues}`;
      const watch = watches.get(key) ?? new PendingWatch();
      watches.set(key, watch);
      const read = await readOffsets(master);
      if (!read.ok) return read;
      const sdkReaders = isSdkTopic ? readers : facts.proxiedGroups;
      const { wallMs } = host.brokers.clock.now();
      const offsets = offsetsFor({ topic, readers }, read.value.offsetTable);
      const known = { offsets, sdkReaders, wallMs, settledLetters: facts.settled };
      const found = await watch.check({ master, cluster, topic, set, oldQueues, readers, ...known }, stage);
      return found.ok ? accepted({ ...found.value, cost: costOf(master) }) : found;
    });
}
