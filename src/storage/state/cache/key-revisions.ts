/**
 * @module
 * A table of fixed size that tells any thread whether a key may have changed after a revision. One thread writes it.
 *
 * A key has two slots, and a change raises both to its revision. Other keys share the slots, so each is an upper bound
 * on the key's last change. With one slot, a few in a hundred unchanged keys would look changed in a busy app. Their
 * callers would fall out of step with the others, and their next writes would need commits of their own.
 */

import { mixHash } from "./key-hash.ts";

export class KeyRevisions {
  readonly #slots: BigInt64Array;

  /** The number of slots is a power of two. */
  constructor(slots: BigInt64Array) {
    this.#slots = slots;
  }

  /** `hash` is the key's `hashOfKey`. Changes may be entered in any order. */
  enter(hash: number, revision: number): void {
    this.#raise(hash, revision);
    this.#raise(mixHash(hash), revision);
  }

  mayHaveChangedAfter(hash: number, revision: number): boolean {
    return this.#boundAt(hash) > revision && this.#boundAt(mixHash(hash)) > revision;
  }

  #raise(hash: number, revision: number): void {
    if (this.#boundAt(hash) < revision) Atomics.store(this.#slots, this.#slotOf(hash), BigInt(revision));
  }

  #boundAt(hash: number): bigint {
    return Atomics.load(this.#slots, this.#slotOf(hash));
  }

  #slotOf(hash: number): number {
    return hash & (this.#slots.length - 1);
  }
}
