/**
 * The external clusters that a topic has moved away from. The old topic stays there, and has to stay closed, because
 * nobody reads what a forgotten producer writes to it.
 */
import { z } from 'zod';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { groupsOf } from '../../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { omittedLeftClusters } from '../earlier/rules.ts';
import { topicKey } from '../queries.ts';
import type { MetadataState, MutableMetadata, QueueChange, Topic } from '../state.ts';
import { clusterNameSchema, groupKeySchema, type Replicated, topicNameSchema } from '../state-parts.ts';

type LeftClusters = NonNullable<Topic['leftClusters']>;

const withLeft = ({ leftClusters: _, ...topic }: Topic, leftClusters: LeftClusters): Topic =>
  leftClusters.length === 0 ? topic : { ...topic, leftClusters };

const marked = ({ leftClusters = [] }: Topic, keys: readonly GroupKey[], isClosed: boolean): LeftClusters =>
  leftClusters.map((one) => (keys.includes(one.external) ? { ...one, isClosed } : one));

/** Records the old side of a finished move. Leaving out removed clusters bounds the list by the limit on clusters. */
export function afterMove(state: MetadataState, topic: Topic, { from, to }: QueueChange): Topic {
  if (omittedLeftClusters(state)) return topic;
  const earlier = (topic.leftClusters ?? []).filter(({ external }) => !groupsOf(from, to).includes(external));
  const readers = (topic.readers ?? []).map(({ name }) => name);
  const left = { isClosed: true, ...(readers.length > 0 && { readers }) };
  const all = [...earlier, ...groupsOf(from).map((external) => ({ external, ...left }))];
  return withLeft(
    topic,
    all.filter(({ external }) => state.externalClusters.has(external)),
  );
}

/** A move back to a cluster opens the topic there first. If it is aborted then, the leader has to close the topic again. */
export const afterEarlyAbort = (topic: Topic, { to }: QueueChange): Topic =>
  withLeft(topic, marked(topic, groupsOf(to), false));

/** The leader has closed the old topic again, or has found that it is no longer the tier's to keep closed. */
const noteLeftSchema = z.strictObject({
  type: z.literal('topic.noteLeftCluster'),
  cluster: clusterNameSchema,
  name: topicNameSchema,
  external: groupKeySchema,
  outcome: z.enum(['closed', 'released']),
});

function noteLeft(
  store: MutableMetadata,
  { cluster, name, external, outcome }: Replicated<typeof noteLeftSchema>,
): Result<null> {
  const key = topicKey(cluster, name);
  const topic = store.topics.get(key);
  if (topic === undefined) return refused('unknownTopic', `No topic ${key} is declared.`);
  const left = marked(topic, [external], true).filter(
    (one) => outcome === 'closed' || one.external !== external,
  );
  store.topics.set(key, withLeft(topic, left));
  return accepted(null);
}

export const LEFT_CLUSTER_COMMANDS = [commandRule(noteLeftSchema, noteLeft, 'nothing')] as const;
