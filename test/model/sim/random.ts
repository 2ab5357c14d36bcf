/**
 * @module
 * Randomness of the simulator: one seed, and a stream of its own for everybody who draws, so that leaving one
 * out changes nothing that the others draw.
 */

import { Random as SeededRandom } from "../../../scripts/stage/random.ts";

export class Random extends SeededRandom {
  constructor(seed: number, stream: string) {
    let hash = 0x811c9dc5 ^ seed;
    for (let at = 0; at < stream.length; at += 1) hash = Math.imul(hash ^ stream.charCodeAt(at), 0x01000193);
    super(hash);
    for (let round = 0; round < 4; round += 1) this.next();
  }

  /** A whole number in [from, end). */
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

  /** How long until the next of events that come `perSecond`, in microseconds. */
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
