/** A map of at most `limit` entries. When it is full, a new key evicts the entry that was set longest ago. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: number;

  constructor(limit: number) {
    super();
    this.#limit = limit;
  }

  override set(key: Key, value: Value): this {
    // A map iterates in the order of insertion, so this makes the key the newest one.
    this.delete(key);
    for (const oldest of this.keys()) {
      if (this.size < this.#limit) break;
      this.delete(oldest);
    }
    return super.set(key, value);
  }
}
