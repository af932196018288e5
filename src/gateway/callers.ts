/** Checks callers' tokens at the tier. The gateway has the brokers' passwords, so it has to enforce the roles itself. */

import type { ConnectionOptions } from 'node:tls';
import { type Grant, grantText, hasExpired, hasPermission, rolesText } from '../core/access/roles.ts';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { fetchThrough, TlsRefusedError } from '../net/outbound/fetch.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { AdminClient } from '../sdk/admin-client.ts';
import { GATEWAY_LIMITS } from './limits.ts';

export type GatewayCaller = Grant & { readonly name: string; readonly token: string };
export type TierAccess = {
  readonly nodes: readonly string[];
  readonly nodeTls?: ConnectionOptions | undefined;
};

type KnownToken = { readonly caller: GatewayCaller; readonly confirmedMs: number };

const BEARER = /^Bearer +([\x21-\x7e]{1,512})$/i;
const CHECK_TIMEOUT_MS = 2_000;
/** A busy tier must not count as absent, so a check in the background asks once more, and waits longer. */
const PATIENT_TIMEOUT_MS = 15_000;

export class Callers {
  /** Why the nodes that run cannot be asked. Unlike an outage, that does not end by itself, so no token stays valid through it. */
  distrust: Refusal | null = null;
  readonly #tier: TierAccess;
  readonly #onRevoked: (token: string, refusal: Refusal) => void;
  readonly #fetch: typeof fetch;
  readonly #known = new BoundedMap<string, KnownToken>(GATEWAY_LIMITS.tokens);
  readonly #checks = new Map<string, Promise<Result<GatewayCaller>>>();

  /** `onRevoked` is called when the tier refuses a token: it was revoked or rotated, has expired, or was never valid. */
  constructor(tier: TierAccess, onRevoked: (token: string, refusal: Refusal) => void) {
    this.#onRevoked = onRevoked;
    this.#tier = tier;
    this.#fetch = fetchThrough(resolver, { isBackground: true, tls: tier.nodeTls });
  }

  forget({ token }: GatewayCaller): void {
    this.#known.delete(token);
  }

  /** Asks who has the token. Without a token, it only finds out whether the nodes' certificates are accepted. */
  async askTier(token: string | null, timeoutMs = CHECK_TIMEOUT_MS) {
    const refusals: string[] = [];
    const fetch: typeof globalThis.fetch = (url, init) =>
      this.#fetch(url, init).catch((error: unknown) => {
        if (error instanceof TlsRefusedError)
          refusals.push(`${new URL(String(url)).origin}: ${error.message}`);
        throw error;
      });
    const answer = await new AdminClient({ nodes: this.#tier.nodes, token, timeoutMs, fetch }).call(
      'caller',
      {},
    );
    if (answer.ok || answer.failure.kind === 'refused') this.distrust = null;
    else if (refusals.length > 0) {
      this.distrust = {
        code: 'noLeader',
        message: `This gateway cannot check tokens, because it refuses the node ${refusals[0]}.`,
      };
      this.#known.clear();
    }
    return answer;
  }

  async of(authorization: string | undefined): Promise<Result<GatewayCaller>> {
    const token = BEARER.exec(authorization ?? '')?.[1];
    if (token === undefined)
      return refused('unauthorized', 'This needs a token of the tier. Send `Authorization: Bearer <token>`.');
    return this.ofToken(token);
  }

  /** A known token is checked again in the background, so that no request waits for the tier. */
  async ofToken(token: string): Promise<Result<GatewayCaller>> {
    const { fresh, withoutTier } = GATEWAY_LIMITS.tokenMs;
    const known = this.#known.get(token);
    const ageMs = performance.now() - (known?.confirmedMs ?? Number.NEGATIVE_INFINITY);
    if (known === undefined || ageMs > withoutTier || hasExpired(known.caller, Date.now()))
      return this.#check(token);
    if (ageMs < fresh) return accepted(known.caller);
    const checking = this.#check(token);
    // After a quiet time the token may have been revoked long ago, so the request waits for a tier that answers.
    const quick =
      ageMs < 2 * fresh
        ? null
        : await Promise.race([
            checking,
            new Promise<null>((resolve) => setTimeout(resolve, CHECK_TIMEOUT_MS / 4, null)),
          ]);
    return quick !== null && !this.#known.has(token) ? quick : accepted(known.caller);
  }

  #check(token: string): Promise<Result<GatewayCaller>> {
    const underWay = this.#checks.get(token);
    if (underWay !== undefined) return underWay;
    if (!this.#known.has(token) && this.#checks.size >= GATEWAY_LIMITS.tokenChecksAtOnce)
      return Promise.resolve(
        refused('overloaded', 'Too many unknown tokens are being checked. Try again shortly.'),
      );
    const check = this.#ask(token).finally(() => this.#checks.delete(token));
    this.#checks.set(token, check);
    return check;
  }

  async #ask(token: string): Promise<Result<GatewayCaller>> {
    let answer = await this.askTier(token);
    if (!answer.ok && answer.failure.kind === 'unreachable' && this.#known.has(token))
      answer = await this.askTier(token, PATIENT_TIMEOUT_MS);
    if (this.distrust !== null) return { ok: false, refusal: this.distrust };
    const refusal = !answer.ok && answer.failure.kind === 'refused' ? answer.failure.refusal : null;
    if (!answer.ok && refusal?.code !== 'unauthorized')
      return refused('noLeader', 'No node of the tier has confirmed the token. Try again shortly.');
    this.#known.delete(token);
    const grant = answer.ok ? answer.value.token : null;
    if (grant === null) {
      const unknown = refused('unauthorized', refusal?.message ?? 'The tier does not know the token.');
      this.#onRevoked(token, unknown.refusal);
      return unknown;
    }
    if (!hasPermission(grant.role, 'join'))
      return refused(
        'notPermitted',
        `The token ${grant.name} (${grantText(grant)}) may not send or consume. That needs the role ${rolesText('join')}.`,
      );
    const caller = { ...grant, token };
    this.#known.set(token, { caller, confirmedMs: performance.now() });
    return accepted(caller);
  }
}
