/** What the tier knows about the archive's consumer group. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { RouteAnswer } from '../../contract/routes.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { SampledEnds } from './chain-judge.ts';

export type GroupView = AnswerOf<'consumerGroupPositions'>;

/** Rejects with an ArchiveError if no node answers, or if the request is refused. */
export type AskTier = () => Promise<GroupView>;

/** Returns null while the tier has no current sample of all the topic's masters. */
export function observationOf(
  { positions, unsampledGroups }: GroupView['topics'][number],
  { groups, external }: RouteAnswer,
  askedWallMs: number,
): SampledEnds | null {
  // A route does not name the broker sets behind RocketMQ's proxies, so any master of the cluster may be one of them.
  const lacksSample = unsampledGroups.some(
    (name) => external !== undefined || groups.some(({ group }) => group === name),
  );
  if (positions === null || lacksSample) return null;
  const { patienceMs } = ARCHIVE_LIMITS.proof;
  const ofKinds = (external?.clusters ?? []).map(({ kind }) => patienceMs[kind]);
  return { positions, askedWallMs, patienceMs: Math.max(patienceMs.streams, ...ofKinds) };
}
