/**
 * @module
 * The main thread's side of the work on a stopped node's files.
 */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { threadFlags } from "../../../actors/runtime/exec-argv.ts";
import { assert } from "../../../base/errors/assert.ts";
import { StartError } from "../../../base/errors/balsa-error.ts";
import { threadEntry } from "../../package-files.ts";
import type { LogEnd } from "../decide/instance.ts";

export type LogPosition = Pick<LogEnd, "term" | "index">;

export interface ThreadTask {
  readonly kind: "readLogEnd" | "replace";
  readonly root: string;
}

export type ThreadResult = { readonly value: LogPosition | null } | { readonly error: string };

/** The last entry on disk. */
export async function readLogEnd(root: string): Promise<LogPosition> {
  const position = await runOnThread({ kind: "readLogEnd", root });
  assert(position !== null, "the thread returns the position");
  return position;
}

/** Does what `balsa recover --data` does, and also finishes an interrupted one. */
export async function replaceCluster(root: string): Promise<void> {
  await runOnThread({ kind: "replace", root });
}

async function runOnThread(workerData: ThreadTask): Promise<LogPosition | null> {
  const options = { name: "balsa-recovery", execArgv: threadFlags(process.execArgv), workerData };
  const worker = new Worker(threadEntry("recovery"), options);
  try {
    const [result] = (await once(worker, "message")) as [ThreadResult];
    if ("error" in result) throw new StartError(result.error);
    return result.value;
  } finally {
    await worker.on("error", () => undefined).terminate();
  }
}
