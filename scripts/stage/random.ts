/**
 * @module
 * Draws that one seed repeats.
 */

export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed | 0;
  }

  /** From 0 to below 1, by mulberry32. */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** A whole number from 0 to below `bound`. */
  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  /** One of `from`, which are not empty. */
  pick<T>(from: readonly T[]): T {
    const at = this.below(from.length);
    if (from.length === 0) throw new RangeError("nothing to pick from");
    return from[at] as T;
  }

  bytes(length: number): Uint8Array {
    return new Uint8Array(length).map(() => this.below(256));
  }
}

/** Counts who had how many turns. */
export class Turns {
  readonly #times = new Map<string, number>();

  /** One of those that had the fewest. */
  next(names: readonly string[], random: Random): string {
    const timesOf = (name: string): number => this.#times.get(name) ?? 0;
    const least = Math.min(...names.map(timesOf));
    const name = random.pick(names.filter((candidate) => timesOf(candidate) === least));
    this.#times.set(name, least + 1);
    return name;
  }
}
