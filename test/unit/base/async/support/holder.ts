import { workerData } from "node:worker_threads";
import { adoptLatch, TerminationLatch, uninterrupted } from "../../../../../src/base/async/termination-latch.ts";

// Makes two calls that must not be interrupted. The first lasts until the test releases it.
const { memory, steps, mayEnd } = workerData as { memory: SharedArrayBuffer; steps: Int32Array; mayEnd: Int32Array };
adoptLatch(new TerminationLatch(memory));
uninterrupted(() => {
  Atomics.store(steps, 0, 1);
  Atomics.wait(mayEnd, 0, 0);
});
Atomics.store(steps, 0, 2);
uninterrupted(() => Atomics.store(steps, 0, 3));
