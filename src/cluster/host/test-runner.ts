/**
 * @module
 * Whether this process runs tests: then its nodes do not keep it alive.
 *
 * A test whose hook timed out while a node started never gets that node, so it cannot close it. Elsewhere a node keeps
 * its process alive, as a server does.
 */

/** Mocha and Jest define one of them. Environment variables would not do: programs that a test starts inherit them. */
const globalFunctions = ["describe", "suite"];

export function isTestRunner(): boolean {
  return globalFunctions.some((name) => typeof Reflect.get(globalThis, name) === "function");
}
