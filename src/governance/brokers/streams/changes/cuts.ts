/**
 * The two markers that a queue change sets on a topic's masters. The route fence makes a master refuse writes that
 * use an older route. A cut is the id of a queue's last entry before the change; consumers wait there, to keep
 * messages in order. `core/streams/queue-changes.ts` has the scripts.
 */
import type { GroupKey } from '../../../../core/primitives/identifiers.ts';
import { keyClassOf } from '../../../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { findTopic } from '../../../../core/state/queries.ts';
import type { Topic } from '../../../../core/state/state.ts';
import type { TopicState } from '../../../../core/state/topic-view.ts';
import { CUT_FIELDS, cutKey } from '../../../../core/streams/keys.ts';
import {
  CLEAR_CUTS_SCRIPT,
  PASS_CUTS_SCRIPT,
  routeFenceKey,
  SEAL_SCRIPT,
} from '../../../../core/streams/queue-changes.ts';
import { allOf, integerReply, type MasterSession, script, textReply } from '../master-session.ts';
import { type ChangingTopic, type QueueSurvey, streamKeysOn, type TopicSurvey } from './survey.ts';

/** The pollux installation's id and the Raft log index of the change for which a script runs. */
export type ChangeRevision = { readonly tierId: string; readonly index: number };

type Call = {
  readonly source: string;
  readonly keys: readonly string[];
  readonly values?: readonly string[];
};

const run = (
  session: MasterSession,
  topic: Topic,
  { tierId, index }: ChangeRevision,
  { source, keys, values = [] }: Call,
) =>
  session.ask(
    script(source, [routeFenceKey(topic.cluster, topic.name), ...keys], [tierId, String(index), ...values]),
    integerReply,
  );

/** Whether the master's route fence refuses the routes from before this revision. */
export async function isSealed(
  session: MasterSession,
  topic: Topic,
  { tierId, index }: ChangeRevision,
): Promise<Result<boolean>> {
  const fence = await session.ask(
    ['HMGET', routeFenceKey(topic.cluster, topic.name), 'tier', 'index'],
    textReply.nullable().array(),
  );
  return fence.ok ? accepted(fence.value[0] === tierId && Number(fence.value[1]) >= index) : fence;
}

export async function confirm(session: MasterSession): Promise<Result<unknown>> {
  return (await session.isConfirmed())
    ? accepted(null)
    : refused('timedOut', `Too few slaves of ${session.group.name} confirm writes.`);
}

/**
 * Raises the route fence: from now on the master refuses writes that use an older route, also after a
 * failover. With `isCut` it also records the last entry of each queue (its cut).
 */
export async function seal(
  session: MasterSession,
  topic: Topic,
  revision: ChangeRevision,
  { isCut }: { readonly isCut: boolean },
): Promise<Result<unknown>> {
  const keys = isCut ? streamKeysOn(topic, session.group.key).flatMap((key) => [key, cutKey(key)]) : [];
  const sealed = await run(session, topic, revision, { source: SEAL_SCRIPT, keys });
  return sealed.ok ? confirm(session) : sealed;
}

/**
 * The queues in which a consumer group may now read messages written after the change (beyond the cut), because it
 * has finished the old queues of every key that now maps there.
 */
function passableCuts(topic: ChangingTopic, { queues }: TopicSurvey, consumerGroup: string): QueueSurvey[] {
  // A producer of a strict topic counts only the queues of its own IDC, so any two queues may share a key.
  const classOf = (side: 'from' | 'to', queue: QueueSurvey): number | null =>
    topic.near === 'strict' ? 0 : keyClassOf(topic.change, side, queue);
  const held = new Set(
    queues
      .filter(({ cut }) => cut?.unfinished.includes(consumerGroup))
      .map((queue) => classOf('from', queue)),
  );
  // A read-only queue may hold any key from an earlier layout, so it blocks all queues.
  if (held.has(null)) return [];
  return queues.filter(
    (queue) => queue.cut?.passed.includes(consumerGroup) === false && !held.has(classOf('to', queue)),
  );
}

export const passCuts = (
  topic: ChangingTopic,
  survey: TopicSurvey,
  revision: ChangeRevision,
): Promise<Result<unknown>> =>
  allOf(
    survey.consumerGroups.flatMap((name) => {
      const queues = passableCuts(topic, survey, name);
      return [...new Set(queues.map(({ session }) => session))].map((session) =>
        run(session, topic, revision, {
          source: PASS_CUTS_SCRIPT,
          keys: queues.filter((queue) => queue.session === session).map(({ key }) => cutKey(key)),
          values: [CUT_FIELDS.passedPrefix + name],
        }),
      );
    }),
  );

const cutKeysOn = (topic: Topic, group: GroupKey): string[] => streamKeysOn(topic, group).map(cutKey);

export const clearCuts = (
  session: MasterSession,
  topic: Topic,
  revision: ChangeRevision,
): Promise<Result<unknown>> =>
  run(session, topic, revision, { source: CLEAR_CUTS_SCRIPT, keys: cutKeysOn(topic, session.group.key) });

/**
 * Deletes the markers (cuts) at which consumers wait during a queue change, if no change needs them. An abort, a
 * removal of the topic or a restore may leave them behind, which would stop consumers for ever.
 */
export async function clearLeftoverCuts(
  session: MasterSession,
  state: TopicState,
  topic: Topic,
): Promise<Result<unknown>> {
  const { tierId, appliedIndex: index } = state;
  const mayHaveLeftovers = topic.order && (topic.change?.phase ?? 'preparing') === 'preparing';
  if (!mayHaveLeftovers || tierId === null || findTopic(state, topic.cluster, topic.name) !== topic)
    return accepted(null);
  const found = await session.ask(['EXISTS', ...cutKeysOn(topic, session.group.key)], integerReply);
  return found.ok && found.value > 0 ? clearCuts(session, topic, { tierId, index }) : found;
}
