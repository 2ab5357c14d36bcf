/**
 * @module
 * Makes V8 free a busy thread's dead buffers by young collections, which are cheap.
 *
 * A thread that passes buffers on allocates little on its heap, so young collections are rare. V8 then starts a full
 * collection whenever the buffers have grown by about the heap's size, and glibc keeps each thread's peak. No option of
 * a thread changes that amount, and no function starts a collection without a long pause. So the thread allocates what
 * makes V8 start an ordinary one.
 *
 * Only the packed rows of a large command are freed by hand, because a later use of any other buffer would silently
 * read no bytes.
 *
 * Relies on an internal: the 64 MiB of new buffers at which V8 starts a collection. Tested in
 * `test/unit/actors/runtime/buffer-collection.test.ts`.
 */

import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";

const mebibyte = 1024 * 1024;
const checkMs = 4;

/** By how much a thread's buffers may grow before it starts a collection of each kind. */
export interface BufferGrowth {
  readonly youngBytesMax: number;
  readonly allBytesMax: number;
}

/** Saves processor time. With smaller steps, values of 1 MB survive two collections, and so need a full one. */
export const usualGrowth: BufferGrowth = { youngBytesMax: 6 * mebibyte, allBytesMax: Number.POSITIVE_INFINITY };
/** Saves memory. */
export const smallGrowth: BufferGrowth = { youngBytesMax: 3 * mebibyte, allBytesMax: 16 * mebibyte };

export interface ThreadBuffers {
  nowMs(): number;
  /** The size of all buffers, live or dead. */
  bytes(): number;
  collectYoung(): void;
  /** Starts an incremental collection. */
  collectAll(): void;
}

/** Returns the function to call whenever the thread works, so an idle thread is not woken. */
export function watchBuffers(growth: BufferGrowth, buffers: ThreadBuffers = ownBuffers): () => void {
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
    if (bytes < sinceYoung + growth.youngBytesMax) return;
    const isFull = bytes >= sinceAll + growth.allBytesMax;
    if (isFull) buffers.collectAll();
    else buffers.collectYoung();
    sinceYoung = buffers.bytes();
    if (isFull) sinceAll = sinceYoung;
  };
}

/** Keeps the compiler from removing the allocations. */
const filler: { array: unknown } = { array: null };

/** An array of this length has 64 KiB. One that is much larger would go to another space. */
const fillerLength = 8192;

/**
 * Fills the thread's young generation. The collection typically takes under a millisecond. Does nothing if a flag has
 * enlarged that generation beyond the thread's limit, since filling it would take long.
 */
export function collectYoung(): void {
  const space = getHeapSpaceStatistics().find(({ space_name: name }) => name === "new_space");
  const freeBytes = space?.space_available_size ?? 0;
  if (freeBytes > (resourceLimits.maxYoungGenerationSizeMb ?? 0) * mebibyte) return;
  // oxlint-disable-next-line unicorn/no-new-array -- Only the allocation matters, and filling the array would cost more.
  for (let bytes = 0; bytes <= freeBytes; bytes += 8 * fillerLength) filler.array = new Array(fillerLength);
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
      // oxlint-disable-next-line typescript/no-meaningless-void-operator -- Only the allocation matters.
      void new ArrayBuffer(64 * mebibyte);
    } catch {
      // The address space is limited. V8's own collections remain.
    }
  },
};
