/**
 * Keeps a node's clients of Kafka open between its requests. A TLS handshake and a login cost a broker more than the requests of a
 * sample or a probe. A client serves one request of the node at a time, so a slow search delays no probe.
 */
import type { KafkaClient } from './client/kafka-client.ts';

const POOL_LIMITS = {
  idlePerCluster: 3,
  /**
   * An idle client is closed after this time. It is longer than the interval of the cluster checks, and shorter than
   * the idle timeout of load balancers.
   */
  idleMs: 30_000,
  /**
   * An older client is not reused, because its open connections would hide that the brokers no longer accept the
   * password or the certificate.
   */
  ageMs: 300_000,
} as const;

type Pooled = { readonly client: KafkaClient; readonly openedMs: number; idleTimer?: NodeJS.Timeout };

export type BorrowedClient = {
  readonly client: KafkaClient;
  /**
   * Returns the client to the pool. If the client has failed or still has requests in flight, the caller closes it
   * instead.
   */
  giveBack(): void;
};

export class ClientPool {
  readonly #idle = new Map<string, Pooled[]>();

  /**
   * Takes an idle client from the pool, or opens a new one. `cluster` is the key in the pool, so it has to change
   * whenever the arguments of the new client change.
   */
  lease(cluster: string, open: () => KafkaClient): BorrowedClient {
    const pooled = this.#idle.get(cluster)?.at(-1) ?? { client: open(), openedMs: performance.now() };
    this.#remove(cluster, pooled);
    return { client: pooled.client, giveBack: () => this.#keep(cluster, pooled) };
  }

  #keep(cluster: string, pooled: Pooled): void {
    const idle = this.#idle.get(cluster) ?? [];
    if (
      idle.length >= POOL_LIMITS.idlePerCluster ||
      performance.now() - pooled.openedMs > POOL_LIMITS.ageMs
    ) {
      pooled.client.close();
      return;
    }
    this.#idle.set(cluster, [...idle, pooled]);
    pooled.idleTimer = setTimeout(() => {
      this.#remove(cluster, pooled);
      pooled.client.close();
    }, POOL_LIMITS.idleMs).unref();
  }

  #remove(cluster: string, pooled: Pooled): void {
    clearTimeout(pooled.idleTimer);
    const others = this.#idle.get(cluster)?.filter((one) => one !== pooled) ?? [];
    if (others.length === 0) this.#idle.delete(cluster);
    else this.#idle.set(cluster, others);
  }
}
