/**
 * @module
 * Returns a thread's free heap pages to the system after a load. V8 does that by itself, but minutes later and in part.
 * The inspector is the only interface for it that needs no flag for the whole process.
 *
 * Each collection costs a short pause, and V8 discards optimized code.
 */

import { getHeapStatistics } from "node:v8";
import type { RunningActor } from "./context.ts";

const checkMs = 10_000;
/** A thread that was busy for a smaller part of the time between two checks is idle. */
const idleUtilizationMax = 0.015;
/** Less growth is not worth a pause. */
const growthBytesMin = 3 * 1024 * 1024;
/**
 * The idle checks in a row that a collection needs. It also discards optimized code, so collecting between two bursts
 * would slow down the second.
 */
const idleChecksMin = 3;

export interface ThreadHeap {
  /** The total time for which the thread's event loop was busy. */
  busyMs(): number;
  /** The size of the heap and of its buffers. */
  bytes(): number;
  /** Rejects if the thread cannot be collected. */
  collect(): Promise<void>;
}

/**
 * Collects the garbage whenever the thread has grown and is idle. Each collection blocks the thread, typically for 20
 * ms, so the raft thread must not call this. Keeps no process alive.
 */
export function collectWhenIdle(actor: Pick<RunningActor, "dropCaches">, heap: ThreadHeap = ownHeap): void {
  let busyMs = heap.busyMs();
  let smallestBytes = 0;
  let idleChecks = 0;
  const timer = setInterval(() => {
    const busyBeforeMs = busyMs;
    busyMs = heap.busyMs();
    idleChecks = busyMs - busyBeforeMs > idleUtilizationMax * checkMs ? 0 : idleChecks + 1;
    if (idleChecks < idleChecksMin) return;
    const bytes = heap.bytes();
    smallestBytes = Math.min(smallestBytes, bytes);
    if (bytes < smallestBytes + growthBytesMin) return;
    idleChecks = 0;
    actor.dropCaches?.();
    heap.collect().then(
      () => {
        smallestBytes = heap.bytes();
      },
      // There is no inspector, or `--permission` forbids it. V8's own collections remain.
      () => clearInterval(timer),
    );
  }, checkMs);
  timer.unref();
}

/** The heap of the calling thread. */
export const ownHeap: ThreadHeap = {
  busyMs: () => performance.eventLoopUtilization().active,
  bytes() {
    const { total_physical_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
    return heapBytes + bufferBytes;
  },
  async collect() {
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    // A session within the thread opens no port, and is invisible to a debugger.
    session.connect();
    // Disconnecting within the callback would deadlock.
    await new Promise((resolve) => session.post("HeapProfiler.collectGarbage", () => setImmediate(resolve)));
    session.disconnect();
  },
};

/** Bun and Deno implement these interfaces only in part, and Deno may prompt for a permission. */
export function canCollect({ bun, deno }: Readonly<Record<string, string | undefined>> = process.versions): boolean {
  return bun === undefined && deno === undefined;
}
