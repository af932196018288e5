/** The alert about hosts that this node, or a master's plug-in, has refused as RocketMQ brokers. */
import type { NodeFinding } from '../core/node/node-health.ts';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';

/** A refused broker tries again within a minute, so its alert stays. */
const KEPT_MS = 120_000;
const MOST_HOSTS = 256;
const NAMED_HOSTS = 3;

type Refusal = { readonly why: string; readonly atMs: number };

export class RefusedHosts {
  readonly #refusals = new BoundedMap<string, Refusal>(MOST_HOSTS);

  note(host: string, why: string, atMs: number): void {
    this.#refusals.set(host, { why, atMs });
  }

  findings(node: NodeName, nowMs: number): NodeFinding[] {
    for (const [host, { atMs }] of this.#refusals) if (nowMs - atMs > KEPT_MS) this.#refusals.delete(host);
    if (this.#refusals.size === 0) return [];
    // The hosts are sorted, so that the text does not change with each retry.
    const named = [...this.#refusals]
      .sort(([one], [other]) => one.localeCompare(other))
      .slice(0, NAMED_HOSTS)
      .map(([host, { why }]) => `${host} was refused as a RocketMQ broker: ${why}.`);
    const others = this.#refusals.size - named.length;
    const more = others > 0 ? [`The log of ${node} names ${others} more.`] : [];
    return [{ node, name: 'brokerHostRefused', message: [...named, ...more].join(' ') }];
  }
}
