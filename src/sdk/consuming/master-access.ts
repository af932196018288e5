/** How a member connects to a master, and what it tells its application when that fails. */
import type { RouteGroup } from '../../contract/routes.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import type { BrokerTarget } from '../ports.ts';
import type { MemberContext } from './queue-work.ts';
import { answerOf, type BrokerError, isRefusal, TimedLink } from './waiting.ts';

/**
 * A master, with the Redis user to log in as and the slave count for WAIT. pollux deletes `user` before `waitCount`
 * becomes too low for the group's write policy, so a client cannot go on with an outdated count.
 */
export type RoutedMaster = {
  readonly group: string;
  readonly epoch: number;
  readonly address: string;
  readonly user: string;
  readonly waitCount: number;
};

const DENIED = /NOPERM|ACL failure|user executing the script|unknown command/i;
export const RIGHTS = '+@stream +@hash +eval +evalsha +exists +time +wait +memory|usage ~pollux:*';

export const masterOf = ({ group, epoch, master, write }: RouteGroup): RoutedMaster | null =>
  master === null || write === null
    ? null
    : { group, epoch, address: master.address, user: write.user, waitCount: write.waitCount };

export const targetOf = (
  { settings: { username } }: MemberContext,
  { group, address, user }: RoutedMaster,
  purpose: string,
): BrokerTarget => ({
  address,
  username: username ?? user,
  // `RIGHTS` lack CLIENT SETNAME, and the server would count each denial as an error of the application.
  name: username === undefined ? `pollux-consumer-${purpose}-${group}` : null,
});

/** Connects to the master. Rejects with BrokerError. */
export async function openMaster(
  context: MemberContext,
  master: RoutedMaster,
  purpose: string,
): Promise<TimedLink> {
  const opened = await context.openLink(targetOf(context, master, purpose));
  return new TimedLink(answerOf(opened), context.time, context.times.answerMs);
}

/**
 * Whether to fall back to plain commands. A denial for the Redis user that pollux manages only means that the master
 * was deposed.
 */
export const deniesScripts = ({ settings }: MemberContext, error: BrokerError): boolean =>
  isRefusal(error, DENIED) && (settings.username !== undefined || /unknown/.test(error.message));

export function problemOf(group: string, { kind, message: detail }: BrokerError): Refusal {
  const master = `The master of ${group}`;
  if (kind === 'lost')
    return { code: 'brokerUnreachable', message: `A connection to the master of ${group} failed: ${detail}` };
  if (/WRONGPASS|NOAUTH/.test(detail))
    return {
      code: 'notPermitted',
      message: `${master} refuses the login: ${detail} A server gives this answer to a wrong \`username\` or \`password\`, and also once it is no longer the master.`,
    };
  if (DENIED.test(detail))
    return {
      code: 'notPermitted',
      message: `${master} denies a command: ${detail} A Redis user of your own needs \`${RIGHTS}\`.`,
    };
  return {
    code: /^OOM/.test(detail) ? 'brokerFull' : 'brokerRefused',
    message: `${master} answers: ${detail}`,
  };
}
