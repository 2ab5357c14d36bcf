/**
 * @module
 * Shrinks one key's non-linearizable history to a counterexample that is small enough to read.
 *
 * Each reduction only makes a linearization easier to find. So if the rest has none, the full history has none.
 */

import { isReadOnly, isUnknown, type Operation, type Value } from "./operation.ts";
import { anyValue, type Initial } from "./register.ts";
import { Search } from "./search.ts";

export interface Counterexample {
  /** The operations that contradict each other, sorted by start time. */
  readonly operations: readonly Operation[];
  /** Concurrent operations that may or may not have taken effect. There is no linearization either way. */
  readonly optional: readonly Operation[];
  /** Whether the key starts with its initial value. Otherwise it may start with any value. */
  readonly fromBeginning: boolean;
  /** A longest partial linearization. */
  readonly longestOrder: readonly Operation[];
}

/** The search budget for each attempt to shrink the counterexample. */
const configurationsMax = 50_000;

/** `operations` belong to one key, and have no linearization that starts from `initial`. */
export function counterexampleOf(operations: readonly Operation[], initial: Value): Counterexample {
  const end = earliestEnd(operations, initial);
  const cut = endedAt(operations, end);
  const start = latestStart(cut);
  const begun = start === null ? cut : startedAt(cut, start);
  const before = start === null ? initial : anyValue;
  const needed = minimize(begun, before);
  const search = searchIn(needed, before);
  return {
    operations: needed.filter((operation) => !isUnknown(operation)).sort((a, b) => a.from - b.from),
    optional: needed.filter(isUnknown),
    fromBeginning: start === null,
    longestOrder: search.longestOrder,
  };
}

/** The earliest end time at which the history is no longer linearizable. */
function earliestEnd(operations: readonly Operation[], initial: Value): number {
  const ends = operations.flatMap((operation) => (isUnknown(operation) ? [] : [operation.to])).sort((a, b) => a - b);
  const at = binarySearch(ends.length, (position) => hasNoOrder(endedAt(operations, ends[position] ?? 0), initial));
  return ends[at] ?? Number.POSITIVE_INFINITY;
}

/** The latest start time from which the history is not linearizable for any initial value; null if there is none. */
function latestStart(operations: readonly Operation[]): number | null {
  const starts = operations.map((operation) => operation.from).sort((a, b) => b - a);
  const at = binarySearch(starts.length, (position) =>
    hasNoOrder(startedAt(operations, starts[position] ?? 0), anyValue),
  );
  return starts[at] ?? null;
}

/** Cuts the history at `end`. Operations in flight become unknown, and later ones are dropped. */
function endedAt(operations: readonly Operation[], end: number): readonly Operation[] {
  return operations
    .filter((operation) => operation.from <= end)
    .flatMap((operation) => (operation.to > end ? unfinished(operation) : [operation]));
}

/** Cuts the history at `start`. Earlier operations are dropped, and those in flight become unknown. */
function startedAt(operations: readonly Operation[], start: number): readonly Operation[] {
  return operations
    .filter((operation) => operation.to >= start)
    .flatMap((operation) => (operation.from < start ? unfinished(operation) : [operation]));
}

/** The operation as if its response had never arrived. A read-only operation is dropped. */
function unfinished(operation: Operation): readonly Operation[] {
  const { action } = operation;
  if (isReadOnly(action)) return [];
  const to = Number.POSITIVE_INFINITY;
  if (action.kind === "delete") return [{ ...operation, to, action: { ...action, deleted: null } }];
  if (action.kind === "compareAndSet") return [{ ...operation, to, action: { ...action, applied: null } }];
  return [{ ...operation, to }];
}

/** Removes each operation's response in turn, if the history stays non-linearizable without it. */
function minimize(operations: readonly Operation[], initial: Initial): readonly Operation[] {
  let remaining = operations;
  for (const operation of operations) {
    if (isUnknown(operation)) continue;
    const fewer = remaining.flatMap((other) => (other === operation ? unfinished(other) : [other]));
    if (hasNoOrder(fewer, initial)) remaining = fewer;
  }
  return remaining;
}

function hasNoOrder(operations: readonly Operation[], initial: Initial): boolean {
  return searchIn(operations, initial).finding === "no order";
}

function searchIn(operations: readonly Operation[], initial: Initial): Search {
  const search = new Search(operations, initial);
  search.advance(configurationsMax);
  return search;
}

/** The first position below `count` at which `holds` is true, or `count`. `holds` must be monotonic. */
function binarySearch(count: number, holds: (position: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
