/** The lost IDCs, for the rules that treat the consumers there as lost too. */
import type { SiteName } from '../primitives/identifiers.ts';
import type { Alert } from './board.ts';
import { lostIdcsIn } from './consequences.ts';

/** `agoMs` is the age of the alert `idcLost`. */
export type IdcLoss = { readonly idc: SiteName; readonly agoMs: number };

/**
 * By default, RocketMQ hands a silent member's queues to the others within 150 s, and other brokers do so sooner. A member
 * that is still listed after this time is alive, although the nodes and servers of its IDC are not.
 */
export const RECENT_LOSS_MS = 180_000;

export const idcLossesIn = (alerts: readonly Alert[], wallMs: number): IdcLoss[] =>
  [...lostIdcsIn(alerts)].map(([idc, { sinceWallMs }]) => ({
    idc,
    agoMs: Math.max(0, wallMs - sinceWallMs),
  }));

type Placed = { readonly idc: string | null };

/** Whether the member is in an IDC that was lost so recently that brokers may still list its dead consumers. */
export const isLostMember = (member: Placed, losses: readonly IdcLoss[]): boolean =>
  losses.some(({ idc, agoMs }) => idc === member.idc && agoMs < RECENT_LOSS_MS);

/** Leaves out the members in a lost IDC. If no other member remains, all stay, because some of them may be alive. */
export function survivingMembers<Member extends Placed>(
  members: readonly Member[],
  losses: readonly IdcLoss[],
): readonly Member[] {
  const survivors = members.filter((member) => !isLostMember(member, losses));
  return survivors.length > 0 ? survivors : members;
}
