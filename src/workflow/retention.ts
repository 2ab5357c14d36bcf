/**
 * @module
 * Deletes what ended runs no longer need. Each job leaves its marker for last, and is safe to repeat, so any process
 * finishes what another has begun.
 */

import { encode } from "../base/cbor/codec.ts";
import type { Item } from "../client/api/item.ts";
import type { Operation } from "../client/api/transaction.ts";
import type { KeyRange } from "../client/call/range.ts";
import { clockOf } from "../client/internals.ts";
import type { TaskContext } from "../client/tasks/task.ts";
import { endOf } from "./keys.ts";
import { hookIn, type RunRecord, rowIn, runIn } from "./log/records.ts";
import { keysOf } from "./log/rules.ts";
import { isCallFailure, itemsIn, nameOf, type Store } from "./store.ts";

const sweepPeriodMsMax = 60_000;
/** How many runs a sweep deletes side by side. */
const runsAtOnce = 16;
/** A hook takes six of a transaction's 1024 operations. */
const keysPerCommit = 128;
/** Longer than the SDK lets a message live. */
const goneKeptFor = "30d";

/** Sweeps until the task stops. Without `keepMs`, it only finishes the cleanups that a crash has interrupted. */
export async function sweep(store: Store, keepMs: number | undefined, task: TaskContext): Promise<void> {
  const { keys } = store;
  const clock = clockOf(await store.connect());
  const forEach = async (range: Range, job: (item: Item) => Promise<void>): Promise<void> => {
    for await (const items of pagesOf(store, range, runsAtOnce)) {
      if (task.signal.aborted) return;
      for (const outcome of await Promise.allSettled(items.map(job)))
        if (outcome.status === "rejected" && !task.signal.aborted) task.report(outcome.reason);
    }
  };
  while (!task.signal.aborted) {
    await forEach(rangeOf(keys.cleanups), async (item) => {
      const run = runIn(await store.get(keys.run(nameOf(item))));
      if (run !== undefined) await cleanUp(store, run);
    });
    if (keepMs !== undefined)
      await forEach({ start: keys.ended, end: keys.endedAt(clock.now() - keepMs) }, (item) => deleteRun(store, item));
    await task.sleep(Math.min((keepMs ?? Number.POSITIVE_INFINITY) / 4, sweepPeriodMsMax));
  }
}

/** Frees the hooks of a run that has ended, and deletes its payloads if it has `expiredAt`. */
export async function cleanUp(store: Store, { runId, hasHooks, expiredAt }: RunRecord): Promise<void> {
  if (hasHooks !== true && expiredAt === undefined) return;
  if (hasHooks === true) await deleteHooks(store, runId);
  if (expiredAt !== undefined) {
    await deleteStreams(store, runId);
    await stripPayloads(store, runId);
    await store.deleteRange({ prefix: store.keys.data(runId, "parts") });
  }
  await store.txn({ then: [{ delete: { key: store.keys.cleanup(runId) } }] });
}

/** `ended` is the run's key in the index by time. */
async function deleteRun(store: Store, ended: Item): Promise<void> {
  const { keys } = store;
  const runId = nameOf(ended);
  const run = runIn(await store.get(keys.run(runId)));
  const deletions = [keys.run(runId), keys.cleanup(runId), ...(run ? keys.indexesOf(run) : [])].map(deletion);
  const marker = { put: { key: keys.gone(runId), value: "", expires: goneKeptFor } };
  const isMarked = await store.txn({ then: [...deletions, marker] }).then(
    () => true,
    async (error: unknown) => {
      // A full disk takes no marker, but needs the deletion most. Meanwhile, the first event keeps the run from reviving.
      if (!isCallFailure(error) || error.cause.code !== "STORAGE_FULL") throw error;
      await store.txn({ then: deletions });
      return false;
    },
  );
  if (run === undefined || run.hasHooks === true) await deleteHooks(store, runId);
  await deleteStreams(store, runId);
  // The first event is the first key that remains.
  await store.deleteRange({ start: keys.event(runId, 2), end: endOf(keys.data(runId)) });
  if (isMarked) await store.txn({ then: [deletion(keys.event(runId, 1)), deletion(ended.key)] });
}

function deletion(key: string | Uint8Array): Operation {
  return { delete: { key } };
}

/** Another run may have taken a token since. */
async function deleteHooks(store: Store, runId: string): Promise<void> {
  for await (const items of pagesOf(store, rangeOf(store.keys.data(runId, "hooks")), keysPerCommit)) {
    const deletions = items.flatMap((item) => {
      const hook = hookIn(item);
      return (hook ? keysOf(store, hook) : []).map((key): Operation => {
        return { txn: { if: [{ key, target: "value", op: "=", operand: item.value }], then: [deletion(key)] } };
      });
    });
    await store.txn({ then: deletions });
  }
}

async function deleteStreams(store: Store, runId: string): Promise<void> {
  for await (const items of pagesOf(store, rangeOf(store.keys.data(runId, "streams")), keysPerCommit)) {
    for (const item of items) await store.deleteRange({ prefix: store.keys.stream(nameOf(item)) });
    await store.txn({ then: items.map(({ key }) => deletion(key)) });
  }
}

async function stripPayloads(store: Store, runId: string): Promise<void> {
  for await (const items of pagesOf(store, rangeOf(store.keys.data(runId, "log")), keysPerCommit)) {
    const puts = items.flatMap((item) => {
      const { slot: _, payload, ...record } = rowIn(item);
      return payload === undefined ? [] : [{ put: { key: item.key, value: encode(record) } }];
    });
    // A sweep may be deleting the whole run.
    const exists = { key: store.keys.run(runId), target: "version", op: ">", operand: 0 } as const;
    if (puts.length > 0) await store.txn({ if: [exists], then: puts });
  }
}

type Range = KeyRange & { readonly start: string | Uint8Array; readonly end: string };

function rangeOf(folder: string): Range {
  return { start: folder, end: endOf(folder) };
}

/** Unlike a listing, each page is read at the newest revision, so a long job meets no compaction. */
async function* pagesOf(store: Store, { start, end }: Range, limit: number): AsyncGenerator<readonly Item[]> {
  for (let from = start; ;) {
    const items = itemsIn((await store.read([{ range: { start: from, end, limit } }]))[0]);
    const last = items.at(-1);
    if (last === undefined) return;
    yield items;
    if (items.length < limit) return;
    from = Uint8Array.from([...last.key, 0]);
  }
}
