/**
 * @module
 * Heavy requests: the time to count many keys, and a writer's longest wait while they are deleted.
 */

import { randomBytes } from "node:crypto";
import type { Etcd3 } from "etcd3";
import { machineLimits } from "../../src/kv/limits.ts";
import type { LogProgress } from "../stage/progress-log.ts";
import { formatCount, median } from "../stage/table.ts";
import type { Etcd3Store } from "./etcd3-client.ts";
import { orderOf } from "./measure.ts";
import { markdown } from "./report.ts";
import { processorMsOf, settle } from "./settle.ts";

const valueBytes = 256;
/** The most operations that etcd accepts in a transaction. */
const keysPerTxn = 128;
const fillers = 4;
/** A store may delay writers after it has responded to the deletion. */
const putsAfterDeletion = 100;

interface Timing {
  readonly ms: number;
  /** The CPU time of all nodes. */
  readonly nodesMs: number;
}

/** For each store, one timing per round. */
type Timings = readonly (readonly Timing[])[];

/** Returns a Markdown table. The last store is the baseline. Each round has new keys, so that no count is cached. */
export async function benchHeavyRequests(
  stores: readonly Etcd3Store[],
  { keys, rounds }: { readonly keys: number; readonly rounds: number },
  log: LogProgress,
): Promise<string> {
  const deleted = Math.min(keys, machineLimits.deletedKeysMax);
  const runs = stores.map((store) => ({ store, counts: [] as Timing[], waits: [] as Timing[] }));
  const measure = async ({ nodes }: Etcd3Store, request: () => Promise<number>): Promise<Timing> => {
    await settle(stores.flatMap((store) => store.nodes.map(({ pid }) => pid)));
    const pids = nodes.map(({ pid }) => pid);
    const before = processorMsOf(pids);
    const ms = await request();
    return { ms, nodesMs: processorMsOf(pids) - before };
  };
  for (let round = 0; round < rounds; round++) {
    for (const { store, counts, waits } of orderOf(runs, round)) {
      log(`round ${round + 1} of ${rounds}: ${keys} keys in ${store.name}`);
      await fill(store.connection, round, keys);
      counts.push(await measure(store, () => countMs(store.connection, round, keys)));
      waits.push(await measure(store, () => longestWaitMs(store.connection, round, deleted)));
    }
  }
  const names = stores.map(({ name }) => name);
  const counts = runs.map((run) => run.counts);
  const waits = runs.map((run) => run.waits);
  return markdown([
    ["request", `ms: ${names.join(", ")}`, ...names.slice(1).map((name) => `× ${name}'s time`), "node CPU in ms"],
    [`count ${formatCount(keys)} keys`, ...cellsOf(counts)],
    [`a writer's longest wait while ${formatCount(deleted)} keys are deleted`, ...cellsOf(waits)],
  ]);
}

/** The medians, and with a baseline the median and range of the rounds' ratios. */
function cellsOf(timings: Timings): readonly string[] {
  const medians = (field: keyof Timing): string =>
    timings.map((rounds) => formatCount(median(rounds.map((timing) => timing[field])))).join(", ");
  const [ours = [], theirs] = timings;
  if (theirs === undefined) return [medians("ms"), medians("nodesMs")];
  const ratios = ours.map(({ ms }, round) => ms / (theirs[round]?.ms ?? Number.NaN));
  const range = `${Math.min(...ratios).toFixed(1)}–${Math.max(...ratios).toFixed(1)}`;
  return [medians("ms"), `${median(ratios).toFixed(1)} (${range})`, medians("nodesMs")];
}

function keyAt(round: number, index: number): Buffer {
  return Buffer.from(`/heavy/${round}/key-${String(index).padStart(8, "0")}`);
}

async function fill(connection: Etcd3, round: number, keys: number): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < keys) {
      const success = Array.from({ length: Math.min(keysPerTxn, keys - next) }, () => ({
        request_put: { key: keyAt(round, next++), value: randomBytes(valueBytes) },
      }));
      await connection.kv.txn({ success });
    }
  };
  await Promise.all(Array.from({ length: fillers }, write));
}

/** Throws if the count is wrong. */
async function countMs(connection: Etcd3, round: number, keys: number): Promise<number> {
  const range = { key: keyAt(round, 0), range_end: keyAt(round, keys) };
  const startedAt = performance.now();
  const { count } = await connection.kv.range({ ...range, count_only: true });
  if (Number(count) !== keys) throw new Error(`${count} of ${keys} keys were counted`);
  return performance.now() - startedAt;
}

/** Deletes the keys while one writer puts another key. Throws unless all were deleted. */
async function longestWaitMs(connection: Etcd3, round: number, keys: number): Promise<number> {
  let remainingPuts = Number.POSITIVE_INFINITY;
  let longestMs = 0;
  const write = async (): Promise<void> => {
    while (remainingPuts-- > 0) {
      const startedAt = performance.now();
      await connection.put("writer").value("1").exec();
      longestMs = Math.max(longestMs, performance.now() - startedAt);
    }
  };
  const deleteKeys = async (): Promise<void> => {
    try {
      const { deleted } = await connection.kv.deleteRange({ key: keyAt(round, 0), range_end: keyAt(round, keys) });
      if (Number(deleted) !== keys) throw new Error(`${deleted} of ${keys} keys were deleted`);
    } finally {
      remainingPuts = putsAfterDeletion;
    }
  };
  await Promise.all([write(), deleteKeys()]);
  return longestMs;
}
