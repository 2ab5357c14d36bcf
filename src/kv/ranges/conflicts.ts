/**
 * @module
 * Finds range transactions that could change a key twice, whatever the state is.
 */

import { compareBytes, type KeyRange } from "../rows/keys.ts";
import type { RangeOperation, RangeTransaction } from "./transaction.ts";

/** A put or deletion. `position` is that of the branch's operation which contains it. */
interface Put {
  readonly key: Uint8Array;
  readonly position: number;
}

interface Deletion {
  readonly range: KeyRange;
  readonly position: number;
}

interface Writes {
  readonly puts: Put[];
  readonly deletions: Deletion[];
}

/** Whether some path puts a key twice, or puts a key in a range that it deletes. Deletions may overlap. */
export function hasConflictingWrites({ success, failure }: RangeTransaction): boolean {
  return writesOf(success) === null || writesOf(failure) === null;
}

/** Null if they conflict. Writes at the same position were checked already, or are in different branches. */
function writesOf(branch: readonly RangeOperation[]): Writes | null {
  const writes: Writes = { puts: [], deletions: [] };
  for (const [position, operation] of branch.entries()) {
    if (operation.kind === "put") writes.puts.push({ key: operation.key, position });
    if (operation.kind === "delete") writes.deletions.push({ range: operation.range, position });
    if (operation.kind !== "txn") continue;
    for (const nested of [writesOf(operation.transaction.success), writesOf(operation.transaction.failure)]) {
      if (nested === null) return null;
      for (const { key } of nested.puts) writes.puts.push({ key, position });
      for (const { range } of nested.deletions) writes.deletions.push({ range, position });
    }
  }
  return branch.length > 1 && conflict(writes) ? null : writes;
}

/** Sorts and searches: nested transactions may have thousands of writes, too many to compare in pairs. */
function conflict({ puts, deletions }: Writes): boolean {
  puts.sort((one, other) => compareBytes(one.key, other.key));
  /** For each put, the number of the run of neighbours that have its position. */
  const runs: number[] = [];
  let run = 0;
  for (const [at, put] of puts.entries()) {
    const before = puts[at - 1];
    if (before !== undefined && before.position !== put.position) {
      if (compareBytes(before.key, put.key) === 0) return true;
      run++;
    }
    runs.push(run);
  }
  return deletions.some(({ range, position }) => {
    const first = countBelow(puts, range.from);
    const last = (range.to === null ? puts.length : countBelow(puts, range.to)) - 1;
    return first <= last && (puts[first]?.position !== position || runs[first] !== runs[last]);
  });
}

function countBelow(sorted: readonly Put[], key: Uint8Array): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(sorted[middle]?.key ?? key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
