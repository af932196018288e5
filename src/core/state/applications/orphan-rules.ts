/**
 * Keeps an orphan record for each topic that loses its application, so that the topic does not become open to
 * everybody. `topic-access.ts` reads these records.
 */

import { z } from 'zod';
import { APPLICATION_LIMITS } from '../../primitives/applications.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { openedOrphanedTopics } from '../earlier/rules.ts';
import { isBehindProxies } from '../rocketmq/topic-queries.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import type { Replicated } from '../state-parts.ts';
import type { Application } from './application.ts';
import { effectiveGrants } from './approved-grants.ts';
import { type Orphan, orphanKey, orphanSchema } from './orphan.ts';
import { disown } from './ownership.ts';

const isOnRocketmq = (state: MetadataState, name: string): boolean =>
  state.topicQueues.has(name) || state.declaredTopics.has(name);

/** Returns the orphan records that the application's topics would get if they lost their application. */
export const orphansOf = ({ cluster, name: formerOwner, topics }: Application): Orphan[] =>
  topics.map((topic) => {
    const grants = effectiveGrants(topic);
    return { cluster, name: topic.name, formerOwner, ...(grants && { grants }), isRemoved: false };
  });

/**
 * Updates the orphan records when an application is stored or removed. Each topic that the application no longer lists
 * becomes an orphan, and each topic that it lists stops being one.
 */
export function updateOrphans(
  store: MutableMetadata,
  before: Application | undefined,
  after: Application | undefined,
): void {
  if (openedOrphanedTopics(store)) return;
  const owned = new Set(after?.topics.map(({ name }) => orphanKey({ cluster: after.cluster, name })));
  for (const orphan of before === undefined ? [] : orphansOf(before)) {
    const key = orphanKey(orphan);
    const exists = store.topics.has(key) || isOnRocketmq(store, orphan.name);
    if (exists && !owned.has(key)) store.orphanedTopics.set(key, orphan);
  }
  for (const key of owned) if (store.orphanedTopics.has(key)) store.orphanedTopics.delete(key);
}

/**
 * Drops the orphan records of deleted topics once their number reaches `deletedTopicsRemembered`. They are kept until
 * then, because a RocketMQ broker that was down may register a deleted topic again.
 */
function forgetDeletedTopics(store: MutableMetadata): void {
  const deleted = [...store.orphanedTopics.values()].filter(
    ({ name, isRemoved }) => isRemoved && !isOnRocketmq(store, name),
  );
  if (deleted.length < APPLICATION_LIMITS.deletedTopicsRemembered) return;
  for (const orphan of deleted) store.orphanedTopics.delete(orphanKey(orphan));
}

/**
 * Takes a topic that is about to be removed out of its application. `isHome` says in which clusters `name` refers to
 * this topic. Only a topic on RocketMQ gets an orphan record, because on Redis Streams and Kafka no request can reach a
 * removed topic.
 */
export function disownTopic(
  store: MutableMetadata,
  name: string,
  isHome: (cluster: string) => boolean,
): void {
  const isMeant = (cluster: string, topic: string): boolean => topic === name && isHome(cluster);
  if (!openedOrphanedTopics(store)) {
    forgetDeletedTopics(store);
    const owners = [...store.applications.values()].filter(({ topics }) =>
      topics.some((one) => one.name === name),
    );
    const records = [...store.orphanedTopics.values(), ...owners.flatMap(orphansOf)];
    for (const { cluster, formerOwner } of records.filter((one) => isMeant(one.cluster, one.name))) {
      const removed = { cluster, name, formerOwner, isRemoved: true };
      if (isOnRocketmq(store, name) || isBehindProxies(store, orphanKey(removed)))
        store.orphanedTopics.set(orphanKey(removed), removed);
      else store.orphanedTopics.delete(orphanKey(removed));
    }
  }
  disown(store.applications, 'topics', isMeant);
}

/** The command that restores an orphan record from a backup. */
const restoreSchema = z.strictObject({ type: z.literal('restore.orphan'), orphan: orphanSchema });

function restore(store: MutableMetadata, { orphan }: Replicated<typeof restoreSchema>): Result<null> {
  store.orphanedTopics.set(orphanKey(orphan), orphan);
  return accepted(null);
}

export const ORPHAN_COMMANDS = [commandRule(restoreSchema, restore, 'routes')] as const;
