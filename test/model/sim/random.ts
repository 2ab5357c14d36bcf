/**
 * @module
 * The simulator's randomness: one seed, and a separate stream for each consumer, so that removing one consumer does not
 * change what the others draw.
 */

import { Random as SeededRandom } from "../../../scripts/stage/random.ts";

export class Random extends SeededRandom {
  constructor(seed: number, stream: string) {
    let hash = 0x811c9dc5 ^ seed;
    for (let at = 0; at < stream.length; at += 1) hash = Math.imul(hash ^ stream.charCodeAt(at), 0x01000193);
    super(hash);
    for (let round = 0; round < 4; round += 1) this.next();
  }

  /** An integer in [from, end). */
  between(from: number, end: number): number {
    return from + this.below(end - from);
  }

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  /** Every order of magnitude is as likely as any other. */
  logUniform(from: number, end: number): number {
    return from * (end / from) ** this.next();
  }

  /** The wait for the next event of a Poisson process with rate `perSecond`, in microseconds. */
  waitUs(perSecond: number): number {
    return Math.ceil((-Math.log(1 - this.next()) / perSecond) * 1e6);
  }

  /** `count` of `items`, in random order. */
  some<T>(items: readonly T[], count: number): T[] {
    const rest = [...items];
    const taken: T[] = [];
    while (taken.length < count && rest.length > 0) taken.push(...rest.splice(this.below(rest.length), 1));
    return taken;
  }
}
