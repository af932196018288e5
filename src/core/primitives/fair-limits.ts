/**
 * Shares a limit among parties, which are usually applications, by max-min fairness. One party may use the whole limit
 * while no other needs it. Once the limit is reached, the party that uses the most loses entries first.
 */
import { sum } from './lists.ts';

/**
 * Returns the items that fit into `limit`, in their given order. Each party keeps its first items, so the caller sorts
 * the most important ones to the front.
 */
export function takeFairly<Item>(
  items: readonly Item[],
  limit: number,
  partyOf: (item: Item) => string,
  sizeOf: (item: Item) => number = () => 1,
): Item[] {
  const sizes = items.map((item) => sizeOf(item));
  if (sum(sizes) <= limit) return [...items];
  const usedByParty = new Map<string, number>();
  const candidates: { readonly index: number; readonly size: number; readonly partyUses: number }[] = [];
  for (const [index, item] of items.entries()) {
    const party = partyOf(item);
    const size = sizes[index] ?? 0;
    const partyUses = (usedByParty.get(party) ?? 0) + size;
    usedByParty.set(party, partyUses);
    if (partyUses <= limit) candidates.push({ index, size, partyUses });
  }
  const taken = new Set<number>();
  let used = 0;
  for (const { index, size } of candidates.sort((one, other) => one.partyUses - other.partyUses)) {
    used += size;
    if (used > limit) break;
    taken.add(index);
  }
  return items.filter((_, index) => taken.has(index));
}

type Account<Entry> = { readonly party: string; used: number; newest: Slot<Entry> | null };

/** A party's entries form a doubly linked list, so that its newest ones are found without a scan. */
type Slot<Entry> = {
  readonly entry: Entry;
  readonly account: Account<Entry>;
  size: number;
  older: Slot<Entry> | null;
  newer: Slot<Entry> | null;
};

/**
 * The part of a quota that no party can lose. Without tokens a client may claim the names of many parties. Each of them
 * would otherwise be owed an equal share, for which the real parties' entries would be evicted.
 */
export const PROTECTED_SHARE = 1 / 8;

/** Counts what each party uses of a limit on entries that come and go, and says which entries have to make room. */
export class FairQuota<Entry> {
  readonly #limit: number;
  readonly #protected: number;
  readonly #mayEvict: (entry: Entry) => boolean;
  readonly #accounts = new Map<string, Account<Entry>>();
  /** The accounts that exceed their protected share. Only a few fit into the limit, so a request may scan them. */
  readonly #large = new Set<Account<Entry>>();
  readonly #slots = new Map<Entry, Slot<Entry>>();
  #used = 0;

  constructor(limit: number, mayEvict: (entry: Entry) => boolean = () => true) {
    this.#mayEvict = mayEvict;
    this.#limit = limit;
    this.#protected = PROTECTED_SHARE * limit;
  }

  get used(): number {
    return this.#used;
  }

  /** Records a new entry, or the present party and size of a known one. */
  set(entry: Entry, party: string, size = 1): void {
    if (this.#slots.get(entry)?.account.party !== party) this.delete(entry);
    const slot = this.#slots.get(entry) ?? this.#append(entry, party);
    this.#charge(slot.account, size - slot.size);
    slot.size = size;
  }

  delete(entry: Entry): void {
    const slot = this.#slots.get(entry);
    if (slot === undefined) return;
    const { account, size, older, newer } = slot;
    if (older !== null) older.newer = newer;
    if (newer === null) account.newest = older;
    else newer.older = older;
    this.#charge(account, -size);
    this.#slots.delete(entry);
    if (account.newest === null) this.#accounts.delete(account.party);
  }

  clear(): void {
    this.#accounts.clear();
    this.#large.clear();
    this.#slots.clear();
    this.#used = 0;
  }

  /** What the parties use within their protected shares. No eviction frees it. */
  get protectedUse(): number {
    return this.#used - sum([...this.#large].map(({ used }) => used - this.#protected));
  }

  /** Whether the party, after this growth, stays within its protected share. */
  isProtected(party: string, growth: number): boolean {
    return this.#usedBy(party) + growth <= this.#protected;
  }

  /**
   * Returns the entries that the caller has to evict before `party` may grow, or null if it may not grow. The list is
   * empty while the limit has room. Otherwise it has the newest entries of the party that uses the most. That party
   * gives them up only while it uses more than the growing party will, so two parties never evict each other in turn.
   *
   * A caller may apply a lower `limit` to some entries. Such an entry needs only its own size to be freed.
   */
  evictionsFor(party: string, growth = 1, limit = this.#limit): Entry[] | null {
    let missing = Math.min(growth, this.#used + growth - limit);
    if (missing <= 0) return [];
    const largest = this.#largest();
    if (largest === null) return null;
    const largestKeeps = Math.max(this.#protected, this.#usedBy(party) + growth);
    const evictions: Entry[] = [];
    let largestUses = largest.used;
    for (let slot = largest.newest; slot !== null && largestUses > largestKeeps; slot = slot.older) {
      if (!this.#mayEvict(slot.entry)) continue;
      evictions.push(slot.entry);
      largestUses -= slot.size;
      missing -= slot.size;
      if (missing <= 0) return evictions;
    }
    return null;
  }

  #append(entry: Entry, party: string): Slot<Entry> {
    const account: Account<Entry> = this.#accounts.get(party) ?? { party, used: 0, newest: null };
    const slot: Slot<Entry> = { entry, account, size: 0, older: account.newest, newer: null };
    if (account.newest !== null) account.newest.newer = slot;
    account.newest = slot;
    this.#accounts.set(party, account);
    this.#slots.set(entry, slot);
    return slot;
  }

  #charge(account: Account<Entry>, growth: number): void {
    account.used += growth;
    this.#used += growth;
    if (account.used > this.#protected) this.#large.add(account);
    else this.#large.delete(account);
  }

  #usedBy(party: string): number {
    return this.#accounts.get(party)?.used ?? 0;
  }

  #largest(): Account<Entry> | null {
    let largest: Account<Entry> | null = null;
    for (const account of this.#large) if (largest === null || account.used > largest.used) largest = account;
    return largest;
  }
}
