/**
 * @module
 * A write reports nothing until it is done. These timers count progress in the shared counters meanwhile, so that a
 * busy store is not mistaken for a hung one. Both stop counting if the disk hangs.
 */

import { statSync } from "node:fs";
import type { SharedCounters } from "../runtime/shared-counters.ts";

const progressMs = 1000;
/** The number of rows that a slow disk writes in `progressMs`. */
const rowsPerInterval = 16_384;

const compactionCheckMs = 250;

/** Counts progress for a time that the batch's size bounds. Returns a function that stops it. */
export function reportWriteProgress(counters: SharedCounters, rows: number): () => void {
  let remaining = Math.floor(rows / rowsPerInterval);
  if (remaining === 0) return () => undefined;
  const timer = setInterval(() => {
    counters.add("applySteps", 1);
    remaining -= 1;
    if (remaining === 0) clearInterval(timer);
  }, progressMs);
  return () => clearInterval(timer);
}

/**
 * LevelDB blocks a write for seconds when its compactions are behind. A compaction creates and removes tables, so this counts
 * progress while the database's directory changes. Returns a function that stops it.
 */
export function reportCompactionProgress(counters: SharedCounters, directory: string): () => void {
  let lastChangeMs: number | undefined;
  const timer = setInterval(() => {
    const changeMs = modifiedAtMs(directory);
    if (changeMs === undefined) return;
    if (lastChangeMs !== undefined && changeMs !== lastChangeMs) counters.add("applySteps", 1);
    lastChangeMs = changeMs;
  }, compactionCheckMs);
  return () => clearInterval(timer);
}

function modifiedAtMs(directory: string): number | undefined {
  try {
    return statSync(directory).mtimeMs;
  } catch {
    return undefined; // The write itself reports a failing disk.
  }
}
