/**
 * What the other nodes see, as they tell one another, and what they do for a leader that does not reach a server
 * itself. Redis servers and RocketMQ brokers differ in how they are named and in what shows that a node reaches them.
 */
import type { NodeName, Term } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';

type Seen<Ref, Said> = {
  readonly node: NodeName;
  readonly ref: Ref;
  readonly said: Said;
  /** By the clock of the node that keeps it. */
  readonly seenMs: number;
};

type ObserverRules<Ref, Said> = {
  readonly keyOf: (ref: Ref) => string;
  /** Whether what a node said shows that it reaches the server. */
  readonly reaches: (said: Said) => boolean;
  /** Servers that are kept of each node; the one that it spoke of longest ago is dropped for a new one. */
  readonly serversKept: number;
};

export class ObserverReports<Ref, Said> {
  readonly #rules: ObserverRules<Ref, Said>;
  readonly #seen = new Map<NodeName, Map<string, Seen<Ref, Said>>>();

  constructor(rules: ObserverRules<Ref, Said>) {
    this.#rules = rules;
  }

  record(
    node: NodeName,
    told: Iterable<{ readonly ref: Ref; readonly said: Said; readonly ageMs: number }>,
    { monotonicMs }: Instant,
  ): void {
    const rows = this.#seen.get(node) ?? new Map<string, Seen<Ref, Said>>();
    this.#seen.set(node, rows);
    for (const { ref, said, ageMs } of told) {
      const key = this.#rules.keyOf(ref);
      rows.delete(key);
      rows.set(key, { node, ref, said, seenMs: monotonicMs - ageMs });
      const [oldest] = rows.keys();
      if (rows.size > this.#rules.serversKept && oldest !== undefined) rows.delete(oldest);
    }
  }

  /** What each node told of this server last. */
  of(ref: Ref): Seen<Ref, Said>[] {
    const key = this.#rules.keyOf(ref);
    return [...this.#seen.values()].flatMap((rows) => rows.get(key) ?? []);
  }

  /** Those of them that reached it later than `sinceMs`, the newest first. */
  reaching(ref: Ref, sinceMs = Number.NEGATIVE_INFINITY): Seen<Ref, Said>[] {
    return this.of(ref)
      .filter(({ said, seenMs }) => seenMs > sinceMs && this.#rules.reaches(said))
      .sort((one, other) => other.seenMs - one.seenMs);
  }

  /** Of what each node told last, the newest that shows that it reaches a server. */
  newest(): Seen<Ref, Said> | null {
    const last = [...this.#seen.values()].flatMap((rows) => [...rows.values()].at(-1) ?? []);
    const reaching = last.filter(({ said }) => this.#rules.reaches(said));
    return reaching.sort((one, other) => other.seenMs - one.seenMs).at(0) ?? null;
  }

  /** Whether any node reached any server when it last told of it. */
  reachAny(): boolean {
    for (const rows of this.#seen.values())
      for (const { said } of rows.values()) if (this.#rules.reaches(said)) return true;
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

/** A node tells the others all of its evidence in portions that take turns, so that no message is too large. */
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
 * What this node does for the leader, until it is done and the leader is told. The leader takes an order without a
 * result for failed and gives it again, so an order that is not accepted needs no answer.
 */
export class Relay<Key, Order extends { readonly term: Term }> {
  readonly #node: { readonly leadership: Leadership };
  readonly #orders = new Map<Key, { readonly from: NodeName; readonly order: Order }>();

  constructor(node: { readonly leadership: Leadership }) {
    this.#node = node;
  }

  /** False where it does not come from the leader, or too many others are under way. */
  accept(from: NodeName, key: Key, order: Order): boolean {
    const { term, leader } = this.#node.leadership;
    if (order.term < term || from !== leader || this.#orders.size >= LIMITS.actionsRelayed) return false;
    this.#orders.set(key, { from, order });
    return true;
  }

  /** Whom the result belongs to; null where it is this node's own. */
  find(key: Key): { readonly from: NodeName; readonly order: Order } | null {
    return this.#orders.get(key) ?? null;
  }

  /** The same, and it is no longer under way. */
  finish(key: Key): { readonly from: NodeName; readonly order: Order } | null {
    const relayed = this.find(key);
    this.#orders.delete(key);
    return relayed;
  }

  clear(): void {
    this.#orders.clear();
  }
}
