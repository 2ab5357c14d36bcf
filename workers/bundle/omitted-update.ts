/**
 * @module
 * Replaces `src/client/api/update.ts` in the console, which never calls it. Its code for contended keys is large.
 */

export function update(): never {
  throw new Error("update is not in the console's bundle");
}
