/**
 * @module
 * Heavy requests: the time to count many keys, and a writer's longest wait while they are deleted.
 */

import { randomBytes } from "node:crypto";
import type { Etcd3 } from "etcd3";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { machineLimits } from "../../../src/kv/limits.ts";
import { connectWithoutRetries } from "../../stage/etcd.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import type { Etcd3Store } from "../etcd3-client.ts";
import { orderOf } from "../measure.ts";
import { renderTimings, type Timing, timeRequest } from "./timings.ts";

const valueBytes = 256;
/** The most operations that etcd accepts in a transaction. */
const keysPerTxn = 128;
const fillers = 4;
/** A store may delay writers after it has responded to the deletion. */
const putsAfterDeletion = 100;
const waitMsMax = 120_000;

/** Returns a Markdown table. The last store is the baseline. Each round has new keys, so that no count is cached. */
export async function benchHeavyRequests(
  stage: Stage,
  stores: readonly Etcd3Store[],
  { keys, rounds }: { readonly keys: number; readonly rounds: number },
): Promise<string> {
  const deleted = Math.min(keys, machineLimits.deletedKeysMax);
  const runs = stores.map((store) => ({ store, counts: [] as Timing[], waits: [] as Timing[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { store, counts, waits } of orderOf(runs, round)) {
      stage.log(`round ${round + 1} of ${rounds}: ${keys} keys in ${store.name}`);
      const connection = connectWithoutRetries(stage, store.url);
      await fill(connection, round, keys);
      counts.push(await timeRequest(stores, store, () => countMs(connection, round, keys)));
      waits.push(await timeRequest(stores, store, () => longestWaitMs(connection, round, deleted)));
      const left = await count(connection, round, deleted);
      if (left > 0) throw new Error(`${left} of ${deleted} keys were not deleted`);
    }
  }
  return renderTimings(stores, {
    [`count ${formatCount(keys)} keys`]: runs.map((run) => run.counts),
    [`a writer's longest wait while ${formatCount(deleted)} keys are deleted`]: runs.map((run) => run.waits),
  });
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

/** How many of the round's first `keys` keys exist. */
async function count(connection: Etcd3, round: number, keys: number): Promise<number> {
  const range = { key: keyAt(round, 0), range_end: keyAt(round, keys), count_only: true };
  return Number((await connection.kv.range(range)).count);
}

/** Throws if the count is wrong. */
async function countMs(connection: Etcd3, round: number, keys: number): Promise<number> {
  const startedAt = performance.now();
  const counted = await count(connection, round, keys);
  if (counted !== keys) throw new Error(`${counted} of ${keys} keys were counted`);
  return performance.now() - startedAt;
}

/** Whether the store has responded with a timeout. Other errors are thrown. */
async function timesOut(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return false;
  } catch (cause) {
    if (messageOf(cause).endsWith("request timed out")) return true;
    throw cause;
  }
}

/**
 * Deletes the keys while one writer puts another key. On a slow machine, the deletion outlasts the store's timeout. The
 * writer's wait then includes its retries, and the caller has to check that the keys are gone.
 */
async function longestWaitMs(connection: Etcd3, round: number, keys: number): Promise<number> {
  let remainingPuts = Number.POSITIVE_INFINITY;
  let longestMs = 0;
  const write = async (): Promise<void> => {
    while (remainingPuts-- > 0) {
      const startedAt = performance.now();
      while (await timesOut(connection.put("writer").value("1").exec())) {
        if (performance.now() - startedAt > waitMsMax) throw new Error(`no put succeeded for ${waitMsMax} ms`);
      }
      longestMs = Math.max(longestMs, performance.now() - startedAt);
    }
  };
  const deleteKeys = async (): Promise<void> => {
    try {
      await timesOut(connection.kv.deleteRange({ key: keyAt(round, 0), range_end: keyAt(round, keys) }));
    } finally {
      remainingPuts = putsAfterDeletion;
    }
  };
  await Promise.all([write(), deleteKeys()]);
  return longestMs;
}
