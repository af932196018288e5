/**
 * Finishing an upgrade. While nodes are replaced one by one, releases run side by side and each node can be rolled
 * back. Once all nodes support a feature level, that level is committed, and its features come into use. A tier below
 * {@link BASE_LEVEL} does nothing until it has reached that level.
 */
import { z } from 'zod';
import type { NodeName } from '../../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { TRIMMING_LEVEL } from '../earlier/stored-states.ts';
import { type MetadataState, type MutableMetadata, retentionSchema } from '../state.ts';
import { BASE_LEVEL, FEATURE_LEVEL, featureLevelSchema, type Replicated } from '../state-parts.ts';

/**
 * Raises the feature level. {@link planRaise} ensures that all members support the new level, and so can
 * decode the optional fields. Those fields apply only in the command that reaches {@link TRIMMING_LEVEL}.
 */
const raiseLevelSchema = z.strictObject({
  type: z.literal('tier.raiseLevel'),
  level: featureLevelSchema,
  /** Only the logs of releases before 0.7.0 have these two settings of a new tier here, and not in `tier.bootstrap`. */
  refusesUndeclared: z.literal(true).optional(),
  enforcesGrants: z.literal(true).optional(),
  /**
   * The retention to set on all existing topics. Trimming starts at this level, so a later command could be too
   * late.
   */
  keepAcknowledgedMs: retentionSchema.shape.keepAcknowledgedMs,
});
type RaiseLevel = Replicated<typeof raiseLevelSchema>;

const isKeptByAll = ({ topics }: MetadataState, keepMs: number): boolean =>
  [...topics.values()].every(({ retention }) => retention?.keepAcknowledgedMs === keepMs);

/** Idempotent, so that an operator can retry if the answer was lost. */
function raiseLevel(store: MutableMetadata, command: RaiseLevel): Result<null> {
  const { level, refusesUndeclared = false, keepAcknowledgedMs } = command;
  if (store.featureLevel < TRIMMING_LEVEL && level >= TRIMMING_LEVEL) {
    store.refusesUndeclared = refusesUndeclared;
    store.enforcesGrants = command.enforcesGrants === true;
    if (keepAcknowledgedMs !== undefined)
      for (const [key, topic] of store.topics)
        store.topics.set(key, { ...topic, retention: { keepAcknowledgedMs } });
  } else if (keepAcknowledgedMs !== undefined && !isKeptByAll(store, keepAcknowledgedMs)) {
    return refused(
      'invalidRequest',
      'Nothing was changed: `--keep-acknowledged` sets a first retention time when an upgrade starts the trimming of Streams, and this upgrade does not start it. ' +
        'Leave the option out, and set the time of each topic with `pollux topic set TOPIC --keep-acknowledged DURATION`.',
      { field: 'keepAcknowledgedMs' },
    );
  }
  store.featureLevel = Math.max(store.featureLevel, level);
  return accepted(null);
}

export const UPGRADE_COMMANDS = [commandRule(raiseLevelSchema, raiseLevel, 'nothing')] as const;

/** Whether the state is an old release's, on which no rule may act. A node that replays an old log passes through such states. */
export const isBelowBaseLevel = ({
  tierId,
  featureLevel,
}: Pick<MetadataState, 'tierId' | 'featureLevel'>): boolean => tierId !== null && featureLevel < BASE_LEVEL;

/** Whether a raise would start the trimming of existing Streams, so that an operator has to choose their retention first. */
export const awaitsRetention = ({
  featureLevel,
  topics,
}: Pick<MetadataState, 'featureLevel' | 'topics'>): boolean =>
  featureLevel < TRIMMING_LEVEL && topics.size > 0;

export const AWAITS_RETENTION =
  'The tier serves no routes and fails nothing over until you choose how long its topics keep acknowledged messages, because this release trims them. ' +
  'Run `pollux tier upgrade finish --keep-acknowledged forever`, or give a duration such as 30d.';

export const AWAITS_RAISE =
  `This node serves no routes and fails nothing over until a leader has raised its tier to feature level ${BASE_LEVEL}. ` +
  'That needs a majority of nodes with version 0.6.0 or newer. If the others run an older release, stop all nodes, and start them with this one.';

/** A peer's release, as it stated in its last handshake. */
export type PeerRelease = {
  readonly connected: boolean;
  /** The peer's version. Null before the first connection. */
  readonly release: string | null;
  /** The highest feature level that the peer supports. Null before the first connection. */
  readonly featureLevel: number | null;
};
export type MemberRelease = PeerRelease & { readonly node: NodeName };

/** All members of the tier, this node included. */
export const memberReleases = (
  { members }: Pick<MetadataState, 'members'>,
  self: { readonly node: NodeName; readonly release: string },
  peers: ReadonlyMap<NodeName, PeerRelease>,
): readonly MemberRelease[] =>
  [...members.keys()].map((node) => {
    if (node === self.node) return { ...self, connected: true, featureLevel: FEATURE_LEVEL };
    const { connected = false, release = null, featureLevel = null } = peers.get(node) ?? {};
    return { node, connected, release, featureLevel };
  });

const namesOf = (members: readonly MemberRelease[]): string => members.map(({ node }) => node).join(', ');

/**
 * The command that raises the tier to the highest level among its members, or a refusal that names the
 * members that prevent it.
 */
export function planRaise(members: readonly MemberRelease[]): Result<RaiseLevel> {
  const level = Math.max(0, ...members.map(({ featureLevel }) => featureLevel ?? 0));
  const older = members.filter(({ featureLevel }) => featureLevel !== null && featureLevel < level);
  if (older.length > 0) {
    return refused(
      'memberOutdated',
      `An older release runs on ${namesOf(older)}. Replace it, then run \`pollux tier upgrade finish\`.`,
    );
  }
  const away = members.filter(({ connected }) => !connected);
  if (away.length > 0) {
    return refused(
      'memberUnreachable',
      `The node that was asked has no connection to ${namesOf(away)}, and cannot tell which release runs there. ` +
        'Start it or restore the connection, then run `pollux tier upgrade finish`.',
    );
  }
  return accepted({ type: 'tier.raiseLevel', level });
}

/** Whether the tier already uses the highest level that any member supports. */
export const isUpgraded = (
  { featureLevel }: Pick<MetadataState, 'featureLevel'>,
  members: readonly MemberRelease[],
): boolean => members.every((member) => (member.featureLevel ?? 0) <= featureLevel);
