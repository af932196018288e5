/**
 * Checks operator tokens. A token is checked twice: before the body is read, and again behind a read barrier when the
 * request runs. A body may take long to arrive, and this node may not have applied a revocation yet.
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
      'This node has not received the replicated state yet; nothing was changed. Try again shortly.',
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

  /**
   * Decides whether the body may be read. An unknown token is checked again behind a read barrier, as it may be new.
   */
  async admit(header: string | undefined): Promise<Result<unknown>> {
    const known = authorize(this.#nodeApi.state().tokens, header);
    if (known.ok || !BEARER.test(header ?? '')) return known;
    const passed = await this.#barrier.passForLogin();
    return passed.ok ? authorize(this.#nodeApi.state().tokens, header) : passed;
  }

  /**
   * Calls `work` with the token's id, in the same turn of the event loop that validated the token. The id is empty if
   * no token was checked.
   */
  async run<Outcome>(
    endpoint: Endpoint,
    header: string | undefined,
    work: (by: string) => Promise<Outcome>,
  ): Promise<Outcome | Extract<Result<never>, { readonly ok: false }>> {
    if (!endpoint.needsToken) {
      // This read needs no token, but shows the whole URL of the webhook to an operator.
      const mayShowMore = endpoint === ENDPOINTS.applicationGet && BEARER.test(header ?? '');
      const reader =
        mayShowMore && (await this.#barrier.passForLogin()).ok
          ? authorize(this.#nodeApi.state().tokens, header)
          : null;
      return work(reader?.ok ? reader.value.by : '');
    }
    // Brokers' heartbeats skip the read barrier. A node that refused them during an election would report a living
    // broker as silent.
    const passed = endpoint === ENDPOINTS.heartbeat ? accepted(null) : await this.#barrier.pass();
    // A node that has lost its Raft majority must still serve these two, so it checks against the tokens that it knows.
    if (!passed.ok && endpoint !== ENDPOINTS.backup && endpoint !== ENDPOINTS.groupLiftFence) return passed;
    const operator = authorize(this.#nodeApi.state().tokens, header);
    return operator.ok ? work(operator.value.by) : operator;
  }
}
