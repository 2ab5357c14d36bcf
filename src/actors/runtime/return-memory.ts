/**
 * @module
 * Sees that a thread gives back the memory of a load once that is over.
 *
 * V8 collects garbage when much is allocated. A thread that rests allocates next to nothing, so large buffers that it has
 * let go of would stay for hours. Nothing in JavaScript asks for a collection, but V8 begins one by itself, in small steps
 * beside the thread's work, when the buffers outside its heap have grown by 64 MiB since the last one. A large buffer that
 * is made and given up at once brings them there. Nobody writes to it, so it takes no memory.
 *
 * The heap has grown under the load, too, and shrinks with a collection. So there are up to two full ones after a load. The
 * part for new objects only shrinks when V8 has seen few of them for 5 s (`kLowAllocationThroughput`), and it looks back to
 * the last collection: so the first prepares the second. Each is left out if the thread holds little more than its least.
 */

import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { MessageChannel, type MessagePort } from "node:worker_threads";

const mebibyte = 1024 * 1024;

const periodMs = 5_000;
/** A thread that is busy for more of its time allocates, and V8 collects there without this. */
const busyShareMax = 0.2;
/** A thread that is busy for less of its time rests. */
const restingShareMax = 0.05;
/** After how many resting periods in a row. Two of them last longer than V8 looks back. */
const fullCollections: readonly number[] = [1, 3];
/** Less is not worth a collection. */
const surplusBytesMin = 12 * mebibyte;

/** `full`: whatever there is. `buffers`: if more than 8 MiB of them have come since the last one. */
export type Collection = "full" | "buffers" | "none";

/** What brings V8 to the 64 MiB that it waits for (`kExternalAllocationSoftLimit`). */
const pressureBytes: Readonly<Record<Exclude<Collection, "none">, number>> = {
  full: (64 + 8) * mebibyte,
  buffers: (64 - 8) * mebibyte,
};

/**
 * Looks after the calling thread until `clearInterval`; keeps no process alive. `onlyAfterLoads`: for a thread that others
 * wait for.
 */
export function returnMemory(onlyAfterLoads: boolean): NodeJS.Timeout {
  const closed = closedPort();
  let since = performance.eventLoopUtilization();
  const schedule = new CollectionSchedule(onlyAfterLoads);
  const timer = setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(since);
    since = performance.eventLoopUtilization();
    beginCollection(closed, schedule.onPeriod(utilization, heldMemory()));
  }, periodMs);
  return timer.unref();
}

export interface HeldMemory {
  /** The part of the heap for new objects. */
  readonly youngBytes: number;
  /** The rest of the heap, and buffers. */
  readonly otherBytes: number;
}

function heldMemory(): HeldMemory {
  const heap = getHeapStatistics();
  const youngBytes = getHeapSpaceStatistics().find((space) => space.space_name === "new_space")?.space_size ?? 0;
  return { youngBytes, otherBytes: heap.total_heap_size - youngBytes + heap.external_memory };
}

export class CollectionSchedule {
  readonly #onlyAfterLoads: boolean;
  /** In a row. */
  #restingPeriods = 0;
  /** The least `otherBytes` ever: what has outlived one collection may be garbage at the next. */
  #leastBytes = Number.POSITIVE_INFINITY;
  /** Whether a rest has had all its collections. Before that, even the least may be mostly garbage. */
  #hasRested = false;

  constructor(onlyAfterLoads: boolean) {
    this.#onlyAfterLoads = onlyAfterLoads;
  }

  /** What is due for a thread that was busy for that share of the last period. */
  onPeriod(share: number, { youngBytes, otherBytes }: HeldMemory): Collection {
    this.#restingPeriods = share <= restingShareMax ? this.#restingPeriods + 1 : 0;
    this.#hasRested ||= this.#restingPeriods > Math.max(...fullCollections);
    this.#leastBytes = Math.min(this.#leastBytes, otherBytes);
    const hasSurplus = !this.#hasRested || youngBytes + otherBytes - this.#leastBytes >= surplusBytesMin;
    if (hasSurplus && fullCollections.includes(this.#restingPeriods)) return "full";
    return share <= busyShareMax && !this.#onlyAfterLoads ? "buffers" : "none";
  }
}

/** `closed`: see `closedPort`. */
export function beginCollection(closed: MessagePort, collection: Collection): void {
  if (collection === "none") return;
  try {
    // What is transferred to nowhere is freed at once.
    closed.postMessage(null, [new ArrayBuffer(pressureBytes[collection])]);
  } catch (cause) {
    // The system promises no more memory than it has: V8 has collected all that it could before it gave up.
    if (!(cause instanceof RangeError)) throw cause;
  }
}

/** A port that leads nowhere. */
export function closedPort(): MessagePort {
  const { port1 } = new MessageChannel();
  port1.close();
  return port1;
}
