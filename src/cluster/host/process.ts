/**
 * @module
 * The process that hosts nodes: whether it runs tests, and how it exits.
 */

import { terminateAllThreads } from "../../actors/runtime/terminate.ts";

// Under a test runner, nodes do not keep the process alive: a test whose hook timed out while a node started never gets
// that node, so it cannot close it. Elsewhere a node keeps its process alive, as a server does.

/**
 * Mocha and Jest define one of these. Environment variables would not work, because child processes of a test inherit
 * them.
 */
const globalFunctions = ["describe", "suite"];

export function isTestRunner(): boolean {
  return globalFunctions.some((name) => typeof Reflect.get(globalThis, name) === "function");
}

/**
 * On exit, Node.js waits for its threads, and a thread may be blocked on a hung disk. If one still runs after
 * `threadsMsMax`, the process kills itself with SIGKILL instead of exiting with `code`.
 */
export async function endProcess(code: number, threadsMsMax: number): Promise<never> {
  if (!(await terminateAllThreads(threadsMsMax))) process.kill(process.pid, "SIGKILL");
  process.exit(code);
}
