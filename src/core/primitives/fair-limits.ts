/**
 * Shares a limit among parties, which are usually applications, by max-min fairness. One party may use the whole limit
 * while no other needs it. Once the limit is reached, the party that uses the most loses entries first.
 */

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
  if (sizes.reduce((total, size) => total + size, 0) <= limit) return [...items];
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

/** Counts what each party uses of a limit on entries that come and go, and says which entries have to make room. */
export class FairQuota<Entry> {
  readonly #accounts = new Map<string, Account<Entry>>();
  readonly #slots = new Map<Entry, Slot<Entry>>();
  #used = 0;

  get used(): number {
    return this.#used;
  }

  /** Records a new entry, or the present party and size of a known one. */
  set(entry: Entry, party: string, size = 1): void {
    if (this.#slots.get(entry)?.account.party !== party) this.delete(entry);
    const slot = this.#slots.get(entry) ?? this.#append(entry, party);
    slot.account.used += size - slot.size;
    this.#used += size - slot.size;
    slot.size = size;
  }

  delete(entry: Entry): void {
    const slot = this.#slots.get(entry);
    if (slot === undefined) return;
    const { account, size, older, newer } = slot;
    if (older !== null) older.newer = newer;
    if (newer === null) account.newest = older;
    else newer.older = older;
    account.used -= size;
    this.#used -= size;
    this.#slots.delete(entry);
    if (account.newest === null) this.#accounts.delete(account.party);
  }

  clear(): void {
    this.#accounts.clear();
    this.#slots.clear();
    this.#used = 0;
  }

  /** Whether the party, after this growth, uses no more than an equal share of `limit`. */
  isWithinEqualShare(party: string, growth: number, limit: number): boolean {
    const parties = this.#accounts.size + (this.#accounts.has(party) ? 0 : 1);
    return this.#usedBy(party) + growth <= limit / parties;
  }

  /**
   * Returns the entries that the caller has to evict before `party` may grow, or null if it may not grow. The list is
   * empty while the limit has room. Otherwise it has the newest entries of the party that uses the most. That party
   * gives them up only while it uses more than the growing party will, so two parties never evict each other in turn.
   */
  evictionsFor(party: string, growth: number, limit: number): Entry[] | null {
    // A caller may apply a lower limit to some entries. Such an entry needs only its own size to be freed.
    let missing = Math.min(growth, this.#used + growth - limit);
    if (missing <= 0) return [];
    const willUse = this.#usedBy(party) + growth;
    const largest = this.#largest();
    if (largest === null) return null;
    const evictions: Entry[] = [];
    let largestUses = largest.used;
    for (let slot = largest.newest; slot !== null && largestUses > willUse; slot = slot.older) {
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

  #usedBy(party: string): number {
    return this.#accounts.get(party)?.used ?? 0;
  }

  #largest(): Account<Entry> | null {
    let largest: Account<Entry> | null = null;
    for (const account of this.#accounts.values())
      if (largest === null || account.used > largest.used) largest = account;
    return largest;
  }
}
