/** What the snapshots and backups of earlier releases lack, and what takes its place. */
import { LIMITS } from '../../primitives/limits.ts';
import type { FieldName, MetadataState, Topic } from '../state.ts';

/** The feature level that began to trim acknowledged messages from Streams. */
export const TRIMMING_LEVEL = 5;

/**
 * The feature level that added each field of the state. The first release has all fields that are not listed. A snapshot
 * of a lower level lacks the field, which is then read as empty. A node also writes such snapshots until its tier is
 * raised, because it may be rolled back to a release that cannot read the field.
 */
export const EARLIER_FIELD_LEVELS: { readonly [Name in FieldName]?: number } = {
  featureLevel: 1,
  restoredEpoch: 2,
  releases: 3,
  refusesUndeclared: 5,
  evacuatedSets: 6,
  reportRows: 6,
  reports: 6,
  schedules: 6,
  applications: 7,
  declaredTopics: 7,
  externalClusters: 7,
  lanes: 7,
  notices: 7,
  orderedTopics: 7,
  requiresApplication: 7,
  rocketmqQueueChanges: 7,
  serviceHosts: 7,
  settledLetters: 7,
  silences: 7,
  topicRemovals: 7,
  enforcesGrants: 8,
  requests: 8,
  requiresApproval: 8,
  orphanedTopics: 9,
  predecessors: 10,
  successor: 10,
};

/** Whether a snapshot of this state has the format of the first release, which knows no feature levels. */
export const hasOriginalFormat = ({ featureLevel }: MetadataState): boolean => featureLevel === 0;

/**
 * A topic of the backup `saved`, as it is restored. If the backup predates trimming, applications may rely on the topic's old
 * messages. So a missing topic is never trimmed, and the `present` one keeps its retention.
 */
export function upgradedTopic(saved: MetadataState, topic: Topic, present: Topic | undefined): Topic {
  if (saved.featureLevel >= TRIMMING_LEVEL) return topic;
  const retention =
    present === undefined ? { keepAcknowledgedMs: LIMITS.longestRetentionMs } : present.retention;
  return { ...topic, ...(retention && { retention }) };
}
