/**
 * @module
 * The soak's app for native memory. It fills LevelDB's buffers and caches, then works at a steady pace, and reports
 * `RssAnon` once a minute. It has its own process, because counting a heap's objects takes much memory itself.
 */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { BalsaClient } from "../../../src/index.ts";
import { stateDatabaseOptions } from "../../../src/storage/state/generation.ts";
import { ignoreFailedCall } from "../../torture/mixed-values.ts";
import { collectGarbage } from "./heaps.ts";
import { readSettings, startInstance } from "./instance.ts";
import { startWorkload } from "./workload.ts";

/** Small enough to stay in LevelDB. */
const value = "v".repeat(2_000);
const keysPerGroup = 32;
/** The groups together exceed the cache. */
const groups = Math.ceil((1.25 * stateDatabaseOptions.cacheSize) / (keysPerGroup * value.length));
const fillingPasses = 4;
const lanes = 2;
const stepMs = 2_000;
const settings = readSettings();
let rewritten = 0;

/** Overwrites one group of keys, and reads the group that has been unchanged for longest. */
async function rewriteGroup(): Promise<void> {
  const keys = Array.from({ length: keysPerGroup }, (_, key) => `filler/${rewritten % groups}/${key}`);
  await client.putAll(Object.fromEntries(keys.map((key) => [key, value])));
  const { items } = await client.keysPage({ prefix: `filler/${++rewritten % groups}/` });
  await Promise.all(items.map(({ key }) => client.get(key)));
}

process.once("disconnect", () => process.exit(1));
const instance = await startInstance(settings);
const client = new BalsaClient({ endpoints: [settings.address], timeoutMs: 60_000 });
const workload = await startWorkload(client);
for (let pass = 1; pass <= fillingPasses; pass++) {
  while (rewritten < pass * groups) await rewriteGroup();
  process.stderr.write(`round ${pass} of ${fillingPasses}: filling the buffers and caches\n`);
}
const minutes = Math.ceil(settings.seconds / 60);
for (let minute = 1; minute <= minutes; minute++) {
  for (let steps = 0; steps < 60_000 / stepMs; steps++) {
    const work = [rewriteGroup(), ...Array.from({ length: lanes }, (_, lane) => workload.step(lane))];
    await Promise.all([sleep(stepMs), ...work.map((each) => each.catch(ignoreFailedCall))]);
  }
  // The threads gather tens of megabytes of garbage, for a quarter of an hour at this pace.
  await collectGarbage();
  const kibibytes = Number(/RssAnon:\s+(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1]);
  process.stderr.write(`anonymous ${kibibytes}\n`);
  process.stderr.write(`round ${minute} of ${minutes}: steady, at ${Math.round(kibibytes / 1024)} MiB\n`);
}
await instance.close();
process.stderr.write("", () => process.exit(0));
