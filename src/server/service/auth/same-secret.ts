/**
 * @module
 * Compares what clients say that holds a secret.
 */

/** In a time that does not tell how much of it is the same: a proxy may send several clients' requests on one connection. */
export function isSameSecret(one: string, other: string): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= one.charCodeAt(at) ^ other.charCodeAt(at);
  return difference === 0;
}
