/**
 * @module
 * Copies an object with further properties, on paths that every call takes.
 */

/** Like `{ ...base, ...more }`, which on Node.js 20 gives each result its own hidden class if it adds a property. */
export function merged<Base extends object, More extends object>(
  base: Base,
  more: More,
): Omit<Base, keyof More> & More {
  return Object.assign({}, base, more);
}
