/**
 * Distinguishes pollux installations (tiers) that have the same steering secret, as after a copied configuration.
 * Each managed server has a disabled user, `pollux-tier-<id>`, that names its tier: the tier's mark. The tier gives
 * its probe connections the same name, so `CLIENT LIST` shows whether it is still running.
 *
 * A recovered or restored tier also leaves its rank, signed by an HMAC under the steering secret, in a further mark:
 *
 *   pollux-tier-<id>:<origin>:<epoch>:server:<signature>   bound: the signature also covers the group and the server
 *   pollux-tier-<id>:<origin>:<epoch>:<signature>          unbound: left by 0.5.0 and 0.6.0, and only read
 */

import { createHmac } from 'node:crypto';
import type { ReplicaRef } from '../core/detection/evidence.ts';
import type { ControllingTier } from '../core/state/groups/accounts.ts';
import { succeeds } from '../core/state/tier/succession.ts';
import { type TierRank, tierRankSchema } from '../core/state/tier/succession-state.ts';
import { PROBE_USER, sessionOrderOf, TIER_MARK_PREFIX } from './access-rules.ts';
import type { RedisCommand } from './connections.ts';
import { type Stop, stop } from './outcome.ts';

/** A dead machine leaves its connections open, so a probe connection that is idle for longer is ignored. */
export const PROBE_IDLE_SECONDS = 10;
const ADDRESSES_SHOWN = 3;
const TIER_ID_CHARACTERS = 64;
const SIGNATURE_CHARACTERS = 32;

export const tierMark = (tierId: string): string => `${TIER_MARK_PREFIX}${tierId}`;

export const tierOfMark = (mark: string): string =>
  mark.slice(TIER_MARK_PREFIX.length).replace(/:.*/s, '').slice(0, TIER_ID_CHARACTERS);

export const otherTierMarks = (users: readonly string[], tierId: string): readonly string[] =>
  users.filter((name) => name.startsWith(TIER_MARK_PREFIX) && tierOfMark(name) !== tierId);

const signatureOf = (steeringSecret: string, text: string): string =>
  createHmac('sha256', steeringSecret).update(text).digest('hex').slice(0, SIGNATURE_CHARACTERS);

const rankText = ({ id, origin, epoch }: TierRank): string => `${tierMark(id)}:${origin}:${epoch}`;
const boundPrefix = (rank: TierRank): string => `${rankText(rank)}:server:`;

const unboundMark = (steeringSecret: string, rank: TierRank): string =>
  `${rankText(rank)}:${signatureOf(steeringSecret, `pollux-rank:${rankText(rank)}`)}`;

export function boundMark(steeringSecret: string, { group, replica }: ReplicaRef, rank: TierRank): string {
  const signed = JSON.stringify(['pollux-rank-on-server', rankText(rank), group, replica]);
  return `${boundPrefix(rank)}${signatureOf(steeringSecret, signed)}`;
}

/** The marks that this server of this tier carries. */
export function ownMarks(
  steeringSecret: string,
  server: ReplicaRef,
  { id, succession }: ControllingTier,
): readonly string[] {
  if (succession === undefined) return [tierMark(id)];
  const { rank } = succession;
  return [tierMark(id), boundMark(steeringSecret, server, rank)];
}

/** The ranks that those marks prove on this server, the highest first. */
export function provenRanks(
  steeringSecret: string,
  server: ReplicaRef,
  marks: readonly string[],
): TierRank[] {
  const ranks = marks.flatMap((mark) => {
    const [id, origin, epoch] = mark.slice(TIER_MARK_PREFIX.length).split(':');
    const { data: rank } = tierRankSchema.safeParse({ id, origin, epoch: Number(epoch) });
    if (rank === undefined) return [];
    // If the tier has left a bound mark, only that one counts. So a file that was copied from another server proves nothing.
    const isBound = marks.some((other) => other.startsWith(boundPrefix(rank)));
    const valid = isBound ? boundMark(steeringSecret, server, rank) : unboundMark(steeringSecret, rank);
    return mark === valid ? [rank] : [];
  });
  return ranks.sort((one, other) => other.epoch - one.epoch);
}

/**
 * Whether a server with these users belongs to a predecessor, and may be taken from it without an operator. A server
 * that was away is retained, so it keeps whatever the predecessor has let it write. Any other server would be resynced,
 * so it is taken only if the mark comes from its configuration file, and nobody has controlled the process.
 */
export function isInherited(
  steeringSecret: string,
  server: ReplicaRef,
  { id, succession }: ControllingTier,
  users: readonly string[],
): boolean {
  const marks = otherTierMarks(users, id);
  if (succession === undefined || marks.length === 0) return false;
  const outranked = provenRanks(steeringSecret, server, marks).filter((rank) =>
    succeeds(succession.rank, rank),
  );
  const predecessors = [...succession.predecessors, ...outranked.map((rank) => rank.id)];
  if (!marks.every((mark) => predecessors.includes(tierOfMark(mark)))) return false;
  return succession.wasAway || users.every((name) => sessionOrderOf(name) === null);
}

/**
 * The command that names a probe connection after its pollux installation. Every user may send `HELLO`, so the
 * probe user needs no further right.
 */
export const nameProbe = (tierId: string): RedisCommand => ['HELLO', '2', 'SETNAME', tierMark(tierId)];

export type RecentProbe = {
  readonly address: string;
  /** The mark of the probing node's tier. It is empty if the connection has no name. */
  readonly name: string;
  /** The connection's last probe is less than this old. Redis counts idle time in whole seconds. */
  readonly withinMs: number;
};

/** The connections in an answer to `CLIENT LIST` on which a node has probed the server lately. */
export const recentProbes = (clientList: string): RecentProbe[] =>
  clientList.split('\n').flatMap((line) => {
    if (!line.includes(` user=${PROBE_USER} `)) return [];
    const field = (name: string): string => new RegExp(` ${name}=(\\S{0,100})`).exec(line)?.[1] ?? '';
    const idleSeconds = Math.max(0, Number(field('idle')));
    const isProbing = field('cmd') === 'info' && idleSeconds <= PROBE_IDLE_SECONDS;
    const probe = { address: field('addr'), name: field('name'), withinMs: (idleSeconds + 1) * 1_000 };
    return isProbing ? [probe] : [];
  });

export const addressesOfProbes = (probes: readonly RecentProbe[]): string =>
  probes
    .slice(0, ADDRESSES_SHOWN)
    .map(({ address }) => address)
    .join(', ');

/**
 * A refusal if the answer to `CLIENT LIST` shows probes of another pollux installation (tier). A probe without
 * a name counts as another tier's.
 */
export function refuseLivingTier(clientList: string, tierId: string): Stop | null {
  const probes = recentProbes(clientList).filter(({ name }) => name !== tierMark(tierId));
  if (probes.length === 0) return null;
  return stop(
    'refused',
    'otherTier',
    `another tier manages this server, and probes it from ${addressesOfProbes(probes)}. Release the group there, or stop all nodes of that tier and wait ${PROBE_IDLE_SECONDS} s`,
  );
}
