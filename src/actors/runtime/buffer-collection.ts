/**
 * @module
 * Makes V8 free a busy thread's dead buffers earlier, for small containers.
 *
 * A thread that passes buffers on allocates little on its heap. V8 then collects only once the buffers have grown by
 * 64 MiB, and glibc keeps each thread's peak. No option of a thread changes that amount, and no function starts a
 * collection without a long pause. So the thread allocates what makes V8 start one of its ordinary collections.
 */

import { getHeapStatistics } from "node:v8";

const mebibyte = 1024 * 1024;
const youngGrowthBytesMax = 3 * mebibyte;
const oldGrowthBytesMax = 16 * mebibyte;
const checkMs = 4;

export interface ThreadBuffers {
  nowMs(): number;
  /** The size of all buffers, live or dead. */
  bytes(): number;
  collectYoung(): void;
  /** Starts an incremental collection. */
  collectAll(): void;
}

/**
 * Returns the function to call whenever the thread works, so an idle thread is not woken. A full collection ends with
 * a pause of some milliseconds, which the raft thread must avoid.
 */
export function watchBuffers(scope: "young" | "all", buffers: ThreadBuffers = ownBuffers): () => void {
  let checkedMs = buffers.nowMs();
  /** The smallest sizes since the last collection of each kind. */
  let sinceYoung = buffers.bytes();
  let sinceAll = sinceYoung;
  return () => {
    const nowMs = buffers.nowMs();
    if (nowMs - checkedMs < checkMs) return;
    checkedMs = nowMs;
    const bytes = buffers.bytes();
    sinceYoung = Math.min(sinceYoung, bytes);
    sinceAll = Math.min(sinceAll, bytes);
    if (bytes < sinceYoung + youngGrowthBytesMax) return;
    const isFull = scope === "all" && bytes >= sinceAll + oldGrowthBytesMax;
    if (isFull) buffers.collectAll();
    else buffers.collectYoung();
    sinceYoung = buffers.bytes();
    if (isFull) sinceAll = sinceYoung;
  };
}

/** Keeps the compiler from removing the allocations. */
const filler: { array: unknown } = { array: null };

/** Fills a young generation of 3 MB, whose objects have 1 MiB. The collection typically takes under a millisecond. */
export function collectYoung(): void {
  // oxlint-disable-next-line unicorn/no-new-array -- Only the allocation matters, and filling the array would cost more.
  for (let count = 0; count < 15; count++) filler.array = new Array(8192);
  filler.array = null;
}

/** The buffers of the calling thread. */
export const ownBuffers: ThreadBuffers = {
  nowMs: () => performance.now(),
  bytes: () => getHeapStatistics().external_memory,
  collectYoung,
  collectAll() {
    try {
      // V8's `kExternalAllocationSoftLimit`. Pages that are never touched take no memory.
      void new ArrayBuffer(64 * mebibyte);
    } catch {
      // The address space is limited. V8's own collections remain.
    }
  },
};
