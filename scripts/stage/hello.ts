/**
 * @module
 * The baseline of the benchmarks: a bare `node:http` server on its own thread.
 */

import { Worker } from "node:worker_threads";

export interface BareServer {
  /** `http://host:port`. */
  readonly origin: string;
  stop(): Promise<void>;
}

export async function startBareServer(): Promise<BareServer> {
  const worker = new Worker(new URL("./hello-thread.js", import.meta.url));
  const port = await new Promise<number>((resolve, reject) => {
    worker.once("message", resolve);
    worker.once("error", reject);
  });
  return { origin: `http://127.0.0.1:${port}`, stop: async () => void (await worker.terminate()) };
}
