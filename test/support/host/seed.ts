/**
 * @module
 * The seed of everything that tests draw, so that one commit gives one result. `.ci/explore` sets a fresh one.
 */

/** Keeps the seeds that tests derive from it below those of managed clusters. */
const seedMax = 1_000_000;

/** `TEST_SEED`, by default 1. */
export const testSeed: number = Number(process.env["TEST_SEED"] ?? 1);

if (!Number.isInteger(testSeed) || testSeed < 0 || testSeed > seedMax)
  throw new RangeError(`TEST_SEED is a whole number from 0 to ${seedMax}`);
