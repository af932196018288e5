/**
 * The cool-down after an automatic failover, for groups and broker sets alike. On a flapping network, or under a load that
 * stalls every master, a live master looks silent again and again. So a master that has just taken over has to be silent for
 * longer before it is replaced, and for twice as long after each further failover in a row.
 *
 * The cool-down never forbids a failover. Every failover is lossless, so one that comes too soon costs a short interruption,
 * while a long wait costs an outage. A process that has ended and an IDC that is lost are new faults, and do not wait at all.
 */
import { pauseMs } from '../primitives/instant.ts';
import { GROUP_DEFAULTS } from '../primitives/limits.ts';
import { startsCooldown } from '../state/groups/failover.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';

const SILENCE_MS = { first: 5_000, longest: 20_000 } as const;

type Move = { readonly wallMs: number; readonly isAutomatic: boolean };

/** `moves` are the master's changes, oldest first. Returns 0 outside a cool-down. */
function silenceAfter(moves: readonly Move[], cooldownMs: number, wallMs: number): number {
  let inARow = 0;
  let laterWallMs = wallMs;
  for (const move of moves.toReversed()) {
    if (!move.isAutomatic || laterWallMs - move.wallMs >= cooldownMs) break;
    inARow += 1;
    laterWallMs = move.wallMs;
  }
  return inARow === 0 ? 0 : Math.min(pauseMs(SILENCE_MS, inARow), cooldownMs);
}

/** How long the group's master has to be silent before it is replaced, or 0 if its detection time applies. */
export function cooldownSilenceOfGroup(
  { history }: Pick<MetadataState, 'history'>,
  { key, cooldown, cooldownMs }: BrokerGroup,
  wallMs: number,
): number {
  if (cooldown === null) return 0;
  const earlier = history
    .filter(({ id, group, outcome }) => group === key && outcome === 'completed' && id !== cooldown.recordId)
    .map(({ steps, reason }) => ({ wallMs: steps[0]?.wallMs ?? 0, isAutomatic: startsCooldown(reason) }));
  return silenceAfter([...earlier, { wallMs: cooldown.sinceWallMs, isAutomatic: true }], cooldownMs, wallMs);
}

/** The same for a broker set, whose cool-down has the default length of a group's. */
export function cooldownSilenceOfSet(
  { brokerSetHistory }: Pick<MetadataState, 'brokerSetHistory'>,
  set: Pick<BrokerSet, 'name'>,
  wallMs: number,
): number {
  const moves = brokerSetHistory
    .filter(({ name, to }) => name === set.name && to !== null)
    .map((record) => ({ wallMs: record.wallMs, isAutomatic: record.reason === 'masterLost' }));
  return silenceAfter(moves, GROUP_DEFAULTS.cooldownMs, wallMs);
}
