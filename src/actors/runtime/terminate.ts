/**
 * @module
 * Terminates actor threads, each only when its `TerminationLatch` allows it.
 *
 * Node.js may abort the whole process if a thread is terminated at the wrong moment:
 *
 * - within a call of `fs/promises` (`req_wrap_async != nullptr` in node_file.cc), of which a start makes many. This
 *   was seen in version 20, and is too rare to rule out in later ones;
 * - within a microtask, if an HTTP/2 request is read before the event loop stops (`onread->IsFunction()` in
 *   stream_base.cc).
 *
 * So such a thread is first asked to exit between two tasks.
 */

import type { Worker } from "node:worker_threads";
import { realClock } from "../../base/async/clock.ts";
import type { TerminationLatch } from "../../base/async/termination-latch.ts";
import { sleep } from "../../base/async/timer.ts";

/**
 * How long the exiting process waits for a latch. A latch is held for microseconds, longer on a slow disk, and forever
 * by a dead thread.
 */
const exitWaitMsMax = 30_000;

/** How long a thread gets to exit by itself. */
const exitGraceMs = 1_000;

export interface Termination {
  readonly latch: TerminationLatch;
  readonly exited: Promise<void>;
  /** Asks the thread to exit if terminating it could abort the process. Returns whether it has asked. */
  readonly askToExit: () => boolean;
}

/** The running actor threads of all nodes in this process. */
const threads = new Map<Worker, Termination>();

/** Call it once for each new thread. */
export function registerThread(worker: Worker, termination: Termination): void {
  if (threads.size === 0) process.on("exit", onProcessExit);
  threads.set(worker, termination);
  worker.once("exit", () => {
    threads.delete(worker);
    if (threads.size === 0) process.off("exit", onProcessExit);
  });
}

/** Resolves when the thread has ended. */
export async function terminateThread(worker: Worker): Promise<void> {
  const thread = threads.get(worker);
  if (thread?.askToExit()) await Promise.race([thread.exited, sleep(exitGraceMs, undefined, { background: true })]);
  while (threads.get(worker)?.latch.close() === false) await sleep(1);
  await worker.terminate();
}

/** For a main thread that will not return to its event loop. The threads run no more JavaScript after this. */
export function terminateThreadsNow(workers: readonly Worker[]): void {
  prepareTermination(workers.flatMap((worker) => threads.get(worker) ?? []));
  for (const worker of workers) void worker.terminate();
}

/** Terminates all threads. Returns false if one is still running after `waitMsMax`, blocked in a system call. */
export async function terminateAllThreads(waitMsMax: number): Promise<boolean> {
  const ended = Promise.all([...threads.keys()].map(terminateThread));
  await Promise.race([ended, sleep(waitMsMax)]);
  return threads.size === 0;
}

/** Node.js terminates the threads that are left when the process exits. */
function onProcessExit(): void {
  prepareTermination([...threads.values()]);
}

/** The latches close last, because a thread that blocks at its latch cannot exit. */
function prepareTermination(all: readonly Termination[]): void {
  const deadlineMs = realClock.monotonic() + exitGraceMs;
  for (const { latch } of all.filter((thread) => thread.askToExit()))
    latch.awaitExit(deadlineMs - realClock.monotonic());
  for (const { latch } of all) latch.close(exitWaitMsMax);
}
