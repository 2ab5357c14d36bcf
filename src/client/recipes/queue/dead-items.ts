/**
 * @module
 * The items whose last attempt has failed: lists them, and deletes them after `keepDead`.
 */

import { textOf } from "../../../base/bytes.ts";
import type { Item } from "../../api/item.ts";
import { itemIn } from "../../api/transaction.ts";
import { decodeJson } from "../../support/json-value.ts";
import { hasCode } from "../../support/thrown.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { getQueueItem } from "./find.ts";
import { type Dead, exists, isLastAttempt, parseDead, shortReasonOf, silenceError, writtenAt } from "./layout.ts";
import { listRunning, type QueueContext } from "./orphans.ts";
import { pagesOf, removeAll } from "./removal.ts";
import * as transitions from "./transitions.ts";

export interface DeadItem<T> {
  readonly id: string;
  readonly value: T;
  /** The message of the last attempt's error, followed by those of its causes. */
  readonly error: string;
}

/** Dead keys are ordered by id, so a sweep reads them all. The pause after it grows with their number. */
const pauseMsPerItem = 10;
const pauseMsMin = 1_000;
/** Finds records without a time, and follows a clock that is set. */
const pauseMsMax = 60_000;
const datedRecordsMax = 16;

/** The items that were dead at the start, and still are when the loop reaches them. */
export async function* listDead<T>(context: QueueContext): AsyncGenerator<DeadItem<T>, void, void> {
  const { client, layout } = context;
  const { revision, orphans } = await listRunning(context);
  for await (const page of pagesOf(context, layout.dead, true)) {
    for (const { key, value, createRevision } of page) {
      if (createRevision > revision) continue;
      const id = textOf(key).slice(layout.dead.length);
      const { results } = await client.txn({ if: [exists(textOf(key))], then: [{ get: { key: layout.items + id } }] });
      const item = itemIn(results?.[0]);
      if (item !== undefined) yield { id, value: decodeJson<T>(item.value), error: parseDead(value).error };
    }
  }
  for (const { running } of orphans) {
    const item = isLastAttempt(running) ? await getQueueItem<T>(context, running.id) : undefined;
    if (item?.state === "dead") yield { id: running.id, value: item.value, error: item.error ?? silenceError };
  }
}

/**
 * Deletes dead items after `keepMs`, until the task stops. Never rejects. Their keys cannot expire by themselves, since
 * the `retry` of a released client would revive an item whose value then expires.
 */
export async function expireDead(context: QueueContext, task: TaskContext, keepMs: number): Promise<void> {
  while (!task.signal.aborted) {
    let pauseMs = pauseMsMin;
    try {
      pauseMs = await sweep(context, task, keepMs);
    } catch (cause) {
      if (!task.signal.aborted) task.report(cause);
    }
    await task.sleep(pauseMs);
  }
}

/** Returns the pause until the next sweep. */
async function sweep(context: QueueContext, task: TaskContext, keepMs: number): Promise<number> {
  const { clock, layout } = context;
  let nextTime = Number.POSITIVE_INFINITY;
  let kept = 0;
  let failure: { readonly cause: unknown } | undefined;
  for await (const page of pagesOf(context, layout.dead, true, task.signal)) {
    const [expired, undated]: [Item[], Item[]] = [[], []];
    for (const record of page) {
      const { diedAt } = parseDead(record.value);
      if (typeof diedAt !== "number") undated.push(record);
      else if (diedAt + keepMs <= clock.now()) expired.push(record);
      else nextTime = Math.min(nextTime, diedAt + keepMs);
    }
    kept += page.length - expired.length;
    const removals = expired.map((record) => {
      const removal = transitions.removeEnded(layout, "dead", record);
      return { ...removal, if: [...removal.if, writtenAt(textOf(record.key), record.modRevision)] };
    });
    await removeAll(context, removals);
    // A disk that takes no write at all must not keep the sweep from the later pages.
    while (undated.length > 0 && failure === undefined)
      await addTime(context, undated.splice(0, datedRecordsMax), task.signal).catch((cause: unknown) => {
        failure = { cause };
      });
  }
  if (failure !== undefined && !task.signal.aborted) task.report(failure.cause);
  return Math.max(Math.min(nextTime - clock.now(), keepMs, pauseMsMax), pauseMsMin, kept * pauseMsPerItem);
}

/** The time is stored, since a worker may restart more often than `keepDead`. */
async function addTime({ runtime, clock }: QueueContext, records: readonly Item[], signal: AbortSignal): Promise<void> {
  const write = (shorten: (dead: Dead) => Dead): Promise<unknown> => {
    const then = records.map((record) => ({
      txn: transitions.dateDead(record, shorten(parseDead(record.value)), clock.now()),
    }));
    return runtime.txn({ then }, { signal });
  };
  try {
    await write((dead) => dead);
  } catch (cause) {
    if (!hasCode(cause, "STORAGE_FULL")) throw cause;
    await write((dead) => ({ ...dead, ...shortReasonOf(dead) }));
  }
}
