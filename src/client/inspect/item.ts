/**
 * @module
 * One item of a queue, found by its id in any state.
 */

import { bytesOf, textOf } from "../../base/bytes.ts";
import type { Compare } from "../api/transaction.ts";
import { find, type QueueItem, queueItemOf } from "../recipes/queue/find.ts";
import { comparesAsRead, type Found, type Reading } from "../recipes/queue/found.ts";
import { exists, parseDead, parseFinishedAt, QueueLayout } from "../recipes/queue/layout.ts";
import { rowOfWaiting, type WaitingRow } from "./queues.ts";
import type { Named, Reader } from "./scan.ts";

/** Tells a state of an item from its later ones. A move among the waiting items is no change. */
export interface ItemVersion {
  readonly state: QueueItem<unknown>["state"];
  /** The revision of its newest value, which may be a pending one. */
  readonly revision: number;
  readonly attempts?: number | undefined;
  readonly diedAt?: Date | undefined;
}

/** Values and the result are the stored bytes: parsing them would round large numbers. */
export interface ItemDetails extends QueueItem<Uint8Array> {
  readonly result?: Uint8Array | undefined;
  /** The value that `replace` gave a running item. */
  readonly pendingValue?: Uint8Array | undefined;
  readonly stack?: string | undefined;
  /** Present if it has a position among the waiting items. */
  readonly row?: WaitingRow | undefined;
  readonly version: ItemVersion;
  /** They hold while the item's keys are as they were read. */
  readonly compares: readonly Compare[];
}

/** A done item is found for as long as it is listed, whatever the reader's time. */
const clock = { now: () => 0 };

/**
 * Null if the queue does not have the item. A value has up to 1 MiB, so a poll passes its `last` result, and gets that
 * back while the item is unchanged.
 */
export async function loadItem(
  { client, signal }: Reader,
  { prefix }: Named,
  id: string,
  last?: ItemDetails | null,
): Promise<ItemDetails | null> {
  if (last && (await client.txn({ if: last.compares }, { signal })).succeeded) return last;
  const layout = new QueueLayout(prefix);
  const reading = await find({ client, clock, layout }, id);
  const { found, pending } = reading;
  const [item, version] = [queueItemOf(reading, (value) => value), versionOf(reading)];
  if (item === undefined || version === undefined) return null;
  const compares = comparesAsRead(layout, id, reading);
  if (found?.state === "running") compares.push(exists(layout.workerOf(found.slot.key)));
  const details = { ...item, result: undefined, version, compares };
  if (found?.state === "running") return { ...details, pendingValue: pending?.value };
  return pending === undefined ? { ...details, ...recordedIn(layout, found) } : details;
}

/** Undefined if the queue does not have the item. */
export function versionOf(reading: Reading): ItemVersion | undefined {
  const { found, plannedAt } = reading;
  const item = queueItemOf(reading, (value) => value);
  if (item === undefined) return undefined;
  return {
    state: item.state,
    revision: Math.max(found?.item.modRevision ?? 0, plannedAt),
    attempts: item.attempts,
    diedAt: found?.state === "dead" ? parseFinishedAt("dead", found.record.value) : undefined,
  };
}

function recordedIn(layout: QueueLayout, found: Found | undefined): Pick<ItemDetails, "stack" | "row" | "result"> {
  const textOnly = (stack: unknown): string | undefined => (typeof stack === "string" ? stack : undefined);
  if (found?.state === "waiting") return { stack: textOnly(found.waiting.stack), row: rowOfWaiting(layout, found) };
  if (found?.state === "dead") return { stack: textOnly(parseDead(found.record.value).stack) };
  // The result is the last field of a done record.
  const result = found?.state === "done" ? /"result":(.*)\}$/s.exec(textOf(found.record.value))?.[1] : undefined;
  return { result: result === undefined ? undefined : bytesOf(result) };
}
