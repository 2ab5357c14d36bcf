/**
 * @module
 * What `await using` throws if a disposal fails after another failure.
 */

export function suppressedError(first: unknown, later: unknown): Error {
  return new SuppressedError(later, first, "An error was suppressed during disposal.");
}
