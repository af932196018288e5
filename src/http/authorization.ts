/**
 * Enforces the permissions of HTTP endpoints and pages. A token is checked twice: before the body is read, and again
 * when the request runs. For a change, the second check is behind a read barrier, because a body may take long to arrive,
 * and this node may not have applied a revocation yet. Reads skip the barrier, so that they work without a leader.
 */

import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { ENDPOINT_ACCESS, type EndpointName } from '../contract/endpoints.ts';
import type { Actor } from '../core/access/audit.ts';
import {
  ADMIN_GRANT,
  type Grant,
  grantText,
  hasExpired,
  hasPermission,
  PERMISSIONS,
  type Permission,
  rolesText,
} from '../core/access/roles.ts';
import { TokenBarrier } from '../core/node/token-barrier.ts';
import { PROXIED_STREAM_MS } from '../core/primitives/console-limits.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { type PermittedTopic, permit } from '../core/state/applications/grants.ts';
import type { MetadataState, OperatorToken } from '../core/state/state.ts';
import { findToken, grantOf } from '../core/state/tier/tokens.ts';
import { refuseUnknownTopic } from '../core/state/topic-view.ts';
import { actorOf } from './audit.ts';
import { type AccessSettings, type Caller, type HttpListenerPorts, OPEN_ACCESS } from './endpoint.ts';
import { grantOfUser, isFromOtherSite, userOf } from './login-proxy.ts';
import { checkFields, checkScope, checkSession, isPlanRequest } from './scopes.ts';
import { type TargetTopic, targetOf, type UnparsedRequest } from './targets.ts';

const BEARER = new RegExp(`^Bearer +(\\S{1,${LIMITS.tokenCharacters}})$`, 'i');

const REMEDY =
  'Send `Authorization: Bearer <token>`; the command line takes it from POLLUX_TOKEN, and the SDK from its option `token`.';

/** Finds the token of a request. Refusals: unauthorized, and noLeader while this node knows no token yet. */
export function authenticate(
  tokens: MetadataState['tokens'],
  authorization: string | undefined,
  wallMs: number,
): Result<OperatorToken> {
  const presented = BEARER.exec(authorization ?? '')?.[1];
  if (presented === undefined) return refused('unauthorized', `This needs a token. ${REMEDY}`);
  if (tokens.size === 0) {
    return refused(
      'noLeader',
      'This node has not received the replicated state yet; nothing was changed. Try again shortly.',
    );
  }
  const token = findToken(tokens, hash('sha256', presented));
  if (token === null)
    return refused(
      'unauthorized',
      `The token is not known to this tier, or was revoked or rotated. ${REMEDY}`,
    );
  return hasExpired(grantOf(token), wallMs)
    ? refused(
        'unauthorized',
        `The token ${token.id} has expired. An admin renews it with \`pollux tier token rotate --valid-for\`.`,
      )
    : accepted(token);
}

const checkRole = (name: string, grant: Grant, permission: Permission): Result<null> =>
  hasPermission(grant.role, permission)
    ? accepted(null)
    : refused(
        'notPermitted',
        `The token ${name} (${grantText(grant)}) may not ${PERMISSIONS[permission].meaning}. That needs the role ${rolesText(permission)}.`,
      );

/** What a request shows before its body is read. */
export type RequestHead = {
  readonly headers: IncomingHttpHeaders;
  readonly socket: { readonly remoteAddress?: string | undefined };
};

const loginAs = (id: string, grant: Grant): Result<OperatorToken> =>
  accepted({ id, sha256: '', role: 'operator', createdWallMs: 0, grant });

const ADMITTED = accepted(null);

/** A node that has lost its Raft majority, or whose tier has stopped, must still serve these, so it checks against the tokens that it knows. */
const WITHOUT_LEADER: ReadonlySet<EndpointName> = new Set(['backup', 'groupLiftFence', 'tierResume']);

type Ports = Pick<HttpListenerPorts, 'nodeApi' | 'clock' | 'guard' | 'access'>;

