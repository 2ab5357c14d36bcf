/**
 * @module
 * Assertions for the core, which imports nothing. A failed assertion means a bug.
 */

export class RaftAssertionError extends Error {
  constructor(invariant: string) {
    super(`broken invariant: ${invariant}`);
    this.name = "RaftAssertionError";
  }
}

/** Throws, which stops the node, unless `condition` holds. `invariant` states what must be true. */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new RaftAssertionError(invariant);
}

/** Returns the item at a position that must exist. */
export function itemAt<T>(items: readonly T[], position: number): T {
  const item = items[position];
  if (item === undefined) throw new RaftAssertionError(`position ${position} is one of ${items.length} items`);
  return item;
}

/** Makes a switch over a union exhaustive: the compiler rejects a call that can be reached. */
export function unreachable(value: never): never {
  throw new RaftAssertionError(`unexpected ${JSON.stringify(value)}`);
}
