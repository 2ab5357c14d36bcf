/**
 * @module
 * The lock of a simulated data directory, and the files through which its processes agree on a take-over.
 */

import type { Offer, SimDirectory, Work, World } from "./world.ts";

/** As in `Siblings`. */
const silenceMs = 1_000;

export function newDirectory(): SimDirectory {
  return { holder: null, offers: new Map(), isPassedOn: false };
}

/** One process's use of the directory. Its methods are those of `Siblings` and of the lock. */
export class SimSiblings {
  readonly directory: SimDirectory;
  readonly #world: World;
  readonly startMs: number;
  #offers = 0;
  #isWithdrawn = false;

  constructor(world: World, directory: SimDirectory) {
    this.directory = directory;
    this.#world = world;
    this.startMs = world.nowMs;
  }

  get hasNewerOffer(): boolean {
    const fresh = this.#others().filter(([, { atMs }]) => this.#world.nowMs - atMs < silenceMs);
    return this.#offers > 0 && fresh.some(([other]) => other.startMs > this.startMs);
  }

  tryLock(): boolean {
    this.directory.holder ??= this;
    return this.directory.holder === this;
  }

  unlock(): void {
    if (this.directory.holder === this) this.directory.holder = null;
  }

  offer(): void {
    if (!this.#isWithdrawn) this.directory.offers.set(this, { count: ++this.#offers, atMs: this.#world.nowMs });
  }

  withdraw(): void {
    this.#isWithdrawn = true;
    this.directory.offers.delete(this);
  }

  confirmTakeOver(): void {
    this.directory.isPassedOn = false;
    this.directory.offers.delete(this);
  }

  *passOn(): Work<boolean> {
    if (this.#others().length === 0) return false;
    this.directory.isPassedOn = true;
    this.directory.isPassedOn = yield* this.hasLiveOffer();
    return this.directory.isPassedOn;
  }

  *hasLiveOffer(): Work<boolean> {
    const before = new Map(this.#others());
    for (const endMs = this.#world.nowMs + silenceMs; this.#world.nowMs < endMs; yield) {
      const offers = this.#others();
      if (offers.length === 0) return false;
      if (offers.some(([other, offer]) => offer.count >= before.getOrInsert(other, offer).count + 2)) return true;
    }
    for (const [other, offer] of this.#others()) if (offer === before.get(other)) this.directory.offers.delete(other);
    return false;
  }

  #others(): [{ readonly startMs: number }, Offer][] {
    return [...this.directory.offers].filter(([other]) => other !== this);
  }
}
