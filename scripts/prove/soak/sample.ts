/**
 * @module
 * One measurement of what this process holds. It needs Linux.
 */

import { readdirSync, readlinkSync } from "node:fs";
import { unlessGone } from "../../torture/disk-use.ts";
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
