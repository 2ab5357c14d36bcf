/**
 * @module
 * A program that advances the cluster time of a stopped node by two hours. Its argument is the node's options as JSON.
 * Cluster time counts ticks, so it is also the preload of the node's threads, and runs long ticks in quick succession.
 */

import { once } from "node:events";
import { BroadcastChannel, isMainThread, workerData } from "node:worker_threads";
import type { StartOptions } from "../../../src/index.ts";

const tickMs = 10_000;
const ticks = (2 * 60 * 60 * 1000) / tickMs;

function hurryTicks(): void {
  const channel = new BroadcastChannel("ticks");
  channel.unref();
  const original = setInterval;
  const hurried = (run: () => void, ms: number): NodeJS.Timeout => {
    if (ms !== tickMs) return original(run, ms);
    return original(() => {
      run();
      channel.postMessage(null);
    }, 2);
  };
  Object.assign(globalThis, { setInterval: hurried });
}

async function passTime(options: StartOptions): Promise<void> {
  const { BalsaClient, startNode } = await import("../../../src/index.ts");
  const node = await startNode({ ...options, tickMs, preloads: true });
  await node.ready();
  const channel = new BroadcastChannel("ticks");
  for (let tick = 0; tick < ticks; tick++) await once(channel, "message");
  channel.close();
  // The next start continues from the time of the last entry.
  const client = new BalsaClient({ endpoints: [node.httpUrl], timeoutMs: 60_000 });
  await client.put("later", "");
  client.close();
  await node.close();
}

if (isMainThread) await passTime(JSON.parse(process.argv[2] ?? "") as StartOptions);
else if ((workerData as { readonly name?: string } | null)?.name === "raft") hurryTicks();
