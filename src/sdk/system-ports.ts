/** Implements the interfaces of `ports.ts` with real clocks and sockets. */

import { hash, randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { sessionAssignmentSchema } from '../contract/sessions.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { SessionAssignment } from '../core/streams/session-messages.ts';
import { provenSessionId, SESSION_SECRET_HEADER } from '../core/streams/session-proof.ts';
import { SDK_LIMITS } from './limits.ts';
import { askNode, type NodeAccess, PASSING_REFUSALS, requestPartsOf } from './node-http.ts';
import { NodeList } from './node-list.ts';
import type { BrokerAnswer, BrokerLink, BrokerReply, OpenBrokerLink, TierPort, TimePort } from './ports.ts';
import { type ClientConnection, classifyError, openConnection } from './redis-connection.ts';
import type { RouteClient } from './route-client.ts';

/** With `isBackground`, timers and requests do not keep the process alive. */
type Presence = { readonly isBackground?: boolean };

/** The default application name: the npm package's name if run under npm, else the script's. */
export function defaultApplication(): string {
  const name = process.env['npm_package_name'] || basename(process.argv[1] ?? '');
  return (
    name
      .match(/\w[\w.-]*/g)
      ?.join('-')
      .slice(0, LIMITS.nameCharacters) ?? 'node'
  );
}

export const systemTime = ({ isBackground = false }: Presence = {}): TimePort => ({
  now: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }),
  random: Math.random,
  after: (delayMs, action) => {
    // A timer takes at least a millisecond. An immediate in the background would not wake the event loop.
    if (delayMs <= 0 && !isBackground) {
      const immediate = setImmediate(action);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(action, Math.min(delayMs, SDK_LIMITS.longestTimerMs));
    if (isBackground) timer.unref();
    return () => clearTimeout(timer);
  },
});

const SESSION_SECRET_BYTES = 16;

/**
 * The `TierPort` of one session, over HTTP. Its reports are hedged: one that is overdue at a node also goes to the next, so it
 * reaches the leader before the session expires.
 */
export function systemTier(
  options: NodeAccess & { readonly nodes: readonly string[] },
  routes: RouteClient,
  { isBackground = false }: Presence = {},
): TierPort {
  const list = new NodeList(options.nodes);
  const secret = randomBytes(SESSION_SECRET_BYTES).toString('base64url');
  const { headers, fetch } = requestPartsOf(options, isBackground);
  const question = {
    method: 'POST',
    path: `/v1/sessions?${new URLSearchParams({ cluster: routes.cluster })}`,
    schema: async () => sessionAssignmentSchema,
    headers: { ...headers, [SESSION_SECRET_HEADER]: secret },
    fetch,
  };
  return {
    sessionId: provenSessionId(hash('sha256', secret)),
    route: (topic) => routes.refresh(topic),
    report: async (report, signal) => {
      const holdMs = (turn: number): number => (turn === 0 ? report.holdMs : 0);
      let result: Result<SessionAssignment> | null = null;
      let failure = 'the report was cancelled';
      await list.search({
        signal,
        // Bypass the backoff of `NodeList`, because the session has its own.
        ask: (node, turn, over) =>
          askNode(node, {
            ...question,
            body: { ...report, holdMs: holdMs(turn) },
            timeoutMs: holdMs(turn) + SDK_LIMITS.reportTimeoutMs,
            signal: over,
          }),
        hedgeAfterMs: (turn) => holdMs(turn) + SDK_LIMITS.reportHedgeMs,
        // Stop after any refusal. Without a leader, retrying soon is better than waiting for silent nodes.
        isEnough: () => result !== null,
        isFinal: (asked) => {
          if (asked.kind === 'unreachable') {
            failure = asked.detail;
            return false;
          }
          result = asked.kind === 'answered' ? accepted(asked.answer) : { ok: false, refusal: asked.refusal };
          return result.ok || !PASSING_REFUSALS.has(result.refusal.code);
        },
      });
      return (
        result ??
        refused('noLeader', `No node answered: ${failure}. \`pollux status\` shows the tier's nodes.`)
      );
    },
  };
}

/** Opens real Redis connections. Their calls have no timeout: the caller closes a connection that stays silent. */
export const systemLinks =
  ({ password, tls }: { readonly password?: string; readonly tls?: ConnectionOptions }): OpenBrokerLink =>
  async (target) => {
    const opened = await openConnection({ ...target, password: password ?? '', tls: tls ?? null });
    if (opened.kind === 'opened') return { kind: 'answered', value: linkOver(opened.connection) };
    return opened.reply === null
      ? { kind: 'lost', detail: opened.detail }
      : { kind: 'refused', detail: opened.reply };
  };

function linkOver({ redis, close }: ClientConnection): BrokerLink {
  const answered = (value: unknown): BrokerAnswer<BrokerReply> => ({
    kind: 'answered',
    value: value as BrokerReply,
  });
  const failed = (error: unknown): BrokerAnswer<BrokerReply> => ({
    kind: classifyError(error) === 'lost' ? 'lost' : 'refused',
    detail: messageOf(error),
  });
  return {
    close,
    receivedBytes: () => redis.stream.bytesRead,
    call: ([name = '', ...words]) => {
      // Cork the socket, so that the calls of one tick are sent together.
      if (redis.stream.writableCorked === 0) {
        redis.stream.cork();
        process.nextTick(() => redis.stream.uncork());
      }
      return redis.callBuffer(String(name), words).then(answered, failed);
    },
  };
}
