/**
 * @module
 * Clients that send small requests during a heavy one and record their longest latency. They run on their own thread.
 */

import { Worker } from "node:worker_threads";

export interface ProbeClient {
  readonly name: string;
  readonly method: "PUT" | "GET";
  readonly url: string;
}

/** One client's results since the last report. */
export interface Waits {
  readonly name: string;
  readonly succeeded: number;
  /** Requests without a successful response. */
  readonly failed: number;
  readonly longestMs: number;
}

export class LatencyProbes {
  readonly #worker: Worker;

  constructor(clients: readonly ProbeClient[]) {
    this.#worker = new Worker(new URL("./beside-thread.js", import.meta.url), { workerData: clients });
  }

  /** Waits for the requests in flight, then returns each client's results since the last call. */
  async waits(): Promise<readonly Waits[]> {
    return await new Promise((resolve, reject) => {
      this.#worker.once("message", resolve);
      this.#worker.once("error", reject);
      this.#worker.postMessage("waits");
    });
  }

  async terminate(): Promise<void> {
    await this.#worker.terminate();
  }
}
