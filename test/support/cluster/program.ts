/**
 * @module
 * A program of a few lines that uses the library, in a process of its own.
 */

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";

const endMsMax = 60_000;
const library = new URL("../../../src/cluster/index.js", import.meta.url).href;

/** A program has `startNode` and `startCluster`. */
export function programOf(lines: string): readonly string[] {
  return ["--input-type=module", "--eval", `import { startCluster, startNode } from "${library}"; ${lines}`];
}

export interface Outcome {
  /** Null if the process did not end by itself. */
  readonly code: unknown;
  /** All that it said. */
  readonly output: string;
}

/** Resolves when the process has ended. */
export async function outcomeOf(args: readonly string[]): Promise<Outcome> {
  const child = startProcess(args);
  child.stdin.end();
  return await endOf(child);
}

export function startProcess(args: readonly string[]): ChildProcessWithoutNullStreams {
  return spawn(process.execPath, args, { timeout: endMsMax, killSignal: "SIGKILL" });
}

/** Call it as soon as the process is started. */
export async function endOf(child: ChildProcessWithoutNullStreams): Promise<Outcome> {
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  const [code] = await once(child, "close");
  return { code, output };
}
