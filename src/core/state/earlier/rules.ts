/**
 * Where the rules of earlier releases differ from today's. Each predicate is true while a node replays entries that such a
 * release has applied, and its name says what that release did. None is true at level 11 or above.
 */
import type { Change } from '../journal.ts';
import type { MetadataState } from '../state.ts';

type AtLevel = Pick<MetadataState, 'featureLevel'>;

const below =
  (level: number) =>
  ({ featureLevel }: AtLevel): boolean =>
    featureLevel < level;

// The tier.

/** No command was refused for the size of the state, and the history was not trimmed by its bytes. */
export const ignoredBudget = below(2);

/** The tier could hold only {@link EARLIER_TOKENS} tokens, because tokens had no roles. */
export const heldFewerTokens = below(7);
export const EARLIER_TOKENS = 256;

/** The members were those of the first command, and could be neither changed nor recovered. */
export const hadFixedMembers = below(7);

// Redis groups.

/** An adoption gave pollux's accounts the same passwords on all servers, and recorded no version for them. */
export const sharedAccounts = below(2);

/** An evacuation moved only the masters. The IDC's slaves stayed in the sync sets. */
export const leftSlavesUndrained = below(4);

/** The first activation of a restored group did not record the offset at which it began. */
export const omittedRestoreCut = below(11);

/** A history record did not say how many files of unreplicated writes a node keeps. */
export const omittedTailsKept = below(11);

// RocketMQ.

/** The NameServer's key-value configuration had the limits {@link EARLIER_KEY_VALUE_LIMITS}. */
export const heldFewerKeyValues = below(6);
export const EARLIER_KEY_VALUE_LIMITS = { namespaces: 1_024, keysPerNamespace: 10_000 } as const;

/** Any registration with a new data version ended `wipeWritePerm`, so a new topic or a failover did. */
export const endedWipeAtNewVersion = below(6);

/** A broker set did not count how often registrations rewrote its topics. */
export const omittedRewrites = below(6);

/** A restored broker set did not record the restore's epoch, and its sync state set epoch did not leap by it. */
export const ignoredRestoredEpoch = below(10);

/** An election did not record that its epoch was unclean. */
export const omittedUncleanEpoch = below(11);

/** A drill report counted no loss for an elected member of the sync state set, even if the history said "unknown". */
export const reportedUnknownLossAsNone = below(11);

/** A broker's `minInSyncReplicas` was kept when the broker registered anew, although it may have restarted. */
export const keptBrokerSettings = below(11);

// Drills and their reports.

/** A drill moved only the masters of broker groups, and none of a RocketMQ broker set. */
export const movedNoBrokerSets = below(6);

/** A drill had no report. */
export const wroteNoReports = below(6);

/** Routes kept the write permission of a broker set while its master moved, so a move did not change their revision. */
export const keptMovingSetsWritable = below(7);

/** The assumed duration of a RocketMQ move included no wait for producers and slaves. */
export const assumedUndrainedMoves = below(7);

/** A report did not mark a prediction that was only a default. */
export const omittedUnmeasuredMark = below(8);

/** A report kept the loss of a planned RocketMQ move unknown, even once the old master proved to have been closed. */
export const keptLossUnknown = below(8);

// Topics, consumer groups and applications.

/** Ending a consumer group's pause did not mark the group to be enabled again at RocketMQ's brokers. */
export const omittedWasResumed = below(7);

/** Another number of queues on the same external cluster was handled like any other change of queues. */
export const hadNoRecounts = below(8);

/** An approved grant was stored as if the owner's file listed it (`listed-grants.ts`). */
export const listedApprovedGrants = below(9);

/** The requests and approvals of a token stayed open after it was revoked or rotated. */
export const keptRequestsOfRevokedTokens = below(9);

/** A topic that lost its owner also lost its grants, and became open to everybody. */
export const openedOrphanedTopics = below(9);

/** Declarations were accepted even if their names collided at a broker. */
export const allowedNameCollisions = below(10);

/** A topic did not record the external clusters that it had left. */
export const omittedLeftClusters = below(10);

/** A topic recorded neither the broker groups that it had left, nor since when its queues are complete. */
export const omittedFormerQueues = below(10);

/** A refused transaction kept its changes to the keys of maps. Only assigned fields, such as the history, were rolled back. */
export const keptRefusedChange = (state: AtLevel, { kind }: Change): boolean =>
  below(10)(state) && kind !== 'field';
