/**
 * Connections that logged in with an operator token. A login lasts as long as its token: the token is confirmed before each
 * command, and the connection ends once it is revoked or rotated.
 */
import { LIMITS } from '../core/primitives/limits.ts';
import { isTokenValid } from '../core/state/tier/tokens.ts';
import { type Call, type Command, type ListenerView, NOT_CURRENT, sendAway } from './commands/command.ts';
import { error, type Reply } from './reply.ts';
import type { SentinelUser } from './users.ts';

const REVOKED = error('NOAUTH the operator token of this connection was revoked or rotated');

/**
 * True if the user logged in with an operator token that is no longer valid. It is judged by this node's applied
 * state, without asking the leader.
 */
export const isRevoked = ({ nodeApi }: ListenerView, { operator, tokenSha256 = '' }: SentinelUser): boolean =>
  operator !== null && !isTokenValid(nodeApi.state(), { id: operator, sha256: tokenSha256 });

/**
 * True if a word could be an operator token. Applications use configured passwords, and so never wait for the
 * leader.
 */
const mayPresentToken = ({ listener, words }: Call): boolean =>
  words.some((word) => word.length >= LIMITS.shortestSecretCharacters && !listener.users.hasPassword(word));

/**
 * Runs a command. If it depends on an operator token, the node first catches up with all committed token
 * changes.
 */
export function runWithCurrentTokens(command: Command, call: Call): Reply | Promise<Reply> {
  const { listener, user } = call;
  const { tokenBarrier, nodeApi } = listener;
  if (command.needsLogin === false) {
    const waits = nodeApi.isCurrent() && tokenBarrier.isNeeded() && mayPresentToken(call);
    return waits ? tokenBarrier.passForLogin().then(() => command.run(call)) : command.run(call);
  }
  if (user.operator === null) return command.run(call);
  const run = (): Reply | Promise<Reply> =>
    isRevoked(listener, user) ? sendAway(call, REVOKED) : command.run(call);
  // PING reveals nothing, and a health check should survive an election.
  if (command.name === 'ping' || !tokenBarrier.isNeeded()) return run();
  if (!nodeApi.isCurrent()) return sendAway(call, NOT_CURRENT);
  return tokenBarrier.pass().then((passed) => (passed.ok ? run() : sendAway(call, NOT_CURRENT)));
}
