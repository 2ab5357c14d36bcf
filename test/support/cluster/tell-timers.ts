/**
 * @module
 * For `node --import`: writes `waited MS` to stderr when a timeout fires that was set after the first SIGTERM. MS is the
 * time since that signal on a clock that only these timeouts move. So a slow machine does not add to it.
 */

import { writeSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

function reportTimers(): void {
  const realSetTimeout = setTimeout;
  let nowMs = 0;
  const telling = (fired: (...args: unknown[]) => void, ms = 0, ...args: unknown[]): NodeJS.Timeout => {
    const dueMs = nowMs + ms;
    return realSetTimeout(() => {
      nowMs = Math.max(nowMs, dueMs);
      writeSync(2, `waited ${nowMs}\n`);
      fired(...args);
    }, ms);
  };
  Object.assign(globalThis, { setTimeout: telling });
}

if (isMainThread) process.once("SIGTERM", reportTimers);
