/**
 * @module
 * A map from ids to pending requests, for paths that add and remove thousands each second.
 *
 * A plain Map would retain garbage. When V8 replaces a Map's table, the old table keeps its values and a reference to
 * the new one. Once any table of this chain is promoted to the old generation, it retains all later tables, and the
 * requests in them, until the next full collection. Here the Map holds only numbers, and values are cleared in place.
 *
 * What holds a pending request is also made by a class, never by an object literal. If most objects of a literal survive
 * one collection, as in a burst, V8 allocates all later ones in the old generation, where they retain their requests.
 */

/** A map whose numeric ids are each used once. Iterates in insertion order. */
export class IdMap<Value> {
  /** Each id's slot in `#values`. */
  readonly #slots = new Map<number, number>();
  readonly #values: (Value | undefined)[] = [];
  /** Empty slots. */
  readonly #free: number[] = [];

  get size(): number {
    return this.#slots.size;
  }

  has(id: number): boolean {
    return this.#slots.has(id);
  }

  get(id: number): Value | undefined {
    const slot = this.#slots.get(id);
    return slot === undefined ? undefined : this.#values[slot];
  }

  /** The id must not be in use. */
  add(id: number, value: Value): void {
    const slot = this.#free.pop() ?? this.#values.length;
    this.#values[slot] = value;
    this.#slots.set(id, slot);
  }

  /** Returns false if the id is not in the map. */
  delete(id: number): boolean {
    const slot = this.#slots.get(id);
    if (slot === undefined) return false;
    this.#slots.delete(id);
    this.#values[slot] = undefined;
    this.#free.push(slot);
    return true;
  }

  /** Entries may be deleted during iteration. */
  keys(): Iterable<number> {
    return this.#slots.keys();
  }

  /** Entries may be deleted during iteration. */
  *values(): Generator<Value> {
    for (const slot of this.#slots.values()) {
      const value = this.#values[slot];
      if (value !== undefined) yield value;
    }
  }
}
