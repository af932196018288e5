/**
 * Remembers the clients and brokers that have recently asked for their share of a rate limit through pollux's Java
 * library or broker hook. The weekly report, `pollux doctor` and the alert `sendsRefused` use this list.
 */
import type { HeardCaller, JavaCaller } from '../leader/session-requests.ts';
import { JAVA_CALLER_LIMITS, SESSION_LIMITS } from './limits.ts';

export class JavaCallers {
  /** The callers, keyed by client id. The map is ordered by each caller's last request, the oldest first. */
  readonly #heard = new Map<string, { readonly caller: JavaCaller; readonly atMs: number }>();

  note(client: string, caller: JavaCaller, nowMs: number): void {
    this.#heard.delete(client);
    this.#expire(nowMs);
    if (this.#heard.size < JAVA_CALLER_LIMITS.callers) this.#heard.set(client, { caller, atMs: nowMs });
  }

  list(of: 'brokers' | 'clients', nowMs: number): HeardCaller[] {
    this.#expire(nowMs);
    const listed: HeardCaller[] = [];
    let bytes = 0;
    for (const [client, { caller, atMs }] of this.#heard) {
      if ((caller.role === 'broker') !== (of === 'brokers')) continue;
      const row = { ...caller, client, heardMsAgo: nowMs - atMs };
      bytes += JSON.stringify(row).length;
      if (bytes > SESSION_LIMITS.listBytes) break;
      listed.push(row);
    }
    return listed;
  }

  clear(): void {
    this.#heard.clear();
  }

  #expire(nowMs: number): void {
    for (const [client, { atMs }] of this.#heard) {
      if (nowMs - atMs < JAVA_CALLER_LIMITS.keptMs) return;
      this.#heard.delete(client);
    }
  }
}
