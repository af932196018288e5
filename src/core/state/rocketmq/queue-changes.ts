/**
 * A change of a RocketMQ topic's queues. Meanwhile the topic is declared with its old and its new queues, and the phase says
 * which of them brokers read and write. `governance/brokers/rocketmq/queue-change.ts` does the work of a phase, and proposes the next.
 */
import { z } from 'zod';
import type { GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { countsOn, groupsOf, layoutText, type QueueCounts } from '../../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { countSchema, type Replicated, wallMsSchema } from '../state-parts.ts';
import { completenessAfter } from '../tier/former-queues.ts';
import {
  type DeclaredTopic,
  declaredTopicSchema,
  ORDER_TOPIC_NAMESPACE,
  type RocketmqQueueChange,
  rocketmqQueueChangeSchema,
  rocketmqTopicSchema,
} from './broker-set-state.ts';
import { authorShape, checkTopic, record, refuseWhileChanging, setListed } from './declared-topics.ts';
import { removePlace } from './topic-places.ts';
import { requireRocketmqTopic } from './topic-queries.ts';

type Layout = readonly QueueCounts<GroupName>[];

/** The queues of each set in the current phase. A set that the topic leaves keeps its read queues to the end. */
function layoutInPhase({ from, to, phase }: RocketmqQueueChange): Layout {
  return groupsOf(from, to).map((group) => {
    const before = countsOn(from, group);
    const after = countsOn(to, group);
    const isLowered = phase === 'closing' && after.readQueues > 0;
    return {
      group,
      readQueues: isLowered
        ? after.readQueues
        : Math.max(before.readQueues, before.writeQueues, after.readQueues),
      writeQueues: (phase === 'preparing' ? before : after).writeQueues,
    };
  });
}

const declaredQueues = (layout: Layout): DeclaredTopic['queues'] =>
  layout.map(({ group: set, readQueues, writeQueues }) => ({ set, readQueues, writeQueues }));

/** A declared topic as the master of each set should have it now. */
export function declarationInForce(
  state: MetadataState,
  declared: DeclaredTopic,
  set?: GroupName,
): DeclaredTopic {
  const topic = declared.writeStop === undefined ? declared : ({ ...declared, permission: 'read' } as const);
  const change = state.rocketmqQueueChanges.get(topic.name);
  if (change === undefined) return topic;
  // Brokers accept writes for every read queue, so only the permission stops a producer with an outdated route.
  const isClosed = change.phase === 'closing' && set !== undefined && !groupsOf(change.to).includes(set);
  return { ...topic, queues: declaredQueues(layoutInPhase(change)), ...(isClosed && { permission: 'read' }) };
}

/**
 * The topic's layout, including queues that brokers have beyond the declaration, because those may hold
 * messages too.
 */
export function currentLayout(state: MetadataState, topic: DeclaredTopic): Layout {
  const declared = declarationInForce(state, topic).queues.map(({ set: group, ...counts }) => ({
    group,
    ...counts,
  }));
  const places = state.topicQueues.get(topic.name) ?? [];
  const registered = places
    .filter(({ name }) => !state.topicRemovals.get(topic.name)?.includes(name))
    .map(({ name: group, readQueues, writeQueues }) => ({ group, readQueues, writeQueues }));
  return groupsOf(declared, registered).map((group) => ({
    group,
    readQueues: Math.max(countsOn(declared, group).readQueues, countsOn(registered, group).readQueues),
    writeQueues: countsOn(groupsOf(declared).includes(group) ? declared : registered, group).writeQueues,
  }));
}

/**
 * The declaration to store during a change. A backup restores only declarations, so this one covers every
 * queue that may hold messages.
 */
const declarationDuring = (topic: DeclaredTopic, change: RocketmqQueueChange): DeclaredTopic => ({
  ...topic,
  queues: declaredQueues(layoutInPhase({ ...change, phase: 'draining' })).map((queues) => ({
    ...queues,
    writeQueues: Math.max(1, queues.writeQueues),
  })),
});

/** Returns the change in its first phase, or why it cannot begin. The preview of a change calls this too. */
export function beginningOf(
  state: MetadataState,
  topic: DeclaredTopic,
  to: Layout,
): Result<RocketmqQueueChange> {
  const { name } = topic;
  if (state.rocketmqQueueChanges.has(name)) return refuseWhileChanging(name);
  if (state.rocketmqQueueChanges.size >= LIMITS.rocketmqQueueChanges)
    return refused(
      'limitReached',
      `The queues of ${LIMITS.rocketmqQueueChanges} topics are being changed already.`,
    );
  if (state.namespaces.get(ORDER_TOPIC_NAMESPACE)?.get(name))
    return refused(
      'invalidRequest',
      `Producers take the queues of ${name} from its order configuration. Delete that first with mqadmin updateOrderConf.`,
    );
  const from = currentLayout(state, topic);
  const change = {
    name,
    from,
    to,
    phase: 'preparing',
    sinceIndex: state.appliedIndex,
    isReturning: false,
  } as const;
  const declared = declarationDuring(topic, change);
  if (!declaredTopicSchema.safeParse(declared).success) {
    const why = `A declared topic has 1 to ${LIMITS.queuesPerTopic} queues on each of at most ${LIMITS.groupsPerTopic} sets.`;
    return refused('limitReached', why, { field: 'queues' });
  }
  const checked = checkTopic(state, declared);
  return checked.ok ? accepted(change) : checked;
}

const beginSchema = z.strictObject({
  type: z.literal('rocketmqQueueChange.begin'),
  name: rocketmqTopicSchema,
  to: rocketmqQueueChangeSchema.shape.to,
  ...authorShape,
});

function begin(store: MutableMetadata, command: Replicated<typeof beginSchema>): Result<null> {
  const topic = requireRocketmqTopic(store, command.name);
  if (!topic.ok) return topic;
  const change = beginningOf(store, topic.value, command.to);
  if (!change.ok) return change;
  const { name, from, to } = change.value;
  store.declaredTopics.set(name, declarationDuring(topic.value, change.value));
  store.rocketmqQueueChanges.set(name, change.value);
  record(store, command, name, `queues change from ${layoutText(from)} to ${layoutText(to)}`);
  return accepted(null);
}

/** Aborts a change by running it in reverse, because the new queues may already exist and hold messages. */
const abortSchema = z.strictObject({
  type: z.literal('rocketmqQueueChange.abort'),
  name: rocketmqTopicSchema,
  ...authorShape,
});

/** The queue counts that an abort restores. Read queues are raised to cover all write queues. */
export const layoutAfterAbort = ({ from, to, isReturning }: RocketmqQueueChange): Layout =>
  isReturning ? to : from.map((one) => ({ ...one, readQueues: Math.max(one.readQueues, one.writeQueues) }));

function abort(store: MutableMetadata, command: Replicated<typeof abortSchema>): Result<null> {
  const { name } = command;
  const change = store.rocketmqQueueChanges.get(name);
  if (change === undefined)
    return refused('invalidRequest', `No change of the queues of ${name} is under way.`, { field: 'topic' });
  if (change.isReturning) return accepted(null);
  const from = layoutInPhase({ ...change, phase: 'draining' });
  const to = layoutAfterAbort(change);
  // The old queues still have their offsets, so writes go back at once, also while a new set is down.
  store.rocketmqQueueChanges.set(name, {
    name,
    from,
    to,
    phase: 'draining',
    sinceIndex: store.appliedIndex,
    isReturning: true,
  });
  record(store, command, name, `the change of its queues is aborted, back to ${layoutText(to)}`);
  return accepted(null);
}

/** Starts the next phase. `sinceIndex` identifies the finished one, so that a late proposal is refused. */
const advanceSchema = z.strictObject({
  type: z.literal('rocketmqQueueChange.advance'),
  name: rocketmqTopicSchema,
  sinceIndex: countSchema,
  to: z.enum(['draining', 'closing', 'finished']),
  wallMs: wallMsSchema,
});
export type NextRocketmqChangePhase = Replicated<typeof advanceSchema>['to'];

function advance(store: MutableMetadata, command: Replicated<typeof advanceSchema>): Result<null> {
  const { name, to: phase, wallMs } = command;
  const change = store.rocketmqQueueChanges.get(name);
  const topic = store.declaredTopics.get(name);
  if (change?.sinceIndex !== command.sinceIndex || topic === undefined)
    return refused('stale', `The change of the queues of ${name} is no longer in that phase.`);
  if (phase !== 'finished') {
    store.rocketmqQueueChanges.set(name, { ...change, phase, sinceIndex: store.appliedIndex });
    return accepted(null);
  }
  store.rocketmqQueueChanges.delete(name);
  // After an abort, a formerly undeclared topic may have a set without write queues. That set cannot be
  // declared, and is left as it is.
  const queues = declaredQueues(change.to.filter(({ writeQueues }) => writeQueues > 0));
  const completeness = completenessAfter(store, change, wallMs);
  if (queues.length > 0) store.declaredTopics.set(name, { ...topic, queues, ...completeness });
  else store.declaredTopics.delete(name);
  for (const set of groupsOf(change.from).filter((one) => !groupsOf(change.to).includes(one))) {
    setListed(store.topicRemovals, name, set, true);
    removePlace(store, name, set);
  }
  record(store, { by: 'pollux', wallMs }, name, `queues are now ${layoutText(change.to)}`);
  return accepted(null);
}

export const ROCKETMQ_QUEUE_CHANGE_COMMANDS = [
  commandRule(beginSchema, begin, 'nothing'),
  commandRule(abortSchema, abort, 'nothing'),
  commandRule(advanceSchema, advance, 'nothing'),
] as const;
