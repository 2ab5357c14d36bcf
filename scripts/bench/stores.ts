/**
 * @module
 * `npm run bench`: measures Balsa beside etcd and Redis, through their Node.js clients. Each part starts new clusters.
 */

import { availableParallelism } from "node:os";
import { findEtcd } from "../stage/etcd.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { benchAged } from "./aged/part.ts";
import { startBalsa, startBalsaForEtcd3 } from "./balsa.ts";
import type { Comparison } from "./comparison.ts";
import { startEtcd } from "./etcd.ts";
import { benchFeatures } from "./features/part.ts";
import { measureRounds, measureSlice, measureWorkload, type Run, startRun } from "./measure.ts";
import { benchOneApp } from "./one-app/part.ts";
import type { Part, StoresOptions } from "./options.ts";
import { benchHeavyRequests } from "./ranges/heavy.ts";
import { benchHistory } from "./ranges/history.ts";
import { measureListings } from "./ranges/listing.ts";
import { benchScans } from "./ranges/scans.ts";
import { benchCancelBatch } from "./recipes/cancel-batch.ts";
import { benchContinuous } from "./recipes/continuous.ts";
import { benchGroupRates } from "./recipes/group-rates.ts";
import { benchGroups } from "./recipes/groups.ts";
import { benchHttpItems } from "./recipes/http-items.ts";
import { benchLines } from "./recipes/lines.ts";
import { benchTenants } from "./recipes/tenants.ts";
import { benchTransact } from "./recipes/transact.ts";
import { benchImports, benchQueues, benchRedis, benchSocketIo } from "./redis/part.ts";
import { type Measured, renderListings, renderSustained, renderWorkloads } from "./report.ts";
import type { Store } from "./store.ts";
import { measureSteady, measureSustained, sustainedSliceSeconds } from "./sustained.ts";
import { benchWorkflows } from "./workflows/part.ts";
import { largeBytes, lonePuts, mixed, smallPuts } from "./workloads.ts";

/**
 * V8 optimizes a function after a number of calls, however long they take. Code that runs once per group commit needs
 * about 7 000 puts of a single writer.
 */
const warmUps = [
  { workload: smallPuts, operations: 10_000 },
  { workload: mixed, operations: 5_000 },
  { workload: lonePuts, operations: 8_000 },
];
const coldPuts = 1_000;

const titles: Readonly<Record<Part, string>> = {
  open: "Without TLS",
  tls: "With TLS on client and peer ports, and a token for Balsa",
  etcd3: "Both through npm's etcd3, without TLS",
  listing: "Listing in pages of 500 keys through npm's etcd3, without TLS",
  scans: "Counting and listing many keys through npm's etcd3, without TLS",
  heavy: "Heavy requests through npm's etcd3, without TLS",
  aged: "CPU time of one node for a call among deleted keys or with an old history, and for the same call without",
  sustained: "Sustained puts, without TLS",
  "sustained-128k": "Sustained puts of 128 KiB while Balsa drops history, without TLS",
  "one-app": "One app with values of 200 bytes, on `auto` alone, on one Redis server and on `node:sqlite`",
  redis: "One Express app as three instances, on `auto` with a secret and on Redis",
  "socket.io": "Three Socket.IO servers, on `auto` with a secret and on `@socket.io/redis-adapter`",
  queues: "A queue with items of 200 bytes and three instances, on `auto` with a secret and on BullMQ",
  "http-items": "Queue items of 200 bytes, added one at a time at the leader, without TLS",
  lines: "Queue items of 200 bytes with and without ordering keys, 64 at a time, without TLS",
  imports: "Children of 200 bytes and a last step on three instances, as a batch on `auto` and as a flow of BullMQ",
  groups: "Queue items of 200 bytes in groups and batches, 64 at a time, without TLS",
  tenants: "An idle worker and three nodes, after all items have finished",
  "cancel-batch": "Cancelling a batch of items of 200 bytes beside a busy worker, without TLS",
  rates: "Queue items of 200 bytes beside groups that wait for their rates, without TLS",
  transact: "Adding 1 to a number through `transact` and through `update`, at the leader, without TLS",
  continuous: "Puts of 256 bytes with and without continuous backups to a directory, without TLS",
  history: "A key's history and a search, on one node with values of 100 bytes, without TLS",
  features: "Features beside their peers, with values of about 200 bytes, without TLS",
  workflows: "An app of the Workflow SDK as three instances, on `auto` with a secret and on PostgreSQL",
};
/** The parts that start their own stores. One that returns only its text always holds. */
const standalone: Partial<Record<Part, (stage: Stage, options: StoresOptions) => Promise<Comparison | string>>> = {
  aged: benchAged,
  "one-app": benchOneApp,
  redis: benchRedis,
  "socket.io": benchSocketIo,
  queues: benchQueues,
  imports: benchImports,
  lines: benchLines,
  groups: benchGroups,
  tenants: benchTenants,
  rates: benchGroupRates,
  "cancel-batch": benchCancelBatch,
  transact: benchTransact,
  "http-items": benchHttpItems,
  continuous: benchContinuous,
  history: benchHistory,
  features: benchFeatures,
  workflows: benchWorkflows,
};

