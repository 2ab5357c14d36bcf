/**
 * @module
 * The seeded generator for randomised election timeouts (§5.2). Its entire state is one number.
 */

/** Advances with every draw; equal states draw equal numbers. */
export interface RandomState {
  value: number;
}

export function createRandom(seed: number): RandomState {
  return { value: seed | 0 };
}

/** An integer in [0, below), by mulberry32; `below` is at most 2^32. */
export function drawBelow(random: RandomState, below: number): number {
  random.value = (random.value + 0x6d2b79f5) | 0;
  let mixed = Math.imul(random.value ^ (random.value >>> 15), 1 | random.value);
  mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
  return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * below);
}

/**
 * Draws an election timeout in (`electionTimeoutTicks`, 2 × `electionTimeoutTicks`). The lower bound is exclusive
 * because the other nodes ignore candidates for that many of their own ticks (§6). A candidate that campaigned at
 * exactly that tick could be ignored by all nodes whose tick comes later, and would wait for another timeout.
 */
export function drawElectionTimeout(random: RandomState, electionTimeoutTicks: number): number {
  return electionTimeoutTicks + 1 + drawBelow(random, electionTimeoutTicks - 1);
}
