/**
 * @module
 * For `node --import`: writes `waited MS` to stderr when a timeout fires that was set after the first SIGTERM. MS is the
 * time since that signal on a clock that only these timeouts move. So a slow machine does not add to it.
 */

import { writeSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

const realSetTimeout = globalThis.setTimeout;
let hasSignal = false;
let nowMs = 0;

/** A node keeps the global function of its start, if that has this name. */
function setTimeout(fired: (...args: unknown[]) => void, ms = 0, ...args: unknown[]): NodeJS.Timeout {
  if (!hasSignal) return realSetTimeout(fired, ms, ...args);
  const dueMs = nowMs + ms;
  return realSetTimeout(() => {
    nowMs = Math.max(nowMs, dueMs);
    writeSync(2, `waited ${nowMs}\n`);
    fired(...args);
  }, ms);
}

if (isMainThread) {
  Object.assign(globalThis, { setTimeout });
  process.once("SIGTERM", () => (hasSignal = true));
}
