/**
 * Connections that logged in with a token. A login lasts as long as its token: the connection ends once the token has
 * expired, or is revoked or rotated. An operator's token is confirmed with the leader before each command that uses the
 * operator's role. For all other commands a token of any role is judged by this node's state alone, so that clients find
 * their masters and keep their subscriptions while there is no leader.
 */
import { hash } from 'node:crypto';
import { hasExpired, hasPermission, type Permission } from '../core/access/roles.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { findToken, grantOf, isTokenValid } from '../core/state/tier/tokens.ts';
import {
  NOT_CURRENT,
  type SentinelCall,
  type SentinelCommand,
  type SentinelListenerView,
  sendAway,
} from './commands/command.ts';
import { error, type SentinelReply } from './reply.ts';
import type { SentinelUser } from './users.ts';

const REVOKED = error('NOAUTH the token of this connection has expired, or was revoked or rotated');

/** True if the user logged in with a token that is no longer valid by this node's applied state. */
export const isRevoked = ({ nodeApi, clock }: SentinelListenerView, { token }: SentinelUser): boolean =>
  token !== undefined &&
  (!isTokenValid(nodeApi.state(), token) || hasExpired(grantOf(token), clock.now().wallMs));

/** True if a word could be an operator's token, or a token that this node does not know yet. */
const mayNeedLeader = ({ listener, words }: SentinelCall): boolean =>
  words.some((word) => {
    if (word.length < LIMITS.shortestSecretCharacters || listener.users.hasPassword(word)) return false;
    const token = findToken(listener.nodeApi.state().tokens, hash('sha256', word));
    return token === null || hasPermission(grantOf(token).role, 'operate');
  });

/** Whether only operators may call the command, or it gives them access to other users and their connections. */
function usesOperatorRole({ name }: SentinelCommand, permission: Permission, call: SentinelCall): boolean {
  if (permission === 'operate' || name === 'acl') return true;
  return name === 'client' && /^(list|kill)$/i.test(call.words[0] ?? '');
}

/** Runs a command. If it depends on an operator's role, the node first catches up with all committed token changes. */
export function runWithCurrentTokens(
  command: SentinelCommand,
  permission: Permission,
  call: SentinelCall,
): SentinelReply | Promise<SentinelReply> {
  const { listener, user } = call;
  const { tokenBarrier, nodeApi } = listener;
  if (permission === 'none') {
    const waits = nodeApi.isCurrent() && tokenBarrier.isNeeded() && mayNeedLeader(call);
    return waits ? tokenBarrier.passForLogin().then(() => command.run(call)) : command.run(call);
  }
  if (user.token === undefined) return command.run(call);
  const run = (permitted = call): SentinelReply | Promise<SentinelReply> =>
    isRevoked(listener, user) ? sendAway(call, REVOKED) : command.run(permitted);
  if (user.operator === null) return run();
  // The command runs without the role, so that it cannot use one that the leader has not confirmed.
  if (!usesOperatorRole(command, permission, call))
    return run({ ...call, user: { ...user, operator: null } });
  if (!tokenBarrier.isNeeded()) return run();
  if (!nodeApi.isCurrent()) return sendAway(call, NOT_CURRENT);
  return tokenBarrier.pass().then((passed) => (passed.ok ? run() : sendAway(call, NOT_CURRENT)));
}
