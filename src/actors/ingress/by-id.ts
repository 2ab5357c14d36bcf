/**
 * @module
 * A map from ids to pending requests, for paths that add and remove thousands each second.
 *
 * A plain Map would retain garbage. When V8 replaces a Map's table, the old table keeps its values and a reference to
 * the new one. Once any table of this chain is promoted to the old generation, it retains all later tables, and the
 * requests in them, until the next full collection. Here the Map holds only numbers, and values are cleared in place.
 */

/** A map whose numeric ids are each used once. Iterates in insertion order. */
export class ById<Value> {
  /** Each id's slot in `#values`. */
  readonly #places = new Map<number, number>();
  readonly #values: (Value | undefined)[] = [];
  /** Empty slots. */
  readonly #free: number[] = [];

  get size(): number {
    return this.#places.size;
  }

  has(id: number): boolean {
    return this.#places.has(id);
  }

  get(id: number): Value | undefined {
    const place = this.#places.get(id);
    return place === undefined ? undefined : this.#values[place];
  }

  /** The id must not be in use. */
  add(id: number, value: Value): void {
    const place = this.#free.pop() ?? this.#values.length;
    this.#values[place] = value;
    this.#places.set(id, place);
  }

  /** Returns false if the id is not in the map. */
  delete(id: number): boolean {
    const place = this.#places.get(id);
    if (place === undefined) return false;
    this.#places.delete(id);
    this.#values[place] = undefined;
    this.#free.push(place);
    return true;
  }

  /** Entries may be deleted during iteration. */
  *values(): Generator<Value> {
    for (const place of this.#places.values()) {
      const value = this.#values[place];
      if (value !== undefined) yield value;
    }
  }
}