/** Writes each part as soon as it is measured. Returns false if a leader changed, or a part does not hold. */
export async function benchStores(
  options: StoresOptions,
  log: LogProgress,
  write: (text: string) => void,
): Promise<boolean> {
  const etcd = await findEtcd();
  const compared = "version" in etcd ? `Balsa and etcd ${etcd.version}. ` : `Balsa alone, because ${etcd.problem}. `;
  write(
    (options.parts.some((part) => !(part in standalone)) ? compared : "") +
      `${availableParallelism()} cores, Node.js ${process.version}. ` +
      `Rounds per workload: ${options.rounds}, in slices of ${options.seconds} s.\n`,
  );
  let allHold = true;
  for (const part of options.parts) {
    if (lacksWorkloads(part, options)) {
      write(`\n${titles[part]}:\n\nSkipped, because --workloads names none of this part.\n`);
      continue;
    }
    const stage = new Stage(undefined, (what) => log(`${part}: ${what}`));
    try {
      const { stores, text, holds } = await runPart(part, stage, "version" in etcd, options);
      write(`\n${titles[part]}:\n\n${text}`);
      allHold &&= holds;
      for (const store of stores) {
        if (await store.hasSameLeader()) continue;
        write(`\nThe leader of ${store.name} has changed, so its calls went to a follower. Measure again.\n`);
        allHold = false;
      }
    } finally {
      await stage.close();
    }
  }
  return allHold;
}

function lacksWorkloads(part: Part, { workloads, appWorkloads }: StoresOptions): boolean {
  if (part === "redis") return appWorkloads.length === 0;
  return (part === "open" || part === "tls" || part === "etcd3") && workloads.length === 0;
}

/** etcd comes last among the stores, as the baseline. */
async function runPart(
  part: Part,
  stage: Stage,
  hasEtcd: boolean,
  options: StoresOptions,
): Promise<Comparison & { readonly stores: readonly Store[] }> {
  const result = await standalone[part]?.(stage, options);
  if (result !== undefined)
    return { stores: [], ...(typeof result === "string" ? { text: result, holds: true } : result) };
  const startBaseline = async () => (hasEtcd ? [await startEtcd(stage, part === "tls")] : []);
  if (part === "listing") {
    const stores = [await startBalsaForEtcd3(stage), ...(await startBaseline())];
    const names = stores.map(({ name }) => name);
    return { stores, text: renderListings(names, await measureListings(stores, options, stage.log)), holds: true };
  }
  if (part === "scans") {
    const stores = [await startBalsaForEtcd3(stage), ...(await startBaseline())];
    return { stores, text: await benchScans(stores, options, stage.log), holds: true };
  }
  if (part === "heavy") {
    const stores = [await startBalsaForEtcd3(stage), ...(await startBaseline())];
    return { stores, text: await benchHeavyRequests(stage, stores, options), holds: true };
  }
  const balsa = part === "etcd3" ? await startBalsaForEtcd3(stage) : await startBalsa(stage, part === "tls");
  const stores = [balsa, ...(await startBaseline())];
  return { stores, ...(await measurePart(part, stores, options, stage.log)) };
}

async function measurePart(
  part: Part,
  stores: readonly Store[],
  options: StoresOptions,
  log: LogProgress,
): Promise<Comparison> {
  const timing = { seconds: sustainedSliceSeconds, secondsMax: options.sustainedSeconds };
  if (part === "sustained") return renderSustained(await measureSustained(stores, timing, log));
  if (part === "sustained-128k") return renderSustained(await measureSteady(stores, largeBytes, timing, log));
  const cold = options.workloads.includes(lonePuts) ? [await measureCold(stores, options.rounds, log)] : [];
  for (const { workload, operations } of warmUps) {
    log(`warming up: ${workload.name}`);
    for (const store of stores) await measureSlice(await startRun(store, workload), { operations });
  }
  const measured: Measured[] = [];
  for (const workload of options.workloads) {
    log(workload.name);
    measured.push({ workload, slices: await measureWorkload(stores, workload, options) });
    if (workload === lonePuts) measured.push(...cold);
  }
  const names = stores.map(({ name }) => name);
  return { text: renderWorkloads(names, measured), holds: true };
}

/** The first puts of a single writer. The stores must be new. */
async function measureCold(stores: readonly Store[], rounds: number, log: LogProgress): Promise<Measured> {
  log(`${lonePuts.name}, cold`);
  const runs: Run[] = [];
  for (const store of stores) runs.push(await startRun(store, lonePuts));
  const slices = await measureRounds(runs, rounds, { operations: Math.ceil(coldPuts / rounds) });
  return { workload: { ...lonePuts, title: "put, cold" }, slices };
}
