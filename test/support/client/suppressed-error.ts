/**
 * @module
 * What `await using` throws if a disposal fails after another failure.
 */

/** Before Node.js 24, which has the class, this is the imitation that TypeScript's output throws. */
export function suppressedError(first: unknown, later: unknown): Error {
  const message = "An error was suppressed during disposal.";
  const { SuppressedError } = globalThis as { SuppressedError?: new (...parts: unknown[]) => Error };
  if (SuppressedError !== undefined) return new SuppressedError(later, first, message);
  return Object.assign(new Error(message), { name: "SuppressedError", error: later, suppressed: first });
}
