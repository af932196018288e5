/**
 * Remembers the clients and brokers that have recently asked for their share of a rate limit through pollux's Java
 * library or broker hook. The weekly report, `pollux doctor` and the alert `sendsRefused` use this list.
 */
import type { HeardCaller, JavaCaller } from '../leader/session-requests.ts';
import { FairQuota, takeFairly } from '../primitives/fair-limits.ts';
import type { MetadataState } from '../state/state.ts';
import { partyOfJavaCaller } from './client-quota.ts';
import { JAVA_CALLER_LIMITS, SESSION_LIMITS } from './limits.ts';

type Heard = {
  readonly caller: JavaCaller;
  readonly party: string;
  /** The size of the caller's row. It is measured once, so that a list need not encode the rows that it leaves out. */
  readonly bytes: number;
  readonly atMs: number;
};

export class JavaCallers {
  /** The callers, keyed by client id. The map is ordered by each caller's last request, the oldest first. */
  readonly #heard = new Map<string, Heard>();
  readonly #quota = new FairQuota<string>(JAVA_CALLER_LIMITS.callers);
  readonly #state: () => MetadataState;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  note(client: string, caller: JavaCaller, nowMs: number): void {
    this.#expire(nowMs);
    const party = partyOfJavaCaller(this.#state(), caller);
    const isKnown = this.#heard.delete(client);
    const evictions = isKnown ? [] : this.#quota.evictionsFor(party);
    if (evictions === null) return;
    for (const evicted of evictions) this.#forget(evicted);
    this.#quota.set(client, party);
    const bytes = JSON.stringify({ ...caller, client, heardMsAgo: JAVA_CALLER_LIMITS.keptMs }).length;
    this.#heard.set(client, { caller, party, bytes, atMs: nowMs });
  }

  list(of: 'brokers' | 'clients', nowMs: number): HeardCaller[] {
    this.#expire(nowMs);
    const asked = [...this.#heard].filter(
      ([, { caller }]) => (caller.role === 'broker') === (of === 'brokers'),
    );
    const listed = takeFairly(
      asked,
      SESSION_LIMITS.listBytes,
      ([, { party }]) => party,
      ([, { bytes }]) => bytes,
    );
    return listed.map(([client, { caller, atMs }]) => ({ ...caller, client, heardMsAgo: nowMs - atMs }));
  }

  clear(): void {
    this.#heard.clear();
    this.#quota.clear();
  }

  #expire(nowMs: number): void {
    for (const [client, { atMs }] of this.#heard) {
      if (nowMs - atMs < JAVA_CALLER_LIMITS.keptMs) return;
      this.#forget(client);
    }
  }

  #forget(client: string): void {
    this.#heard.delete(client);
    this.#quota.delete(client);
  }
}
