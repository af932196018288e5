/**
 * The evidence that nodes share with each other, and the relaying of actions for a leader that cannot reach a server.
 * The classes are generic, because Redis servers and RocketMQ brokers are named differently and give different signs of
 * life.
 */

import { BoundedMap } from '../primitives/bounded-map.ts';
import type { NodeName, Term } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';

type Seen<Ref, Said> = {
  readonly node: NodeName;
  readonly ref: Ref;
  readonly said: Said;
  /** When the other node made the observation, by this node's monotonic clock. */
  readonly seenMs: number;
  /** The observation holds (`evidence.ts`), so the other node would have reported a change. */
  holds: boolean;
  /** The server is a master that takes a steady flow of writes. */
  readonly isFlowing: boolean;
};

type Told<Ref, Said> = Pick<Seen<Ref, Said>, 'ref' | 'said'> & {
  readonly ageMs: number;
  readonly holds?: boolean | undefined;
  readonly isFlowing?: boolean | undefined;
};

/** Nodes exchange messages twice a second. A node that sends nothing for this long counts as silent. */
export const PEER_SILENT_MS = 1_500;

type ObserverRules<Ref, Said> = {
  readonly keyOf: (ref: Ref) => string;
  /** Whether a node's report shows that it reaches the server. */
  readonly reaches: (said: Said) => boolean;
  /** The maximum number of servers kept per node. The one with the oldest report is evicted. */
  readonly serversKept: number;
};

export class ObserverReports<Ref, Said> {
  readonly #rules: ObserverRules<Ref, Said>;
  readonly #seen = new Map<NodeName, Map<string, Seen<Ref, Said>>>();
  /** When each node's last message arrived. */
  readonly #toldMs = new Map<NodeName, number>();

  constructor(rules: ObserverRules<Ref, Said>) {
    this.#rules = rules;
  }

  record(node: NodeName, told: Iterable<Told<Ref, Said>>, { monotonicMs }: Instant): void {
    const rows = this.#seen.get(node) ?? new BoundedMap<string, Seen<Ref, Said>>(this.#rules.serversKept);
    this.#seen.set(node, rows);
    // Reports of changes may have been lost while the node was silent.
    if (this.silentForMs(node, monotonicMs) >= PEER_SILENT_MS)
      for (const row of rows.values()) row.holds = false;
    this.#toldMs.set(node, monotonicMs);
    for (const { ref, said, ageMs, holds = false, isFlowing = false } of told) {
      const key = this.#rules.keyOf(ref);
      rows.set(key, { node, ref, said, seenMs: monotonicMs - ageMs, holds, isFlowing });
    }
  }

  /** The time since the node's last message. Infinity before its first. */
  silentForMs(node: NodeName, nowMs: number): number {
    return nowMs - (this.#toldMs.get(node) ?? Number.NEGATIVE_INFINITY);
  }

  /** The time from which a report's age counts. One that holds is as new as its node's last message. */
  confirmedMs({ node, seenMs, holds }: Seen<Ref, Said>): number {
    return holds ? (this.#toldMs.get(node) ?? seenMs) : seenMs;
  }

  /** Each node's latest report on this server. */
  of(ref: Ref): Seen<Ref, Said>[] {
    const key = this.#rules.keyOf(ref);
    const reports: Seen<Ref, Said>[] = [];
    for (const rows of this.#seen.values()) {
      const row = rows.get(key);
      if (row !== undefined) reports.push(row);
    }
    return reports;
  }

  /** The reports of the nodes that reached the server after `sinceMs`, newest first. */
  reaching(ref: Ref, sinceMs = Number.NEGATIVE_INFINITY): Seen<Ref, Said>[] {
    return this.of(ref)
      .filter((seen) => this.confirmedMs(seen) > sinceMs && this.#rules.reaches(seen.said))
      .sort((one, other) => other.seenMs - one.seenMs);
  }

  /** The newest report in which any node reached any server. Only the last report of each node is considered. */
  newest(): Seen<Ref, Said> | null {
    const last = [...this.#seen.values()].flatMap((rows) => [...rows.values()].at(-1) ?? []);
    const reaching = last.filter(({ said }) => this.#rules.reaches(said));
    return reaching.sort((one, other) => other.seenMs - one.seenMs).at(0) ?? null;
  }

  /** Whether the latest report on any server shows it as reached, by that node or by any. */
  reachAny(node?: NodeName): boolean {
    for (const [observer, rows] of this.#seen) {
      if (observer !== (node ?? observer)) continue;
      for (const { said } of rows.values()) if (this.#rules.reaches(said)) return true;
    }
    return false;
  }

  all(): Seen<Ref, Said>[] {
    return [...this.#seen.values()].flatMap((rows) => [...rows.values()]);
  }

  keepOnly(isKept: (ref: Ref) => boolean): void {
    for (const rows of this.#seen.values())
      for (const [key, { ref }] of rows) if (!isKept(ref)) rows.delete(key);
  }
}

/** Splits a node's evidence into portions that are sent in rotation, so that no message is too large. */
export class Portions {
  #cursor = 0;

  next<Entry>(entries: Iterable<Entry>, atOnce: number): Entry[] {
    const all = [...entries];
    const from = all.length <= atOnce ? 0 : this.#cursor % all.length;
    const portion = all.slice(from, from + atOnce);
    this.#cursor = from + portion.length;
    return portion;
  }
}

type Leadership = { readonly term: Term; readonly leader: NodeName | null };

/**
 * Tracks the actions that this node is performing for the leader, until their results are sent back. The leader retries
 * an action that gets no result, so one that is not accepted needs no answer.
 */
export class Relay<Key, Order extends { readonly term: Term }> {
  readonly #node: { readonly leadership: Leadership };
  readonly #orders = new Map<Key, { readonly from: NodeName; readonly order: Order }>();

  constructor(node: { readonly leadership: Leadership }) {
    this.#node = node;
  }

  /** Returns false if the action is not from the current leader, or too many are in flight. */
  accept(from: NodeName, key: Key, order: Order): boolean {
    const { term, leader } = this.#node.leadership;
    if (order.term < term || from !== leader || this.#orders.size >= LIMITS.actionsRelayed) return false;
    this.#orders.set(key, { from, order });
    return true;
  }

  /** The node that asked for this action; null if it is this node's own. */
  find(key: Key): { readonly from: NodeName; readonly order: Order } | null {
    return this.#orders.get(key) ?? null;
  }

  /** Like `find`, and removes the entry. */
  finish(key: Key): { readonly from: NodeName; readonly order: Order } | null {
    const relayed = this.find(key);
    this.#orders.delete(key);
    return relayed;
  }

  clear(): void {
    this.#orders.clear();
  }
}
