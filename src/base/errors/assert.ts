/**
 * @module
 * Assertions, also enabled in production. A failed one indicates a bug, and stops the node.
 */

export class AssertionError extends Error {
  constructor(invariant: string) {
    super(`broken invariant: ${invariant}`);
    this.name = "AssertionError";
  }
}

/** Throws, which stops the node, unless `condition` holds. `invariant` states positively what must be true. */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new AssertionError(invariant);
}

/** Makes a switch over a union exhaustive: the compiler rejects a reachable call. */
export function unreachable(value: never): never {
  throw new AssertionError(`unexpected ${JSON.stringify(value)}`);
}
