/**
 * @module
 * Terminates the threads of actors, each only when its latch allows it (src/base/async/termination-latch.ts).
 */

import type { Worker } from "node:worker_threads";
import type { TerminationLatch } from "../../base/async/termination-latch.ts";
import { sleep } from "../../base/async/timer.ts";

/** For a latch as the process exits. It is held for microseconds, longer on a slow disk, and for ever by a thread that died. */
const exitWaitMsMax = 30_000;

/** Of all crews in this process, until they end. */
const threads = new Map<Worker, TerminationLatch>();

/** Called once for each thread, as it is made. */
export function enrolThread(worker: Worker, latch: TerminationLatch): void {
  if (threads.size === 0) process.on("exit", closeLatches);
  threads.set(worker, latch);
  worker.once("exit", () => {
    threads.delete(worker);
    if (threads.size === 0) process.off("exit", closeLatches);
  });
}

/** Resolves when it has ended. */
export async function terminateThread(worker: Worker): Promise<void> {
  while (threads.get(worker)?.close() === false) await sleep(1);
  await worker.terminate();
}

/** Ends them all. False when one goes on after `waitMsMax`: it waits for the system. */
export async function endThreads(waitMsMax: number): Promise<boolean> {
  const ended = Promise.all([...threads.keys()].map(terminateThread));
  await Promise.race([ended, sleep(waitMsMax)]);
  return threads.size === 0;
}

/** Node.js terminates the threads that are left when the process exits. */
function closeLatches(): void {
  for (const latch of threads.values()) latch.close(exitWaitMsMax);
}
