/**
 * @module
 * Work in steps: what a large command does is cut into pieces, and between two of them its thread serves others.
 */

import type { WantedRows } from "./read-ahead.ts";

/**
 * Gives null where it may rest, or the rows that it needs first: they are read and added to its `ReadAhead`, and it goes on
 * where it was. It may be given up whenever it asks for rows: until it has all of them it changes nothing.
 */
export type Steps<Result> = Generator<WantedRows | null, Result, void>;

/** Keys or changes between two rests, unless a test wants fewer: some ten milliseconds. */
export const itemsPerStep = 1024;
