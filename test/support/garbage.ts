/**
 * @module
 * Garbage collection on demand.
 */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Runs a major collection in an event-loop iteration that retains no tick object. */
export function collectGarbage(): Promise<void> {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as () => void;
  return new Promise((resolve) => {
    setImmediate(() => {
      gc();
      resolve();
    });
  });
}
