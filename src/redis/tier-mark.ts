/**
 * Distinguishes pollux installations (tiers) that have the same steering secret, as after a copied configuration.
 * Each managed server has a disabled user, `pollux-tier-<id>`, that names its tier: the tier's mark. The tier gives
 * its probe connections the same name, so `CLIENT LIST` shows whether it is still running.
 *
 * A recovered or restored tier adds a second mark, `pollux-tier-<id>:<origin>:<epoch>:<signature>`: its rank. The
 * signature is an HMAC under the steering secret, so the administrator of one server cannot stop a whole tier. Older
 * releases take the rank mark for the mark of another tier, and leave the server alone.
 */

import { createHmac } from 'node:crypto';
import type { ControllingTier } from '../core/state/groups/accounts.ts';
import { succeeds } from '../core/state/tier/succession.ts';
import { type TierRank, tierRankSchema } from '../core/state/tier/succession-state.ts';
import { PROBE_USER, sessionOrderOf, TIER_MARK_PREFIX } from './access-rules.ts';
import type { RedisCommand } from './connections.ts';
import { type Stop, stop } from './outcome.ts';

/** A dead machine leaves its connections open, so a probe connection that is idle for longer is ignored. */
const PROBE_IDLE_SECONDS = 10;
const ADDRESSES_SHOWN = 3;
const TIER_ID_CHARACTERS = 64;
const SIGNATURE_CHARACTERS = 32;

export const tierMark = (tierId: string): string => `${TIER_MARK_PREFIX}${tierId}`;

export const tierOfMark = (mark: string): string =>
  mark.slice(TIER_MARK_PREFIX.length).replace(/:.*/s, '').slice(0, TIER_ID_CHARACTERS);

export const otherTierMarks = (users: readonly string[], tierId: string): readonly string[] =>
  users.filter((name) => name.startsWith(TIER_MARK_PREFIX) && tierOfMark(name) !== tierId);

function rankMark(steeringSecret: string, { id, origin, epoch }: TierRank): string {
  const signed = `${tierMark(id)}:${origin}:${epoch}`;
  const signature = createHmac('sha256', steeringSecret).update(`pollux-rank:${signed}`).digest('hex');
  return `${signed}:${signature.slice(0, SIGNATURE_CHARACTERS)}`;
}

/** The marks that a server of this tier carries. */
export const ownMarks = (steeringSecret: string, { id, succession }: ControllingTier): readonly string[] =>
  succession === undefined ? [tierMark(id)] : [tierMark(id), rankMark(steeringSecret, succession.rank)];

/** The ranks in those marks whose signature is valid, the highest first. */
export function provenRanks(steeringSecret: string, marks: readonly string[]): TierRank[] {
  const ranks = marks.flatMap((mark) => {
    const [id, origin, epoch] = mark.slice(TIER_MARK_PREFIX.length).split(':');
    const { data: rank } = tierRankSchema.safeParse({ id, origin, epoch: Number(epoch) });
    return rank !== undefined && rankMark(steeringSecret, rank) === mark ? [rank] : [];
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
  { id, succession }: ControllingTier,
  users: readonly string[],
): boolean {
  const marks = otherTierMarks(users, id);
  if (succession === undefined || marks.length === 0) return false;
  const outranked = provenRanks(steeringSecret, marks).filter((rank) => succeeds(succession.rank, rank));
  const predecessors = [...succession.predecessors, ...outranked.map((rank) => rank.id)];
  if (!marks.every((mark) => predecessors.includes(tierOfMark(mark)))) return false;
  return succession.wasAway || users.every((name) => sessionOrderOf(name) === null);
}

/**
 * The command that names a probe connection after its pollux installation. Every user may send `HELLO`, so the
 * probe user needs no further right.
 */
export const nameProbe = (tierId: string): RedisCommand => ['HELLO', '2', 'SETNAME', tierMark(tierId)];

/**
 * A refusal if the answer to `CLIENT LIST` shows probes of another pollux installation (tier). Probes of older
 * releases have no name, and count as another tier's.
 */
export function refuseLivingTier(clientList: string, tierId: string): Stop | null {
  const addresses = clientList.split('\n').flatMap((line) => {
    if (!line.includes(` user=${PROBE_USER} `)) return [];
    const field = (name: string): string => new RegExp(` ${name}=(\\S{0,100})`).exec(line)?.[1] ?? '';
    const isProbing = field('cmd') === 'info' && Number(field('idle')) <= PROBE_IDLE_SECONDS;
    return isProbing && field('name') !== tierMark(tierId) ? [field('addr')] : [];
  });
  if (addresses.length === 0) return null;
  const from = addresses.slice(0, ADDRESSES_SHOWN).join(', ');
  return stop(
    'refused',
    'otherTier',
    `another tier manages this server, and probes it from ${from}. Release the group there, or stop all nodes of that tier and wait ${PROBE_IDLE_SECONDS} s`,
  );
}
