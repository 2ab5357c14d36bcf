/**
 * @module
 * One instance of the queue benchmark, on Balsa or on BullMQ. It adds or works items from one request until the next,
 * because a request for each item would cost as much as the item. It prints a line when it is ready.
 */

import { once } from "node:events";
import express from "express";
import type * as library from "../../../src/index.ts";
import type { AppSettings } from "./app.ts";
import { opts, type Queue, queuesOnBalsa, queuesOnRedis, type Stop, value } from "./queue-backends.ts";

/** One operation. `endedAt` is from `Date.now()`, which all processes share. */
export interface Sample {
  readonly endedAt: number;
  readonly latencyMs: number;
}

interface Backend {
  readonly open: (name: string) => Queue;
  /** Adds children to the queue `rows`, and a last step to `imports` that follows them. */
  readonly addImport: (id: string, children: number) => Promise<unknown>;
  /** The servers that hold the data. */
  readonly countCopies: () => Promise<number>;
}

const fillBatch = 500;

async function onBalsa(options: library.AutoOptions): Promise<Backend> {
  // From the bundle, as in an app.
  const { auto } = (await import(import.meta.resolve("balsa"))) as typeof library;
  const { client } = await auto(options);
  const addImport = (id: string, length: number) => {
    const items = Array.from({ length }, () => ({ value }));
    return client.queue("rows").addBatch(id, items, { finally: { queue: client.queue("imports"), value: id } });
  };
  return {
    open: queuesOnBalsa(client),
    addImport,
    countCopies: async () => (await client.members.list()).filter(({ role }) => role === "voter").length,
  };
}

async function onRedis(port: number): Promise<Backend> {
  const bullmq = await import("bullmq");
  const { Redis } = await import("ioredis");
  const connection = { host: "127.0.0.1", port };
  const client = new Redis(connection);
  const open = await queuesOnRedis(connection);
  const flows = new bullmq.FlowProducer({ connection });
  const addImport = (id: string, length: number) => {
    const children = Array.from({ length }, () => ({ name: "item", queueName: "rows", data: value, opts }));
    return flows.add({ name: "last", queueName: "imports", data: id, opts, children });
  };
  return { open, addImport, countCopies: async () => (await client.info("replication")).split("state=online").length };
}

/** `record` takes the time at which an operation began. */
function startAdding(queue: Queue, callers: number, record: (since: number) => void): Stop {
  let isStopped = false;
  const call = async (): Promise<void> => {
    while (!isStopped) {
      const since = performance.now();
      await queue.add();
      record(since);
    }
  };
  // A failure ends the calls, and `stop` reports it.
  const ended = Promise.all(Array.from({ length: callers }, call));
  ended.catch(() => (isStopped = true));
  return () => {
    isStopped = true;
    return ended;
  };
}

/** An operation lasts from one item of a worker's slot until its next. */
function startWorking(queue: Queue, concurrency: number, record: (since: number) => void): Stop {
  const freeSince = Array.from({ length: concurrency }, () => performance.now());
  return queue.work(concurrency, () => {
    record(freeSince.shift() ?? Number.NaN);
    freeSince.push(performance.now());
  });
}

function appOn({ open, addImport, countCopies }: Backend): express.Express {
  const queues = new Map<string, Queue>();
  const queueOf = (name: string): Queue => {
    const queue = queues.get(name) ?? open(name);
    queues.set(name, queue);
    return queue;
  };
  const samples: Sample[] = [];
  const record = (since: number): void =>
    void samples.push({ endedAt: Date.now(), latencyMs: performance.now() - since });
  let stop: Stop | undefined;
  let stopLastSteps: Stop | undefined;
  let onLastStep = (): void => undefined;
  return express()
    .get("/import/:id/:children", async ({ params }, response) => {
      stopLastSteps ??= queueOf("imports").work(1, () => onLastStep());
      const lastStep = new Promise<void>((resolve) => (onLastStep = resolve));
      await Promise.all([addImport(params.id, Number(params.children)), lastStep]);
      response.json(1);
    })
    .get("/fill/:queue/:length", async ({ params }, response) => {
      const queue = queueOf(params.queue);
      for (let missing = Number(params.length) - (await queue.countWaiting()); missing > 0; missing -= fillBatch) {
        await queue.addMany(Math.min(missing, fillBatch));
      }
      response.json(1);
    })
    .get("/start/:queue/:action/:callers", ({ params }, response) => {
      const start = params.action === "add" ? startAdding : startWorking;
      stop = start(queueOf(params.queue), Number(params.callers), record);
      response.json(1);
    })
    .get("/stop", async (_, response) => {
      await stop?.();
      response.json(samples.splice(0));
    })
    .get(
      "/waiting/:queue",
      async ({ params }, response) => void response.json(await queueOf(params.queue).countWaiting()),
    )
    .get("/copies", async (_, response) => void response.json(await countCopies()))
    .set("env", "development"); // The response to a failed request then includes the error.
}

const { port, backend } = JSON.parse(process.env["APP_SETTINGS"] ?? "") as AppSettings;
const app = appOn("balsa" in backend ? await onBalsa(backend.balsa) : await onRedis(backend.redisPort));
// Connections are idle during the slices of the other setup.
const server = Object.assign(app.listen(port, "127.0.0.1"), { keepAliveTimeout: 0 });
await once(server, "listening");
const { user, system } = process.cpuUsage();
process.stdout.write(`ready after ${Math.round((user + system) / 1_000)} ms of CPU time\n`);
