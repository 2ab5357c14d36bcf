/**
 * @module
 * The thread of `LatencyProbes`. Its clients send at a fixed rate however many requests are pending (open loop), so new
 * requests keep arriving during a stall, as they would from many clients.
 */

import { Agent } from "node:http";
import { parentPort, workerData } from "node:worker_threads";
import { call } from "../http-call.ts";
import type { ProbeClient, Waits } from "./beside.ts";

const everyMs = 25;
/** Longer than any allowed wait, so that waits are measured and not cut off. */
const timeoutMs = 60_000;
const agent = new Agent({ keepAlive: true });

class Client {
  readonly #client: ProbeClient;
  /** These promises never reject. */
  readonly #inFlight = new Set<Promise<void>>();
  #seen = { succeeded: 0, failed: 0, longestMs: 0 };

  constructor(client: ProbeClient) {
    this.#client = client;
    setInterval(() => {
      const request = this.#send().finally(() => this.#inFlight.delete(request));
      this.#inFlight.add(request);
    }, everyMs);
  }

  async waits(): Promise<Waits> {
    await Promise.all(this.#inFlight);
    const seen = { name: this.#client.name, ...this.#seen };
    this.#seen = { succeeded: 0, failed: 0, longestMs: 0 };
    return seen;
  }

  async #send(): Promise<void> {
    const { method, url } = this.#client;
    const sentAt = performance.now();
    const body = method === "PUT" ? { body: "beside" } : {};
    const headers = { "balsa-timeout": "60s" };
    const response = await call({ agent, method, url, headers, timeoutMs, ...body });
    this.#seen.longestMs = Math.max(this.#seen.longestMs, performance.now() - sentAt);
    if (typeof response === "object" && response.status < 300) this.#seen.succeeded += 1;
    else this.#seen.failed += 1;
  }
}

const clients = (workerData as readonly ProbeClient[]).map((client) => new Client(client));
parentPort?.on("message", () => {
  void Promise.all(clients.map((client) => client.waits())).then((seen) => parentPort?.postMessage(seen));
});
