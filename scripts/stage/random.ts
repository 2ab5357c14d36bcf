/**
 * @module
 * Seeded random numbers.
 */

export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed | 0;
  }

  /** A number in [0, 1), from mulberry32. */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** An integer in [0, bound). */
  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  /** A random element of `from`, which must not be empty. */
  pick<T>(from: readonly T[]): T {
    const at = this.below(from.length);
    if (from.length === 0) throw new RangeError("nothing to pick from");
    return from[at] as T;
  }

  bytes(length: number): Uint8Array {
    return new Uint8Array(length).map(() => this.below(256));
  }
}

/** Picks names at random, but each equally often. */
export class FairPicker {
  readonly #times = new Map<string, number>();

  /** One of the names that have been picked least often. */
  next(names: readonly string[], random: Random): string {
    const timesOf = (name: string): number => this.#times.get(name) ?? 0;
    const least = Math.min(...names.map(timesOf));
    const name = random.pick(names.filter((candidate) => timesOf(candidate) === least));
    this.#times.set(name, least + 1);
    return name;
  }
}
