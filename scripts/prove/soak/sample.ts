/**
 * @module
 * One measurement of what this process holds. It needs Linux.
 */

import { readdirSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import { type HeapUse, measureHeaps } from "./heaps.ts";

export type Phase = "idle" | "busy" | "restarting";

export interface Sample extends HeapUse {
  readonly processListeners: number;
  readonly sockets: number;
  /** All other file descriptors. */
  readonly files: number;
  readonly threads: number;
  /** The peak since the last sample. Disk use rises and falls with snapshots. */
  readonly diskBytes: number;
  readonly residentBytes: number;
}

export async function takeSample(diskBytes: number): Promise<Sample> {
  const residentBytes = process.memoryUsage.rss();
  const heaps = await measureHeaps();
  const targets = readdirSync("/proc/self/fd").map((fd) => unlessGone(() => readlinkSync(`/proc/self/fd/${fd}`), ""));
  const sockets = targets.filter((target) => target.startsWith("socket:")).length;
  return {
    ...heaps,
    processListeners: process.eventNames().reduce((sum, name) => sum + process.listenerCount(name), 0),
    sockets,
    files: targets.length - sockets,
    threads: readdirSync("/proc/self/task").length,
    diskBytes,
    residentBytes,
  };
}

export function bytesUnder(path: string): number {
  return unlessGone(() => {
    const stats = statSync(path);
    return stats.isDirectory()
      ? readdirSync(path).reduce((sum, name) => sum + bytesUnder(join(path, name)), 0)
      : stats.size;
  }, 0);
}

/** The node deletes and closes files meanwhile. */
function unlessGone<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return fallback;
    throw cause;
  }
}
