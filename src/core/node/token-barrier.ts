/**
 * Makes a change of tokens effective on every node as soon as it is acknowledged. A follower may lag, and a partitioned
 * node learns of no revocation. So a listener passes a read barrier before it checks a token against the node's state.
 */
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { mayDecide } from './leader-watch.ts';
import type { NodeApi } from './node-api.ts';

/**
 * The refusal if the read barrier fails. It replaces the barrier's own, which might say that the outcome is unknown.
 * Its code `noLeader` makes clients try another node.
 */
const UNCONFIRMED = refused(
  'noLeader',
  'This node reaches no leader, so it cannot confirm the operator token; nothing was changed. Try again shortly.',
);

export class TokenBarrier {
  readonly #nodeApi: NodeApi;
  #logins = 0;

  constructor(nodeApi: NodeApi) {
    this.#nodeApi = nodeApi;
  }

  /**
   * Whether a read barrier is needed. A leader with a valid lease needs none: it has applied every acknowledged change.
   */
  isNeeded(): boolean {
    const nodeApi = this.#nodeApi;
    return !(nodeApi.isCurrent() && mayDecide(nodeApi.status(), nodeApi.state()));
  }

  /** Resolves once this node has applied every change that was acknowledged before the call, or else with a refusal. */
  async pass(): Promise<Result<null>> {
    if (!this.isNeeded()) return accepted(null);
    const isLeaseEnough = this.#nodeApi.status().role !== 'leader';
    const reply = await this.#nodeApi.submit({
      type: 'readBarrier',
      ...(isLeaseEnough ? { isLeaseEnough } : {}),
    });
    if (reply.ok) return accepted(null);
    return reply.refusal.code === 'overloaded' ? reply : UNCONFIRMED;
  }

  /**
   * The barrier for a login whose token may have been added a moment ago. Unauthenticated clients can trigger this, so
   * only a few wait at once, and the rest are checked against the state as it is.
   */
  async passForLogin(): Promise<Result<null>> {
    if (this.#logins >= LIMITS.loginsAtBarrier) return accepted(null);
    this.#logins += 1;
    try {
      return await this.pass();
    } finally {
      this.#logins -= 1;
    }
  }
}
