/**
 * @module
 * Clients beside a heavy request: each asks one small thing after the other, on a thread that does nothing else, and keeps
 * its longest wait.
 */

import { Worker } from "node:worker_threads";

export interface BesideClient {
  readonly name: string;
  readonly method: "PUT" | "GET";
  readonly url: string;
}

/** What one client saw since it was asked last. */
export interface Waits {
  readonly name: string;
  readonly answered: number;
  /** Not answered as they should have been. */
  readonly failed: number;
  readonly longestMs: number;
}

export class Beside {
  readonly #worker: Worker;

  constructor(clients: readonly BesideClient[]) {
    this.#worker = new Worker(new URL("./beside-thread.js", import.meta.url), { workerData: clients });
  }

  /** What each has seen since the last call. What is under way is waited for. */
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
