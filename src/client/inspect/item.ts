/**
 * @module
 * One item of a queue, found by its id in any state.
 */

import { type Found, find, itemOf, type QueueItem } from "../recipes/queue/find.ts";
import { deadOf, QueueLayout } from "../recipes/queue/layout.ts";
import { bytesOf, textOf } from "../support/bytes.ts";
import type { Named, Reader } from "./scan.ts";

/** Values and the result are the stored bytes: parsing them would round large numbers. */
export interface ItemDetails extends QueueItem<Uint8Array> {
  readonly result?: Uint8Array | undefined;
  /** The value that `replace` gave a running item. */
  readonly pendingValue?: Uint8Array | undefined;
  readonly stack?: string | undefined;
  /** When the delay or backoff of a waiting item ends, in Unix milliseconds; negative infinity without one. */
  readonly dueMs?: number | undefined;
}

/** A done item is found for as long as it is listed, whatever the reader's time. */
const clock = { now: () => 0 };

/** A value has up to 1 MiB, so this is not for polling. Null if the queue does not have the item. */
export async function loadItem({ client }: Reader, { prefix }: Named, id: string): Promise<ItemDetails | null> {
  const layout = new QueueLayout(prefix);
  const { found, pending } = await find({ client, clock, layout }, id);
  const item = itemOf({ found, pending }, (value) => value);
  if (item === undefined) return null;
  const details = { ...item, result: undefined };
  if (found?.state === "running") return { ...details, pendingValue: pending?.value };
  return pending === undefined ? { ...details, ...recordedIn(layout, found) } : details;
}

function recordedIn(layout: QueueLayout, found: Found | undefined): Pick<ItemDetails, "stack" | "dueMs" | "result"> {
  const textOnly = (stack: unknown): string | undefined => (typeof stack === "string" ? stack : undefined);
  if (found?.state === "waiting") return { stack: textOnly(found.waiting.stack), dueMs: layout.delayEndOf(found.key) };
  if (found?.state === "dead") return { stack: textOnly(deadOf(found.record.value).stack) };
  // The result is the last field of a done record.
  const result = found?.state === "done" ? /"result":(.*)\}$/s.exec(textOf(found.record.value))?.[1] : undefined;
  return { result: result === undefined ? undefined : bytesOf(result) };
}
