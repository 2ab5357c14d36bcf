/**
 * @module
 * What keeps `process.nextTick` fast.
 *
 * Node makes an object with computed keys for each tick. V8 remembers the shape of these objects, but only weakly: a
 * major collection that finds no tick alive drops it. Later ticks have another shape. Code that was compiled for the first
 * shape then calls into V8 for each of these keys, for the rest of the thread's life. A tick takes 290 ns instead of 70,
 * and a request has seven. One tick that is never released keeps the shape.
 */

import { executionAsyncResource } from "node:async_hooks";

const kept: object[] = [];

/** To be called once, as a thread begins. Resolves with the tick that is kept. */
export function keepTickShape(): Promise<object> {
  return new Promise((resolve) => {
    process.nextTick(() => {
      // In a tick, that is the tick itself.
      const tick = executionAsyncResource();
      kept.push(tick);
      resolve(tick);
    });
  });
}
