/**
 * @module
 * Probes of queues. A further call of the queue needs only another entry in the list.
 */

import { isDeepStrictEqual } from "node:util";
import { sleep } from "../../../../src/base/async/timer.ts";
import { messageOf } from "../../../../src/base/errors/caught.ts";
import type { Task, WorkOptions } from "../../../../src/client/index.ts";
import { tickOf } from "../repeats/history.ts";
import { Arrivals, type Probe, type Round, ttl } from "./probe.ts";

const delayMs = 500;
const tickMs = 1_000;
/** The step in which cluster time advances by default. */
const clusterStepMs = 100;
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
      ledger.never("wrong results of isPaused", !(await round.app.queue(name).isPaused()));
      await queue.resume();
      ledger.never("wrong results of isPaused", await round.app.queue(name).isPaused());
      await ledger.within("an item of a resumed queue starts", starts.at(0));
      await task.stop();
    },
  },
  {
    name: "an item with its own attempts and backoff",
    async run(round) {
      const { app, other, name, ledger } = round;
      const { starts, task } = await idleWorker(round, { attempts: 1, backoff: "1h", keep: ttl });
      const id = await other.queue(name).add(failsOnce, { attempts: 2, backoff: delayMs });
      const finished = app.queue(name).finished(id);
      const result = await ledger.within("finished has the result of a second attempt", finished, delayMs);
      await task.stop();
      const [first, second] = await Promise.all([starts.at(0), starts.at(1)]);
      ledger.never("wrong results of finished", result !== 2);
      ledger.never("attempts before the item's own backoff", second.atMs - first.atMs < delayMs);
    },
  },
  {
    name: "an item that dies",
    async run(round) {
      const { app, other, name, ledger } = round;
      const queue = app.queue(name);
      const id = await other.queue(name).add(failsOnce, { attempts: 1, delay: `${delayMs}ms` });
      const finished = queue.finished(id).then(() => "no error", messageOf);
      const { task } = await idleWorker(round);
      const error = await ledger.within("finished has the error of a dead item", finished, delayMs);
      await task.stop();
      ledger.never("wrong results of finished", !error.includes(failsOnce));
      const dead = [await valuesOf(queue.list("dead")), await queue.count("dead")];
      ledger.never("wrong listings and counts of a queue", !isDeepStrictEqual(dead, [[failsOnce], 1]));
    },
  },
  {
    name: "a listed queue",
    async run({ app, other, name, ledger }) {
      const [queue, listed] = [other.queue(name), app.queue(name)];
      await queue.addMany([{ value: "due" }, { value: "later", delay: "1h" }]);
      const read = Promise.all([
        valuesOf(listed.list("waiting")),
        valuesOf(listed.list("delayed")),
        listed.count("waiting"),
        listed.count("delayed"),
      ]);
      const found = await ledger.within("a queue is listed and counted", read);
      ledger.never(
        "wrong listings and counts of a queue",
        !isDeepStrictEqual(found, [["due", "later"], ["later"], 2, 1]),
      );
      await queue.clear("waiting");
      await sleep(idleMs);
    },
  },
  {
    name: "a repeat",
    async run(round) {
      const { app, other, name, ledger } = round;
      const queue = other.queue(name);
      const { starts, task } = await idleWorker(round);
      await queue.repeat("each second", "* * * * * *", "tick");
      const stored = await valuesOf(app.queue(name).repeats());
      await ledger.within("a new repeat adds an item", starts.at(0), tickMs);
      // The next tick is dropped if the first item has not been acknowledged by then.
      await ledger.within("a repeat adds its next item", starts.at(1), 2 * tickMs);
      const wasThere = await queue.unrepeat("each second");
      const removedMs = Date.now();
      await sleep(tickMs + idleMs);
      await task.stop();
      const left = await valuesOf(app.queue(name).repeats());
      ledger.never("wrong listings of repeats", !isDeepStrictEqual([stored, wasThere, left], [["tick"], true, []]));
      ledger.never(
        "ticks that added two items",
        new Set(starts.values.map(({ id }) => id)).size < starts.values.length,
      );
      ledger.never(
        "items added after unrepeat",
        starts.values.some(({ id }) => tickOf(id).tickMs > removedMs),
      );
    },
  },
  {
    name: "a rate",
    async run(round) {
      const { other, name, ledger } = round;
      const options = { concurrency: 4, rate: { max: 2, per: `${delayMs}ms` } };
      const starts = new Arrivals<Start>();
      const workers = await Promise.all(
        [round.app, other].map((app) => idleWorker({ ...round, app }, options, starts)),
      );
      const addedMs = Date.now();
      await other.queue(name).addMany([1, 2, 3, 4, 5].map((value) => ({ value })));
      await ledger.within("items start in the next windows of a rate", starts.at(4), 2 * delayMs);
      await Promise.all(workers.map(({ task }) => task.stop()));
      // The first window counts from the start of the step in which it opens. Both clocks round to milliseconds.
      const openedMs = addedMs - clusterStepMs - 2;
      const isEarly = ({ atMs }: Start, at: number): boolean => atMs < openedMs + Math.floor(at / 2) * delayMs;
      ledger.never("items that started before their window", starts.values.some(isEarly));
    },
  },
];

/** The value of an item whose first attempt throws. */
const failsOnce = "fails once";

interface Start {
  readonly id: string;
  readonly value: unknown;
  readonly fence: number;
  readonly atMs: number;
}

/** Starts a worker of `app` on the round's queue, and records each attempt. An item's result is its attempt. */
async function idleWorker(
  { app, name, taskOptions }: Round,
  options: WorkOptions & { readonly rate?: { readonly max: number; readonly per: string } } = {},
  starts = new Arrivals<Start>(),
): Promise<{ readonly starts: Arrivals<Start>; readonly task: Task }> {
  const planned = new Error(failsOnce);
  const task = app.queue(name).work(
    (value, { id, fence, attempt }) => {
      starts.add({ id, value, fence, atMs: Date.now() });
      if (value === failsOnce && attempt === 1) throw planned;
      return attempt;
    },
    { ...taskOptions, ...options, onError: (error) => error === planned || taskOptions.onError(error) },
  );
  await sleep(idleMs);
  return { starts, task };
}

async function valuesOf(entries: AsyncIterable<{ readonly value: unknown }>): Promise<string[]> {
  const values: string[] = [];
  for await (const { value } of entries) values.push(String(value));
  return values.sort();
}
