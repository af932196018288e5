/**
 * Distinguishes pollux installations (tiers) that have the same steering secret, as after a copied configuration.
 * Each managed server has a disabled user, `pollux-tier-<id>`, that names its tier: the tier's mark. The tier gives
 * its probe connections the same name, so `CLIENT LIST` shows whether it is still running.
 */
import { PROBE_USER, TIER_MARK_PREFIX } from './access-rules.ts';
import type { Command } from './connections.ts';
import { type Stop, stop } from './outcome.ts';

/** A dead machine leaves its connections open, so a probe connection that is idle for longer is ignored. */
const PROBE_IDLE_SECONDS = 10;
const ADDRESSES_SHOWN = 3;
const TIER_ID_CHARACTERS = 64;

export const tierMark = (tierId: string): string => `${TIER_MARK_PREFIX}${tierId}`;

export const otherTierMarks = (users: readonly string[], tierId: string): readonly string[] =>
  users.filter((name) => name.startsWith(TIER_MARK_PREFIX) && name !== tierMark(tierId));

export const tierOfMark = (mark: string): string =>
  mark.slice(TIER_MARK_PREFIX.length).slice(0, TIER_ID_CHARACTERS);

/**
 * The command that names a probe connection after its pollux installation. Every user may send `HELLO`, so the
 * probe user needs no further right.
 */
export const nameProbe = (tierId: string): Command => ['HELLO', '2', 'SETNAME', tierMark(tierId)];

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
