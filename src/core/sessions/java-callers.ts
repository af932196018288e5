/**
 * Remembers the clients and brokers that have recently asked for their share of a rate limit through pollux's Java
 * library or broker hook. The weekly report, `pollux doctor` and the alert `sendsRefused` use this list.
 */
import type { HeardCaller, JavaCaller } from '../leader/session-requests.ts';
import { JAVA_CALLER_LIMITS, SESSION_LIMITS } from './limits.ts';
import { FairQuota, takeFairly } from '../primitives/fair-limits.ts';
import { partyOfJavaCaller } from './client-quota.ts';
import { type MetadataState } from '../state/state.ts';

export class JavaCallers {
  /** The callers, keyed by client id. The map is ordered by each caller's last request, the oldest first. */
  readonly #heard = new Map<string, { readonly caller: JavaCaller; readonly atMs: number }>();
  readonly #quota = new FairQuota<string>();
  readonly #state: () => MetadataState;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  note(client: string, caller: JavaCaller, nowMs: number): void {
    this.#expire(nowMs);
    const party = partyOfJavaCaller(this.#state(), caller);
    const isKnown = this.#heard.delete(client);
    const evictions = isKnown ? [] : this.#quota.evictionsFor(party, 1, JAVA_CALLER_LIMITS.callers);
    if (evictions === null) return;
    for (const evicted of evictions) this.#forget(evicted);
    this.#quota.set(client, party);
    this.#heard.set(client, { caller, atMs: nowMs });
  }

  list(of: 'brokers' | 'clients', nowMs: number): HeardCaller[] {
    this.#expire(nowMs);
    const rows = [...this.#heard]
      .filter(([, { caller }]) => (caller.role === 'broker') === (of === 'brokers'))
      .map(([client, { caller, atMs }]): HeardCaller => ({ ...caller, client, heardMsAgo: nowMs - atMs }));
    return takeFairly(
      rows,
      SESSION_LIMITS.listBytes,
      // One broker's long list of refused sends must not hide the other brokers.
      (row) => (row.role === 'broker' ? row.address : partyOfJavaCaller(this.#state(), row)),
      (row) => JSON.stringify(row).length,
    );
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
