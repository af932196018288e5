/** The wording of alerts about an unknown server that pollux leaves alone: what it is, and the safest next step. */
import { LOCKED_OUT } from '../../../detection/evidence.ts';
import { unreachable } from '../../../primitives/assert.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { ServerIdentity, UnknownServer } from '../../../promotion/identity.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

export const holdingsText = ({ report, keys }: ServerIdentity): string =>
  `a ${report.role} with ${keys} ${keys === 1 ? 'key' : 'keys'}`;

export function unknownServerText(stranger: UnknownServer): string {
  switch (stranger.cause) {
    case 'otherGroup':
      return `it holds the data of group ${stranger.group}`;
    case 'otherTier':
      return `it belongs to another tier (${stranger.tier})`;
    case 'otherReplica':
      return "it holds this group's data, but not this replica's password: two servers have swapped addresses, or its users were replaced";
    case 'otherLogin':
      return 'pollux manages it under another name, or needs the login of an administrator';
    case 'unknownData':
      return "nothing shows that its data is this group's";
    case 'steeredByHand':
      return 'somebody else has set its role, and it may hold newer writes than the group';
    case 'severalServers':
      return 'several servers answer at this address';
    default:
      return unreachable(stranger);
  }
}

export const planAdvice = (group: BrokerGroup, { id }: Replica): string =>
  `See what taking it over would lose: ${commandFor(group, 'server take', id, { plan: true })}`;

export function unknownServerAdvice(group: BrokerGroup, replica: Replica, { cause }: UnknownServer): string {
  switch (cause) {
    case 'otherGroup':
      return 'Move it back to its own address: it may hold the only copy';
    case 'otherTier':
      return `If that tier has replaced this one, stop this one. If that tier is gone: ${commandFor(group, 'server take', replica.id, { plan: true })}`;
    case 'severalServers':
      return 'Make the address point to one server, without a load balancer or a round-robin name';
    case 'steeredByHand':
      return `To keep those writes, follow "Back to pollux" in docs/guides/break-glass.md. ${planAdvice(group, replica)}`;
    default:
      return planAdvice(group, replica);
  }
}

/** Why a group that was lost to another tier has no master, and the way back. */
export function lostGroupText(group: BrokerGroup): string {
  const taken = group.replicas.filter(({ stranger }) => stranger === 'otherTier').map(({ id }) => id);
  const take = commandFor(group, 'server take', taken[0] ?? 'SERVER', { plan: true });
  return (
    `Another tier has taken ${taken.join(', ')}, so these nodes name no master of ${group.key}. ` +
    `If that tier has replaced this one, stop these nodes. If that tier is gone, remove those of these servers that are gone too, and take the others back: ${take}`
  );
}

export const lockedOutText = (group: BrokerGroup, replica: Replica): string =>
  `${LOCKED_OUT}. Another server listens there, or its file was put back to an older version and it may take writes. ` +
  `This command logs in with your account, and takes the server over only if it is the group's: ${commandFor(group, 'server take', replica.id)}`;
