/**
 * Who may call an endpoint that needs an operator token. The token is judged twice: before the body is read, and again when
 * the request is carried out. A body may take long, and the node may not have heard of a revocation yet.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { ENDPOINTS, type Endpoint } from '../contract/endpoints.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import { TokenBarrier } from '../core/node/token-barrier.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { MetadataState } from '../core/state/state.ts';

const BEARER = new RegExp(`^Bearer +(\\S{1,${LIMITS.tokenCharacters}})$`, 'i');

const REMEDY =
  'Send `Authorization: Bearer <operator token>`; the first start of the tier made one, and the command line takes it from POLLUX_TOKEN.';

/**
 * Finds the operator's token and returns its id, which records name as the author. The replicated state holds the SHA-256
 * of each token. All of them are compared in constant time, so that the duration reveals nothing. Refusals: unauthorized,
 * and noLeader while this node knows no token yet, because it has just started.
 */
export function authorize(
  tokens: MetadataState['tokens'],
  authorization: string | undefined,
): Result<{ readonly by: string }> {
  const presented = BEARER.exec(authorization ?? '')?.[1];
  if (presented === undefined) {
    return refused('unauthorized', `This needs an operator token. ${REMEDY}`);
  }
  if (tokens.size === 0) {
    return refused(
      'noLeader',
      'This node does not know the tier yet; nothing was changed. Try again shortly.',
    );
  }
  const hash = createHash('sha256').update(presented, 'utf8').digest();
  let by: string | null = null;
  for (const token of tokens.values()) {
    const stored = Buffer.from(token.sha256, 'hex');
    if (stored.length === hash.length && timingSafeEqual(stored, hash)) by = token.id;
  }
  return by === null
    ? refused(
        'unauthorized',
        `The operator token is not known to this tier, or was revoked or rotated. ${REMEDY}`,
      )
    : accepted({ by });
}

export class Authorization {
  readonly #nodeApi: NodeApi;
  readonly #barrier: TokenBarrier;

  constructor(nodeApi: NodeApi) {
    this.#nodeApi = nodeApi;
    this.#barrier = new TokenBarrier(nodeApi);
  }

  /** Whether the body may be read. A token that this node does not know may have been added a moment ago. */
  async admit(header: string | undefined): Promise<Result<unknown>> {
    const known = authorize(this.#nodeApi.state().tokens, header);
    if (known.ok || !BEARER.test(header ?? '')) return known;
    const passed = await this.#barrier.passForLogin();
    return passed.ok ? authorize(this.#nodeApi.state().tokens, header) : passed;
  }

  /** Calls `work` with the id of the token, in the turn that found it valid. The id is empty where no token is needed. */
  async run<Outcome>(
    endpoint: Endpoint,
    header: string | undefined,
    work: (by: string) => Promise<Outcome>,
  ): Promise<Outcome | Extract<Result<never>, { readonly ok: false }>> {
    if (!endpoint.needsToken) return work('');
    // A heartbeat is evidence. A node that refused it during an election would then testify that the broker was silent.
    const passed = endpoint === ENDPOINTS.heartbeat ? accepted(null) : await this.#barrier.pass();
    // The last node of a lost tier has to give its backup, by the tokens that it knows.
    if (!passed.ok && endpoint !== ENDPOINTS.backup) return passed;
    const operator = authorize(this.#nodeApi.state().tokens, header);
    return operator.ok ? work(operator.value.by) : operator;
  }
}
