/**
 * @module
 * Whether something keeps a program running. It is asked in a way that does not keep it running.
 */

import type { ChildProcessWithoutNullStreams } from "node:child_process";

/** A line for the program. With it, the program prints `runs` each time it is asked. */
export const answersWhileItRuns = 'process.stdin.on("data", () => console.log("runs")).unref();';

/** Ask when the program has nothing left to do but wait. An answer needs a new round of its event loop. */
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
