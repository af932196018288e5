/**
 * The work of each phase of a queue change. Every step is idempotent, so a new leader or master can simply
 * repeat it.
 */

import { z } from 'zod';
import { unreachable } from '../../../../core/primitives/assert.ts';
import { countsOn } from '../../../../core/primitives/queue-counts.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { type NextTopicChangePhase, needsCut } from '../../../../core/state/tier/topic-changes.ts';
import { HIGHEST_ENTRY_ID } from '../../../../core/streams/entry-ids.ts';
import { TRIM_SCRIPT } from '../../../../core/streams/trimming.ts';
import { consumerGroupsOn } from '../catalog.ts';
import { allOf, type MasterSession, script, textReply } from '../master-session.ts';
import { type ChangeRevision, clearCuts, confirm, passCuts, seal } from './cuts.ts';
import { transferDelayed } from './delayed-transfer.ts';
import type { SurveyedMaster } from './survey.ts';
import {
  type ChangingTopic,
  lacksReaders,
  mastersOf,
  obstaclesOf,
  type QueueSurvey,
  type SessionOf,
  streamKeysOn,
  surveyOf,
  type TopicSurvey,
} from './survey.ts';

export type PhaseContext = {
  readonly topic: ChangingTopic;
  readonly revision: ChangeRevision;
  readonly declaredGroups: readonly string[];
  readonly sessionOf: SessionOf;
  /** True once no producer with the old route can still write without the master checking its route's version. */
  readonly haveProducersChangedOver: boolean;
  /** Gets the reasons why the change cannot finish yet, worded for operators. */
  readonly noteObstacles: (obstacles: readonly string[]) => void;
};

/** The next phase; null if the current one is not finished. */
type Progress = Promise<Result<NextTopicChangePhase | null>>;

/** Creates consumer groups at the first entry of these Streams, whatever `startFrom` their code sets. */
export async function createGroups(
  { session, streams }: SurveyedMaster,
  keys: readonly string[],
  names: readonly string[],
): Promise<Result<unknown>> {
  const made = await allOf(
    keys.flatMap((key) => {
      const present = consumerGroupsOn(streams.filter((stream) => stream.key === key));
      const missing = names.filter((name) => !present.includes(name));
      return missing.map((name) => session.ask(['XGROUP', 'CREATE', key, name, '0', 'MKSTREAM'], textReply));
    }),
  );
  return made.ok ? confirm(session) : made;
}

/** Creates the existing consumer groups on the new queues. */
async function prepare({ topic, sessionOf }: PhaseContext): Progress {
  const masters = await mastersOf(topic, sessionOf);
  if (!masters.ok) return masters;
  const names = consumerGroupsOn(masters.value.flatMap(({ streams }) => streams));
  const prepared = await allOf(
    masters.value.map((master) => {
      const { key: group } = master.session.group;
      const added = streamKeysOn(topic, group).slice(countsOn(topic.change.from, group).readQueues);
      return createGroups(master, added, names);
    }),
  );
  return prepared.ok ? accepted(needsCut(topic, topic.change) ? 'sealing' : 'draining') : prepared;
}

/**
 * Makes every master refuse writes that use the old route, and records each queue's last entry. Producers are
 * blocked during this phase. So if any master fails, the change returns to `preparing` at once, and they write to
 * the old queues again.
 */
async function sealAll({ topic, revision, sessionOf }: PhaseContext): Progress {
  const sealed = await allOf(
    topic.queues.map(async ({ group }) => {
      const session = await sessionOf(group);
      return session.ok ? seal(session.value, topic, revision, { isCut: true }) : session;
    }),
  );
  return accepted(sealed.ok ? 'draining' : 'preparing');
}

const sessionsOf = (queues: readonly QueueSurvey[]): MasterSession[] => [
  ...new Set(queues.map(({ session }) => session)),
];
const retiringOf = ({ queues }: TopicSurvey): QueueSurvey[] => queues.filter(({ isRetiring }) => isRetiring);
const isHeldUp = (survey: TopicSurvey): boolean =>
  lacksReaders(survey) ||
  survey.withDeadLetters.length > 0 ||
  retiringOf(survey).some(({ unfinished }) => unfinished.length > 0);

/**
 * Empties the queues that the change removes. It first makes their masters refuse writes that use the old route,
 * and reads the queues again last, so no message can arrive unnoticed.
 */
async function retire(step: PhaseContext, before: TopicSurvey): Progress {
  const { topic, revision, declaredGroups, sessionOf } = step;
  const retiring = retiringOf(before);
  const emptied = await allOf(
    sessionsOf(retiring).map(async (session) => {
      const own = retiring.filter((queue) => queue.session === session);
      const sealed = await seal(session, topic, revision, { isCut: false });
      const transferred = sealed.ok ? await transferDelayed(topic, session, own, sessionOf) : sealed;
      if (!transferred.ok) return transferred;
      const trim = ({ key }: QueueSurvey) =>
        session.ask(script(TRIM_SCRIPT, [key], [HIGHEST_ENTRY_ID, ...before.consumerGroups]), z.unknown());
      return allOf(own.filter(({ length }) => length > 0).map(trim));
    }),
  );
  const after = emptied.ok ? await surveyOf(topic, declaredGroups, sessionOf) : emptied;
  if (!after.ok) return after;
  if (isHeldUp(after.value) || retiringOf(after.value).some(({ length }) => length > 0))
    return accepted(null);
  // A failover must not bring back what was acknowledged or transferred.
  const confirmed = await allOf(sessionsOf(retiring).map(confirm));
  return confirmed.ok ? accepted('finished') : confirmed;
}

async function drain(step: PhaseContext): Progress {
  const { topic, revision } = step;
  const found = await surveyOf(topic, step.declaredGroups, step.sessionOf);
  if (!found.ok) return found;
  const survey = found.value;
  step.noteObstacles(obstaclesOf(topic, survey));
  const withCuts = survey.queues.filter(({ cut }) => cut !== null);
  if (withCuts.length > 0) {
    const isNeeded = lacksReaders(survey) || withCuts.some(({ cut }) => cut?.unfinished.length !== 0);
    const opened = isNeeded
      ? await passCuts(topic, survey, revision)
      : await allOf(sessionsOf(withCuts).map((session) => clearCuts(session, topic, revision)));
    if (!opened.ok) return opened;
    if (isNeeded) return accepted(null);
  }
  // An abort of an ordered topic's change takes effect only here, once consumers have finished the old messages.
  // Reversing earlier would overwrite each queue's record of where those messages end (its cut).
  if (topic.change.abort === 'requested') return accepted('reversed');
  if (retiringOf(survey).length === 0) return accepted('finished');
  return step.haveProducersChangedOver && !isHeldUp(survey) ? retire(step, survey) : accepted(null);
}

export function workOn(step: PhaseContext): Progress {
  const { phase } = step.topic.change;
  switch (phase) {
    case 'preparing':
      return prepare(step);
    case 'sealing':
      return sealAll(step);
    case 'draining':
      return drain(step);
    default:
      return unreachable(phase);
  }
}
