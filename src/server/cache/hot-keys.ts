/**
 * @module
 * Which keys of other owners are asked for so often that they are worth a copy here.
 */

/** A key is hot when it is asked for again within this time, or a little later. */
const windowMs = 5_000;
/** In one window; what comes after is not counted. */
const keysMax = 10_000;

export class HotKeys {
  #now = new Set<string>();
  #before: ReadonlySet<string> = new Set();
  #beganAtMs = Number.NEGATIVE_INFINITY;

  /** Counts this question, too. `nowMs`: a monotonic clock. */
  isHot(key: string, nowMs: number): boolean {
    const sinceMs = nowMs - this.#beganAtMs;
    if (sinceMs >= windowMs) {
      this.#before = sinceMs < 2 * windowMs ? this.#now : new Set();
      this.#now = new Set();
      this.#beganAtMs = nowMs;
    }
    const isHot = this.#now.has(key) || this.#before.has(key);
    if (this.#now.size < keysMax) this.#now.add(key);
    return isHot;
  }
}
