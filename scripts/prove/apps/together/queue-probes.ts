/**
 * @module
 * Probes of queues. A further call of the queue needs only another entry in the list.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import type { Task, WorkOptions } from "../../../../src/client/index.ts";
import { Arrivals, type Probe, type Round } from "./probe.ts";

const delayMs = 500;
/** Long enough that a worker has usually found its queue empty, and depends on its watch. */
const idleMs = 200;

export const queueProbes: readonly Probe[] = [
  {
    name: "a delayed item",
    async run(round) {
      const { other, name, ledger } = round;
      const { starts, task } = await idleWorker(round);
      const dueMs = Date.now() + delayMs;
      await other.queue(name).add("later", { delay: `${delayMs}ms` });
      const { atMs } = await ledger.within("a due item starts", starts.at(0), delayMs);
      await task.stop();
      ledger.never("items that started early or twice", atMs < dueMs || starts.values.length > 1);
    },
  },
  {
    name: "a failed item",
    async run(round) {
      const { other, name, ledger } = round;
      const { starts, task } = await idleWorker(round, { attempts: 2, backoff: `${delayMs}ms` });
      await other.queue(name).add(failsOnce);
      const first = await ledger.within("an added item starts", starts.at(0));
      const second = await ledger.within("a failed item starts again", starts.at(1), delayMs);
      await task.stop();
      ledger.never("attempts whose fence does not rise", second.fence <= first.fence);
    },
  },
  {
    name: "a paused queue",
    async run(round) {
      const { other, name, ledger } = round;
      const queue = other.queue(name);
      const { starts, task } = await idleWorker(round);
      await queue.pause();
      await queue.add("held back");
      await sleep(idleMs);
      ledger.never("items that started in a paused queue", starts.values.length > 0);
      await queue.resume();
      await ledger.within("an item of a resumed queue starts", starts.at(0));
      await task.stop();
    },
  },
];

/** The value of an item whose first attempt throws. */
const failsOnce = "fails once";

interface Start {
  readonly value: unknown;
  readonly fence: number;
  readonly atMs: number;
}

/** Starts a worker of `app` on the round's queue, and records each attempt. */
async function idleWorker(
  { app, name, taskOptions }: Round,
  options: WorkOptions = {},
): Promise<{ readonly starts: Arrivals<Start>; readonly task: Task }> {
  const starts = new Arrivals<Start>();
  const planned = new Error(failsOnce);
  const task = app.queue(name).work(
    (value, { fence, attempt }) => {
      starts.add({ value, fence, atMs: Date.now() });
      if (value === failsOnce && attempt === 1) throw planned;
    },
    { ...taskOptions, ...options, onError: (error) => error === planned || taskOptions.onError(error) },
  );
  await sleep(idleMs);
  return { starts, task };
}
