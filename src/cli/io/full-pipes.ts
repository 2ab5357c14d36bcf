/**
 * @module
 * Lets a command end after a stop signal, although nothing reads its output. The command stops waiting for its writes,
 * and cleans up as usual. The reader then has `drainMsMax` to take the rest.
 *
 * Relies on an internal: the `_write` and `_writev` of `process.stderr`, which are replaced. Tested in
 * `test/integration/faults/full-pipes.test.ts`.
 */

import { write } from "node:fs";
import { Socket } from "node:net";
import { callbackify, promisify } from "node:util";
import { onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { codeOf } from "../../base/errors/caught.ts";
import { stopRequested } from "../../cluster/launch/stop-signal.ts";

const drainMsMax = 2_000;
const retryMs = 20;

/** The number of writes in flight in Node's thread pool. */
let poolWrites = 0;

/** Waits for a write until a stop signal. The write itself goes on. */
export function untilStopped<Result>(writing: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    writing.finally(onAbort(stopRequested, () => resolve(undefined))).then(resolve, reject);
  });
}

/** Call this once the command has done its work. The signal may come before or after that. */
export function exitIfOutputStalls(): void {
  const exitIfStalled = (): void => {
    if (process.stdout.writableLength + process.stderr.writableLength + poolWrites === 0) return;
    process.stderr.write("balsa: the output is incomplete, because its reader has not taken it in time\n");
    process.exit(process.exitCode || 1);
  };
  onAbort(stopRequested, () => setTimeout(exitIfStalled, drainMsMax).unref());
}

/** Marks a write of `node:fs`. An exit would wait for its thread, so meanwhile the process ends by SIGTERM instead. */
export async function inThreadPool<Result>(writing: Promise<Result>): Promise<Result> {
  const terminate = (): void => void process.removeAllListeners("SIGTERM").kill(process.pid, "SIGTERM");
  process.on("exit", terminate);
  poolWrites += 1;
  try {
    return await writing;
  } finally {
    poolWrites -= 1;
    process.off("exit", terminate);
  }
}

/**
 * Moves the writes of stderr to the thread pool. A pipe becomes blocking once a child inherits it, so a full one would
 * halt this process: it could neither handle a signal, nor end a child whose lock is lost.
 */
export function shareStderr(): void {
  const { stderr } = process;
  if (!(stderr instanceof Socket) || stderr.isTTY || process.platform === "win32") return;
  const _write = callbackify((chunk: string | Uint8Array, _encoding: string) =>
    writeAll(stderr.fd, Buffer.from(chunk)),
  );
  Object.assign(stderr, { _write, _writev: undefined });
}

async function writeAll(fd: number, bytes: Uint8Array): Promise<void> {
  for (let offset = 0; offset < bytes.byteLength;) {
    try {
      offset += (await inThreadPool(promisify(write)(fd, bytes, offset))).bytesWritten;
    } catch (cause) {
      if (codeOf(cause) !== "EAGAIN") throw cause;
      await sleep(retryMs); // The child has made the pipe non-blocking again.
    }
  }
}
