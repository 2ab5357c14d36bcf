/**
 * @module
 * The end of a process that runs nodes, whatever its threads do.
 */

import { endThreads } from "../../actors/runtime/terminate.ts";

/**
 * Node.js waits for its threads when it exits, and a thread for a disk that hangs. So if one goes on for `threadsMsMax`,
 * the process ends by SIGKILL instead of with `code`.
 */
export async function endProcess(code: number, threadsMsMax: number): Promise<never> {
  if (!(await endThreads(threadsMsMax))) process.kill(process.pid, "SIGKILL");
  process.exit(code);
}
