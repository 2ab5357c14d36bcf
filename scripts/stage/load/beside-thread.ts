/**
 * @module
 * The thread of `LatencyProbes`. Its clients send at a fixed rate however many requests are pending (open loop), so new
 * requests keep arriving during a stall, as they would from many clients.
 */

import { Agent } from "node:http";
import { parentPort, workerData } from "node:worker_threads";
import { call } from "../http-call.ts";
import type { BesideClient, Waits } from "./beside.ts";

const everyMs = 25;
/** Longer than any allowed wait, so that waits are measured and not cut off. */
const timeoutMs = 60_000;
const agent = new Agent({ keepAlive: true });

class Client {
  readonly #client: BesideClient;
  /** These promises never reject. */
  readonly #asking = new Set<Promise<void>>();
  #seen = { answered: 0, failed: 0, longestMs: 0 };

  constructor(client: BesideClient) {
    this.#client = client;
    setInterval(() => {
      const asking = this.#ask().finally(() => this.#asking.delete(asking));
      this.#asking.add(asking);
    }, everyMs);
  }

  async waits(): Promise<Waits> {
    await Promise.all(this.#asking);
    const seen = { name: this.#client.name, ...this.#seen };
    this.#seen = { answered: 0, failed: 0, longestMs: 0 };
    return seen;
  }

  async #ask(): Promise<void> {
    const { method, url } = this.#client;
    const askedAt = performance.now();
    const body = method === "PUT" ? { body: "beside" } : {};
    const headers = { "balsa-timeout": "60s" };
    const answer = await call({ agent, method, url, headers, timeoutMs, ...body });
    this.#seen.longestMs = Math.max(this.#seen.longestMs, performance.now() - askedAt);
    if (typeof answer === "object" && answer.status < 300) this.#seen.answered += 1;
    else this.#seen.failed += 1;
  }
}

const clients = (workerData as readonly BesideClient[]).map((client) => new Client(client));
parentPort?.on("message", () => {
  void Promise.all(clients.map((client) => client.waits())).then((seen) => parentPort?.postMessage(seen));
});
