/**
 * @module
 * Checks whether something keeps a program running, in a way that does not itself keep it running.
 */

import type { ChildProcessWithoutNullStreams } from "node:child_process";

/** A line for the program, which makes it print `runs` for each probe. */
export const livenessResponder = 'process.stdin.on("data", () => console.log("runs")).unref();';

/** Call this when the program has nothing left to do but wait. A response needs another event-loop iteration. */
export async function stillRuns(child: ChildProcessWithoutNullStreams): Promise<boolean> {
  if (child.stdout.closed) return false;
  return await new Promise((resolve) => {
    child.stdout.on("data", (chunk: Buffer) => {
      if (chunk.includes("runs\n")) resolve(true);
    });
    child.stdout.once("close", () => resolve(false));
    child.stdin.once("error", () => resolve(false));
    child.stdin.write("?");
  });
}
