/**
 * @module
 * Cooperative scheduling: a large command runs in steps, and its thread does other work between them.
 *
 * LevelDB has no synchronous iterator. So a command that needs rows in order names those that it lacks
 * (`RowsMissingError`), and resumes once the store has read them. A shared counter counts the slices, so a leader can
 * distinguish a busy store from a hung one.
 */

import type { WantedRows } from "./read-ahead.ts";

/**
 * Yields null where it may pause, or the rows that it needs next. The caller adds those to its `ReadAhead` and resumes
 * it. It may be abandoned whenever it requests rows, because it changes nothing until it has all of them.
 */
export type Steps<Result> = Generator<WantedRows | null, Result, void>;

/** Keys or changes between two yields, about ten milliseconds of work. Tests may use fewer. */
export const itemsPerStep = 1024;
