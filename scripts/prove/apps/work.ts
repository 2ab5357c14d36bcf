/**
 * @module
 * The work of the app in the experiment. It is careless on purpose: it still writes after its signal has fired.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import type { BalsaClient, Task } from "../../../src/client/index.ts";
import { machineMs, type Report } from "./reports.ts";

export const ttlMs = 2_000;
export const queueName = "jobs";
export const donePrefix = "done/";
export const sharedCounter = "counter of the app";
export const schedules: readonly string[] = ["a", "b", "c", "d"];
/** Long enough that a fault finds its worker before `done`, even on a busy machine. */
const jobMs = 800;
const tickMs = 400;
const writeEveryMs = 50;

type Reporter = (report: Report) => void;

/** Errors are expected during faults. The last line of the log explains a process that ends. */
const options = { ttl: `${ttlMs}ms`, onError: (cause: unknown) => console.error(String(cause)) };

/** Starts a singleton that writes, schedules, a queue worker and a counter. */
export function startWork(client: BalsaClient, report: Reporter): void {
  startWriter(client, report);
  for (const schedule of schedules) {
    const run = async ({ tick }: { readonly tick: Date }): Promise<void> => {
      report({ kind: "tick", schedule, tickMs: tick.getTime(), wallMs: Date.now() });
      await sleep(tickMs);
    };
    client.schedule(schedule, "* * * * * *", run, options);
  }
  startWorker(client, report);
  void count(client, sharedCounter, report, { pauseMs: 10 });
}

/** Starts a singleton that only holds its turn. */
export function startIdler(client: BalsaClient, report: Reporter): Task {
  return client.singleton("idler", ({ fence }) => report({ kind: "turn", fence, at: machineMs() }));
}

/** Increments the key until `signal` fires. */
export async function count(
  client: BalsaClient,
  key: string,
  report: Reporter,
  { pauseMs, signal }: { readonly pauseMs: number; readonly signal?: AbortSignal },
): Promise<void> {
  while (signal?.aborted !== true) {
    report({ kind: "incrementing", key });
    const value = await client.increment(key).catch(() => undefined);
    if (value !== undefined) report({ kind: "incremented", key, value });
    await sleep(pauseMs);
  }
}

function startWriter(client: BalsaClient, report: Reporter): void {
  client.singleton(
    "writer",
    async ({ signal, fence, held }) => {
      report({ kind: "turn", fence, at: machineMs() });
      for (let isLast = false; !isLast; await sleep(writeEveryMs, signal)) {
        isLast = signal.aborted;
        const at = machineMs();
        const then = [{ put: { key: "guarded", value: String(fence) } }];
        const { succeeded, revision } = await client.txn({ if: [held], then });
        report({ kind: "write", fence, at, revision: succeeded ? revision : null });
      }
    },
    options,
  );
}

function startWorker(client: BalsaClient, report: Reporter): void {
  client.queue<string>(queueName).work(
    async (id, job) => {
      const { fence } = job;
      report({ kind: "job", id, fence, at: machineMs() });
      await sleep(jobMs);
      const done = { kind: "done", id, fence, at: machineMs() } as const;
      try {
        await job.done([{ put: { key: `${donePrefix}${id}`, value: "" } }]);
        report({ ...done, committed: true });
      } catch (cause) {
        if (cause instanceof BalsaError && cause.code === "PRECONDITION_FAILED") report({ ...done, committed: false });
        throw cause;
      }
    },
    { ...options, concurrency: 8, attempts: 20, backoff: "100ms" },
  );
}
