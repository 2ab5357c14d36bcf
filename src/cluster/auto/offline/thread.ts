/**
 * @module
 * The main thread's side of the work on a stopped node's files.
 */

import { once } from "node:events";
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import { threadFlags } from "../../../actors/runtime/exec-argv.ts";
import { StartError } from "../../../base/errors/balsa-error.ts";
import { finalBackupMsMax } from "../../options/defaults.ts";
import { threadEntry } from "../../package-files.ts";
import type { Founding, Lineage, LogEnd } from "../decide/instance.ts";

export type LogPosition = Pick<LogEnd, "term" | "index">;

export interface RestoreTask {
  readonly root: string;
  /** The verified backup. */
  readonly file: string;
  readonly founding: Founding;
  readonly nodeId: string;
  readonly startMs: number;
}

export interface RestoredCounts {
  readonly keys: number;
  readonly tokens: number;
}

export interface FinalTask {
  readonly root: string;
  /** For temporary files, on the file system of `root`. */
  readonly work: string;
  /** Where the backup is written. */
  readonly directory: string;
  readonly name: string;
  readonly lineage: Lineage | undefined;
}

export type ThreadTask =
  | { readonly kind: "readLogEnd" | "replace"; readonly root: string }
  | ({ readonly kind: "restore" } & RestoreTask)
  | ({ readonly kind: "final" } & FinalTask);

/** With a `port`, the thread posts "started" and its result there. */
export type ThreadData = ThreadTask & { readonly port?: MessagePort };

export type ThreadResult<Value = unknown> = { readonly value: Value } | { readonly error: string };

/** A blocked main thread cannot learn that a thread has failed to load, or has died, except by its silence. */
const startMsMax = 10_000;

/** The last entry on disk. */
export function readLogEnd(root: string): Promise<LogPosition> {
  return runOnThread({ kind: "readLogEnd", root });
}

/** Does what `balsa recover --data` does, and also finishes an interrupted one. */
export async function replaceCluster(root: string): Promise<void> {
  await runOnThread({ kind: "replace", root });
}

/** As `writeRestoredNode`. */
export function restoreNode(task: RestoreTask): Promise<RestoredCounts> {
  return runOnThread({ kind: "restore", ...task });
}

/** As `writeFinalBackup`. */
export function saveFinalFile(task: FinalTask): Promise<string | null> {
  return runOnThread({ kind: "final", ...task });
}

/** Like `saveFinalFile`, without the event loop. The returned function never blocks, and gives null until the end. */
export function startFinalFile(task: FinalTask): () => ThreadResult<string | null> | null {
  const { port1, port2 } = new MessageChannel();
  startThread({ kind: "final", ...task, port: port2 }).unref();
  let deadlineMs = performance.now() + startMsMax;
  return () => {
    const message = receiveMessageOnPort(port1)?.message as ThreadResult<string | null> | "started" | undefined;
    if (message === "started") deadlineMs = performance.now() + finalBackupMsMax;
    else if (message !== undefined) return message;
    return performance.now() < deadlineMs ? null : { error: "its thread does not respond" };
  };
}

function startThread(workerData: ThreadData): Worker {
  const transferList = workerData.port === undefined ? [] : [workerData.port];
  const options = { name: "balsa-offline", execArgv: threadFlags(process.execArgv), workerData, transferList };
  return new Worker(threadEntry("offline"), options).on("error", () => undefined);
}

async function runOnThread<Value>(task: ThreadTask): Promise<Value> {
  const worker = startThread(task);
  try {
    const [result] = (await once(worker, "message")) as [ThreadResult<Value>];
    if ("error" in result) throw new StartError(result.error);
    return result.value;
  } finally {
    await worker.terminate();
  }
}
