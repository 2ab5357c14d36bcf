/**
 * @module
 * Finds the range transactions that etcd rejects for a duplicate key, whatever the state is. Its rule misses some
 * deletions of a key that is also put. Those transactions run, and store only the key's final state (`draft.ts`).
 */

import { compareBytes, type KeyRange } from "../rows/keys.ts";
import { countBefore } from "../rows/sorted.ts";
import type { RangeOperation, RangeTransaction } from "./transaction.ts";

/**
 * A put or deletion. `position` is that of the nested transaction which contains it. The branch's own deletions come
 * before all of those, and its own puts after them.
 */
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

/** Whether some path puts a key twice, or puts a key that a deletion at an earlier position covers with a bounded range. */
export function hasConflictingWrites({ success, failure }: RangeTransaction): boolean {
  return writesOf(success) === null || writesOf(failure) === null;
}

/** Null if they conflict. Writes at the same position were checked already, or are in different branches. */
function writesOf(branch: readonly RangeOperation[]): Writes | null {
  const writes: Writes = { puts: [], deletions: [] };
  for (const [position, operation] of branch.entries()) {
    if (operation.kind === "put") writes.puts.push({ key: operation.key, position: branch.length + position });
    if (operation.kind === "delete") writes.deletions.push({ range: operation.range, position: -1 });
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
  /** For each put, the index of the next one with a later position. */
  const later: number[] = [];
  const waiting: number[] = [];
  const positionAt = (at: number | undefined): number => puts[at ?? puts.length]?.position ?? Infinity;
  for (const [at, put] of puts.entries()) {
    const before = puts[at - 1];
    if (before !== undefined && before.position !== put.position && compareBytes(before.key, put.key) === 0)
      return true;
    while (positionAt(waiting.at(-1)) < put.position) later[waiting.pop() ?? 0] = at;
    waiting.push(at);
    later.push(puts.length);
  }
  return deletions.some(({ range, position }) => {
    if (range.to === null) return false;
    let at = countBelow(puts, range.from);
    while (positionAt(at) <= position) at = later[at] ?? puts.length;
    return at < countBelow(puts, range.to);
  });
}

function countBelow(sorted: readonly Put[], key: Uint8Array): number {
  return countBefore(sorted, (put) => compareBytes(put.key, key) < 0);
}