export class Authorization {
  readonly #ports: Ports;
  readonly #access: AccessSettings;
  readonly #barrier: TokenBarrier;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.#access = ports.access ?? OPEN_ACCESS;
    this.#barrier = new TokenBarrier(ports.nodeApi);
  }

  /** Whether this node gives the permission to callers without a token. */
  isOpen(permission: Permission): boolean {
    const { anonymous } = PERMISSIONS[permission];
    return anonymous === 'always' || (anonymous === 'whileReadsAreOpen' && !this.#access.readsNeedToken);
  }

  /**
   * Decides whether the body may be read. It returns no promise for a valid token, because routes are the hot path. An
   * unknown token is checked again behind a read barrier, as it may be new.
   */
  admit(permission: Permission, head: RequestHead): Result<null> | Promise<Result<null>> {
    if (this.isOpen(permission)) return ADMITTED;
    const token = this.#tokenOf(head);
    if (token.ok) return this.#admitToken(token.value, permission);
    if (!BEARER.test(head.headers.authorization ?? '')) return token;
    return this.#barrier.passForLogin().then((passed) => {
      const again = passed.ok ? this.#tokenOf(head) : passed;
      return again.ok ? this.#admitToken(again.value, permission) : again;
    });
  }

  /** Whether an admitted stream may stay open: its token may have been revoked, or may have expired. */
  isStillAdmitted(permission: Permission, head: RequestHead, openMs: number): boolean {
    if (this.isOpen(permission)) return true;
    const token = this.#tokenOf(head);
    // A proxy's login has no stored token, and so no hash.
    return token.ok && (token.value.sha256 !== '' || openMs < PROXIED_STREAM_MS);
  }

  /** Calls `work` with the caller and the topic that was checked, in the same turn of the event loop that validated the token. */
  async run<Outcome>(
    name: EndpointName,
    request: RequestHead & UnparsedRequest,
    work: (caller: Caller | null, topic: Result<PermittedTopic>) => Promise<Outcome>,
  ): Promise<Outcome | Extract<Result<never>, { readonly ok: false }>> {
    const access = ENDPOINT_ACCESS[name];
    const permission =
      (isPlanRequest(name, request.body) ? access.planPermission : null) ?? access.permission;
    const hasToken = BEARER.test(request.headers.authorization ?? '');
    // Brokers' heartbeats skip the read barrier. A node that refused them during an election would report a living
    // broker as silent.
    if (PERMISSIONS[permission].anonymous === 'never' && permission !== 'register') {
      const passed = await this.#barrier.pass();
      if (!passed.ok && !WITHOUT_LEADER.has(name)) return passed;
    }
    // These reads need no token, but show more to its holder: a token that was just added, a webhook's whole URL, and an owner's plan.
    const isConfirmed =
      !hasToken ||
      (name !== 'caller' && name !== 'applicationGet' && name !== 'applicationPlan') ||
      (await this.#barrier.passForLogin()).ok;
    const token = this.#tokenOf(request);
    // A session whose token was revoked must not go on without one, where no scope binds it.
    const needsValidToken =
      name === 'caller' || (name === 'clientSession' && this.#ports.nodeApi.state().enforcesGrants);
    if (!token.ok && (!this.isOpen(permission) || (needsValidToken && hasToken))) return token;
    const caller = token.ok ? this.#callerOf(token.value, request) : null;
    const target = targetOf(name, request, this.#ports.nodeApi.state());
    const verdict = this.#check(name, permission, caller, request, target);
    if (!verdict.ok) return verdict;
    const topic =
      target.topic === null
        ? refuseUnknownTopic(target.cluster, target.topicName)
        : permit(target.topic, verdict);
    return work(isConfirmed || name === 'caller' ? caller : null, topic);
  }

  #check(
    name: EndpointName,
    permission: Permission,
    caller: Caller | null,
    request: RequestHead & UnparsedRequest,
    target: TargetTopic,
  ): Result<null> {
    const proven = permission === 'join' ? checkSession(request, this.#access) : ADMITTED;
    const isOpen = this.isOpen(permission);
    // A token's scope binds its session even where sessions need no token, because a gateway relies on that refusal.
    const isBound =
      name === 'clientSession' || (permission === 'join' && this.#ports.nodeApi.state().enforcesGrants);
    if (caller === null || (isOpen && !isBound)) return proven;
    const role = isOpen ? ADMITTED : checkRole(caller.token.id, caller.grant, permission);
    const scope = role.ok
      ? checkScope(name, permission, caller, request, this.#ports.nodeApi.state(), target)
      : role;
    const fields = scope.ok ? checkFields(name, permission, caller, request) : scope;
    return fields.ok ? proven : fields;
  }

  #admitToken(token: OperatorToken, permission: Permission): Result<null> | Promise<Result<null>> {
    const { rates } = this.#ports.guard;
    const excess = rates.takeForToken(token.id);
    if (excess !== null) return rates.pause().then(() => refused('rateLimited', excess));
    return checkRole(token.id, grantOf(token), permission);
  }

  /** Who sends the request, for the audit log. */
  actorOf(head: RequestHead): Actor {
    const { headers, socket } = head;
    const token = this.#tokenOf(head);
    const actor = actorOf(token.ok ? this.#callerOf(token.value, head) : null, socket.remoteAddress);
    return {
      ...actor,
      who: actor.who ?? (userOf(this.#access.loginProxy, headers, socket.remoteAddress) || null),
    };
  }

  /** A proxy's login stands in for a token. No token's name has a space, so the two cannot be confused. */
  #tokenOf({ headers, socket }: RequestHead): Result<OperatorToken> {
    const { nodeApi, clock } = this.#ports;
    const { loginProxy: proxy } = this.#access;
    const mayLogIn = proxy !== null && proxy.roles.length > 0 && !BEARER.test(headers.authorization ?? '');
    const user = mayLogIn ? userOf(proxy, headers, socket.remoteAddress) : '';
    if (mayLogIn && user !== '') {
      const grant = grantOfUser(proxy, user, headers);
      return grant.ok ? loginAs(`${user} (login proxy)`, grant.value) : grant;
    }
    const token = authenticate(nodeApi.state().tokens, headers.authorization, clock.now().wallMs);
    return !token.ok && this.#access.isForDevelopment && !isFromOtherSite([], headers)
      ? loginAs('developer', ADMIN_GRANT)
      : token;
  }

  /** If the user of a login proxy presents a token, the history names both, and the token decides the rights. */
  #callerOf(token: OperatorToken, { headers, socket }: RequestHead): Caller {
    const user = token.sha256 === '' ? '' : userOf(this.#access.loginProxy, headers, socket.remoteAddress);
    return { token, grant: grantOf(token), by: user === '' ? token.id : `${user} (${token.id})` };
  }
}
