/**
 * @module
 * Timers that a test's fake ones do not replace. Those replace the globals, and may also replace the exports of
 * `node:timers`, even where a module has already imported them. Fakes that precede Balsa's import stay in effect.
 */

import { clearInterval, setImmediate, setInterval, setTimeout } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";

export const realTimers: {
  readonly setTimeout: typeof setTimeout;
  readonly setImmediate: typeof setImmediate;
  readonly setInterval: typeof setInterval;
  readonly clearInterval: typeof clearInterval;
  readonly sleep: typeof sleep;
} = { setTimeout, setImmediate, setInterval, clearInterval, sleep };
