/**
 * Reads how far the consumer groups have got with the old queues of a changing topic.
 */

import { z } from 'zod';
import { commandFor } from '../../../../core/primitives/command-line.ts';
import { counted } from '../../../../core/primitives/figure-text.ts';
import type { GroupKey } from '../../../../core/primitives/identifiers.ts';
import { sum } from '../../../../core/primitives/lists.ts';
import { countsOn } from '../../../../core/primitives/queue-counts.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import type { QueueChange, Topic } from '../../../../core/state/state.ts';
import { needsCut } from '../../../../core/state/tier/topic-changes.ts';
import { isLater } from '../../../../core/streams/entry-ids.ts';
import { CUT_FIELDS, cutKey, streamKey } from '../../../../core/streams/keys.ts';
import { POSITIONS_SCRIPT } from '../../../../core/streams/trimming.ts';
import {
  consumerGroupsOn,
  countDeadLetters,
  type FoundStream,
  findStreams,
  positionsReply,
  queueCountOn,
} from '../catalog.ts';
import { allOf, type MasterSession, script, textReply } from '../master-session.ts';

export type ChangingTopic = Topic & { readonly change: QueueChange };
export type SessionOf = (key: GroupKey) => Promise<Result<MasterSession>>;
export type SurveyedMaster = { readonly session: MasterSession; readonly streams: readonly FoundStream[] };

export type QueueSurvey = {
  readonly session: MasterSession;
  readonly group: GroupKey;
  readonly queue: number;
  readonly key: string;
  readonly length: number;
  /** The topic will not have this queue after the change. */
  readonly isRetiring: boolean;
  /** The consumer groups that have not acknowledged all of its messages. */
  readonly unfinished: readonly string[];
  /**
   * Progress relative to the queue's cut, its last entry before the change; null if none is recorded. `unfinished`
   * names the consumer groups with unacknowledged messages up to the cut, `passed` those that may read beyond it.
   */
  readonly cut: { readonly unfinished: readonly string[]; readonly passed: readonly string[] } | null;
};

export type TopicSurvey = {
  readonly consumerGroups: readonly string[];
  readonly queues: readonly QueueSurvey[];
  /** The consumer groups that have dead letters on a broker group that the topic leaves. */
  readonly withDeadLetters: readonly string[];
};

export const mastersOf = (topic: Topic, sessionOf: SessionOf): Promise<Result<SurveyedMaster[]>> =>
  allOf(
    topic.queues.map(async ({ group }) => {
      const session = await sessionOf(group);
      if (!session.ok) return session;
      const streams = await findStreams(session.value, topic);
      return streams.ok ? accepted({ session: session.value, streams: streams.value }) : streams;
    }),
  );

export const streamKeysOn = (topic: Topic, group: GroupKey): string[] =>
  Array.from({ length: queueCountOn(topic, group) }, (_, queue) =>
    streamKey(topic.cluster, topic.name, queue),
  );

async function surveyQueue(
  topic: ChangingTopic,
  consumerGroups: readonly string[],
  { session, streams }: SurveyedMaster,
  key: string,
  queue: number,
): Promise<Result<QueueSurvey>> {
  const group = session.group.key;
  const isRetiring = queue >= countsOn(topic.change.to, group).readQueues;
  const hash =
    needsCut(topic, topic.change) && session.hasKeys
      ? await session.ask(['HGETALL', cutKey(key)], z.array(textReply))
      : accepted([]);
  if (!hash.ok) return hash;
  const cut = new Map(
    hash.value.flatMap((name, at) => (at % 2 === 0 ? [[name, hash.value[at + 1]] as const] : [])),
  );
  const cutId = cut.get(CUT_FIELDS.id);
  const isRead = (isRetiring || cutId !== undefined) && streams.some((stream) => stream.key === key);
  const positions = isRead
    ? await session.ask(script(POSITIONS_SCRIPT, [key], consumerGroups), positionsReply)
    : accepted(null);
  if (!positions.ok) return positions;
  const [length = 0, , , rows = []] = positions.value ?? [];
  const open = rows.flatMap(([name, , , oldest]) => (oldest === null ? [] : { name, oldest }));
  return accepted({
    session,
    group,
    queue,
    key,
    length,
    isRetiring,
    unfinished: open.map(({ name }) => name),
    cut:
      cutId === undefined
        ? null
        : {
            unfinished: open.filter(({ oldest }) => !isLater(oldest, cutId)).map(({ name }) => name),
            passed: consumerGroups.filter((name) => cut.has(CUT_FIELDS.passedPrefix + name)),
          },
  });
}

/**
 * Reads every consumer group's progress on the topic's queues. `declared` names the groups that are declared with
 * the topic, which count even if they exist on no Stream yet.
 */
export async function surveyOf(
  topic: ChangingTopic,
  declared: readonly string[],
  sessionOf: SessionOf,
): Promise<Result<TopicSurvey>> {
  const masters = await mastersOf(topic, sessionOf);
  if (!masters.ok) return masters;
  const consumerGroups = [
    ...new Set([...declared, ...consumerGroupsOn(masters.value.flatMap(({ streams }) => streams))]),
  ];
  const queues = await allOf(
    masters.value.flatMap((master) =>
      streamKeysOn(topic, master.session.group.key).map((key, queue) =>
        surveyQueue(topic, consumerGroups, master, key, queue),
      ),
    ),
  );
  if (!queues.ok) return queues;
  // Count dead letters after the queues, or a message that a consumer moves there in between would be missed.
  const left = masters.value.filter(
    ({ session }) => countsOn(topic.change.to, session.group.key).readQueues === 0,
  );
  const counts = await allOf(
    consumerGroups.map((name) => allOf(left.map(({ session }) => countDeadLetters(session, topic, name)))),
  );
  if (!counts.ok) return counts;
  const withDeadLetters = consumerGroups.filter((_, at) => sum(counts.value[at] ?? []) > 0);
  return accepted({ consumerGroups, queues: queues.value, withDeadLetters });
}

/**
 * True if the old queues hold messages but the topic has no consumer group. Such a topic keeps its messages, and
 * their order, for its first consumer group.
 */
export const lacksReaders = ({ consumerGroups, queues }: TopicSurvey): boolean =>
  consumerGroups.length === 0 && queues.some(({ length }) => length > 0);

/** The reasons why the change cannot finish, worded for operators. */
export function obstaclesOf(topic: Topic, survey: TopicSurvey): string[] {
  const reading = survey.consumerGroups.flatMap((name) => {
    const { length } = survey.queues.filter((one) =>
      (one.isRetiring ? one : one.cut)?.unfinished.includes(name),
    );
    return length === 0 ? [] : `${name} has not finished ${counted(length, 'old queue')}`;
  });
  return [
    ...(lacksReaders(survey) ? ['the old queues hold messages, and no consumer group reads the topic'] : []),
    ...reading,
    ...survey.withDeadLetters.map(
      (name) =>
        `${name} has dead letters on a broker group that the topic leaves; resend or drop them: ${commandFor(topic, 'topic dead-letters list', name)}`,
    ),
  ];
}
