/**
 * @module
 * Terminates actor threads, each only when its `TerminationLatch` allows it.
 */

import type { Worker } from "node:worker_threads";
import type { TerminationLatch } from "../../base/async/termination-latch.ts";
import { sleep } from "../../base/async/timer.ts";

/**
 * How long the exiting process waits for a latch. A latch is held for microseconds, longer on a slow disk, and forever
 * by a dead thread.
 */
const exitWaitMsMax = 30_000;

/** The running actor threads of all nodes in this process. */
const threads = new Map<Worker, TerminationLatch>();

/** Call it once for each new thread. */
export function registerThread(worker: Worker, latch: TerminationLatch): void {
  if (threads.size === 0) process.on("exit", closeLatches);
  threads.set(worker, latch);
  worker.once("exit", () => {
    threads.delete(worker);
    if (threads.size === 0) process.off("exit", closeLatches);
  });
}

/** Resolves when the thread has ended. */
export async function terminateThread(worker: Worker): Promise<void> {
  while (threads.get(worker)?.close() === false) await sleep(1);
  await worker.terminate();
}

/** For a main thread that will not return to its event loop. The thread runs no more JavaScript after this. */
export function terminateThreadNow(worker: Worker): void {
  threads.get(worker)?.close(exitWaitMsMax);
  void worker.terminate();
}

/** Terminates all threads. Returns false if one is still running after `waitMsMax`, blocked in a system call. */
export async function terminateAllThreads(waitMsMax: number): Promise<boolean> {
  const ended = Promise.all([...threads.keys()].map(terminateThread));
  await Promise.race([ended, sleep(waitMsMax)]);
  return threads.size === 0;
}

/** Node.js terminates the threads that are left when the process exits. */
function closeLatches(): void {
  for (const latch of threads.values()) latch.close(exitWaitMsMax);
}
