/**
 * @module
 * Prints queues, their items, groups, batches and repeats as `simple`, `table` or `json`.
 */

import { isUtf8 } from "node:buffer";
import { textOf } from "../../base/bytes.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import type { BatchRow } from "../../client/inspect/batches.ts";
import type { GroupPause, TimedQueue } from "../../client/inspect/pauses.ts";
import type { BoundedCount, ItemRow } from "../../client/inspect/queues.ts";
import type { RepeatRow } from "../../client/inspect/repeats.ts";
import { textOfStart, type ValueStart } from "../../client/inspect/value-starts.ts";
import type { GroupStatus } from "../../client/recipes/queue/group-status.ts";
import type { QueueItem } from "../../client/recipes/queue/work-queue.ts";
import type { Flags } from "../args/resolve.ts";
import { listingOutputOf, printNotice } from "../io/open-client.ts";
import { print, printJson } from "../io/print.ts";
import { writeLine } from "../io/print-items.ts";
import { escapeControls, printRecord, printTable } from "../io/table.ts";

export interface PrintedItem extends ItemRow {
  readonly state: QueueItem<unknown>["state"];
  /** What is known about an item in this state. */
  readonly details: Readonly<Record<string, string | number | boolean | undefined>>;
}

interface RowFormat<Row> {
  readonly head: readonly string[];
  readonly cellsOf: (row: Row) => readonly string[];
  readonly lineOf: (row: Row) => string;
  readonly jsonOf: (row: Row) => object;
}

/** A listing cuts a value after this many bytes, and an error, ordering key, group or batch after as many characters. */
export const printedBytesMax = 60;

const counted = ["waiting", "running", "dead", "done", "workers"] as const;
/** Most queues have none of these, so only a table and JSON show a count of 0. */
const rarelyCounted = ["repeats", "batches", "heldBack", "pausedGroups"] as const;

export const queueFormat: RowFormat<TimedQueue> = {
  head: ["queue", ...counted, "paused", "oldestWait", ...rarelyCounted, "pausedUntil"],
  cellsOf: (queue) => [
    queue.name,
    ...Object.values({ ...fieldsOfQueue(queue, 0), pausedUntil: timeOf(queue.pauseEndMs) ?? "-" }),
  ],
  lineOf: (queue) => [queue.name, ...pairsOf(fieldsOfQueue(queue))].join(" "),
  jsonOf: (queue) => ({
    queue: queue.name,
    ...Object.fromEntries(counted.map((name) => [name, queue[name].count])),
    paused: queue.isPaused,
    oldestWaitMs: queue.oldestWaitMs,
    ...Object.fromEntries(rarelyCounted.map((name) => [name, queue[name].count])),
    pausedUntil: timeOf(queue.pauseEndMs),
    capped: [...counted, ...rarelyCounted].filter((name) => queue[name].isCut),
  }),
};

export const itemFormat: RowFormat<PrintedItem> = {
  head: ["id", "state", "value", "details"],
  cellsOf: (item) => [item.id, item.state, cellOfValue(item.value), detailsOf(item).join(" ") || "-"],
  lineOf: (item) => [item.id, `state=${item.state}`, ...detailsOf(item), `value=${cellOfValue(item.value)}`].join(" "),
  jsonOf: ({ id, state, orderingKey, group, batchId, details, value }) => ({
    id,
    state,
    orderingKey,
    group,
    batchId,
    ...details,
    ...(value && jsonOfValue(value.bytes)),
  }),
};

const batchCounts = ["total", "added", "done", "dead", "removed", "finished"] as const;

export const batchFormat: RowFormat<BatchRow> = {
  head: ["id", ...batchCounts, "created", "cancelled", "deadNow"],
  cellsOf: (batch) => [
    batch.id,
    ...Object.values(fieldsOfBatch(batch)),
    String(batch.cancelled ?? false),
    String(batch.deadNow ?? "-"),
  ],
  lineOf: (batch) => [batch.id, ...pairsOf({ ...fieldsOfBatch(batch), ...rareFieldsOfBatch(batch) })].join(" "),
  jsonOf: ({ createdMs, ...batch }) => ({ ...batch, created: timeOf(createdMs) }),
};

export const pauseFormat: RowFormat<GroupPause> = {
  head: ["group", "until"],
  cellsOf: ({ group, endMs }) => [group, timeOf(endMs) ?? "-"],
  lineOf: ({ group, endMs }) => `${group} until=${timeOf(endMs) ?? "-"}`,
  jsonOf: ({ group, endMs }) => ({ group, until: timeOf(endMs) }),
};

export const repeatFormat: RowFormat<RepeatRow> = {
  head: ["id", "cron", "timezone", "last", "next", "value"],
  cellsOf: (repeat) => [repeat.id, ...Object.values(fieldsOfRepeat(repeat))],
  lineOf: (repeat) => [repeat.id, ...pairsOf(fieldsOfRepeat(repeat))].join(" "),
  jsonOf: ({ id, cron = null, timezone = null, priority, addedMs, nextMs, value }) => ({
    ...{ id, cron, timezone, priority, last: timeOf(addedMs), next: timeOf(nextMs) },
    ...(value && jsonOfValue(value.bytes)),
  }),
};

/** Prints each page as it arrives, but a table only at the end. Then prints `notices`, unless stdout was closed. */
export async function printPages<Row>(
  flags: Flags,
  format: RowFormat<Row>,
  pages: AsyncIterable<readonly Row[]>,
  notices: readonly string[],
): Promise<void> {
  const output = listingOutputOf(flags);
  const lineOf = (row: Row): string =>
    output === "json" ? JSON.stringify(format.jsonOf(row)) : escapeControls(format.lineOf(row));
  const cells: (readonly string[])[] = [];
  for await (const rows of pages) {
    if (output === "table") cells.push(...rows.map(format.cellsOf));
    else for (const row of rows) if (!(await writeLine(lineOf(row)))) return;
  }
  if (output === "table") printTable(format.head, cells);
  for (const notice of notices) printNotice(notice);
}

export function printQueue(flags: Flags, queue: TimedQueue): void {
  printFields(flags, queueFormat.jsonOf(queue), { queue: queue.name, ...fieldsOfQueue(queue) });
}

export function printGroup(flags: Flags, group: string, { concurrency, rate, isPaused, heldUntil }: GroupStatus): void {
  const fields = {
    group,
    concurrency,
    rateMax: rate?.max,
    ratePer: rate?.per,
    paused: isPaused,
    heldUntil: heldUntil?.toJSON(),
  };
  const cells = Object.entries(fields).flatMap(([name, field]) =>
    field === undefined ? [] : [[name, String(field)] as const],
  );
  printFields(flags, fields, Object.fromEntries(cells));
}

export function printItem(
  flags: Flags,
  id: string,
  item: QueueItem<unknown> & { readonly heldBackBy?: string },
  stack: string | undefined,
): void {
  const cells = Object.entries(item).map(([name, field]: [string, unknown]) => {
    const isText = typeof field === "string" && ["state", "error", "heldBackBy"].includes(name);
    return [name, isText ? field : JSON.stringify(field)];
  });
  printFields(flags, { id, ...item, stack }, { id, ...Object.fromEntries(cells) });
  if (stack === undefined) return;
  const output = listingOutputOf(flags);
  if (output === "simple") print(escapeControls(`stack=${stack}`));
  else if (output === "table") for (const line of ["", ...stack.split("\n")]) print(escapeControls(line));
}

function printFields(flags: Flags, json: object, fields: Readonly<Record<string, string>>): void {
  const output = listingOutputOf(flags);
  if (output === "json") printJson(json);
  else if (output === "simple") for (const pair of pairsOf(fields)) print(escapeControls(pair));
  else if (process.stdout.isTTY) printRecord(fields);
  else printTable(Object.keys(fields), [Object.values(fields)]);
}

function fieldsOfQueue(queue: TimedQueue, rareCountMin = 1): Readonly<Record<string, string>> {
  const rare = rarelyCounted.filter((name) => queue[name].count >= rareCountMin);
  return {
    ...Object.fromEntries(counted.map((name) => [name, cellOfCount(queue[name])])),
    paused: String(queue.isPaused),
    oldestWait: `${Math.floor(queue.oldestWaitMs / 1000)}s`,
    ...Object.fromEntries(rare.map((name) => [name, cellOfCount(queue[name])])),
    ...(queue.pauseEndMs !== undefined && { pausedUntil: String(timeOf(queue.pauseEndMs)) }),
  };
}

function cellOfCount({ count, isCut }: BoundedCount): string {
  return `${count}${isCut ? "+" : ""}`;
}

function fieldsOfBatch(batch: BatchRow): Readonly<Record<string, string>> {
  const counts = Object.fromEntries(batchCounts.map((name) => [name, String(batch[name])]));
  return { ...counts, created: timeOf(batch.createdMs) ?? "-" };
}

function rareFieldsOfBatch({ cancelled, deadNow }: BatchRow): Readonly<Record<string, string>> {
  return { ...(cancelled && { cancelled: "true" }), ...(deadNow !== undefined && { deadNow: String(deadNow) }) };
}

function fieldsOfRepeat({ cron, timezone = "-", addedMs, nextMs, value }: RepeatRow): Readonly<Record<string, string>> {
  return {
    cron: cron === undefined ? "invalid" : JSON.stringify(cron),
    timezone,
    last: timeOf(addedMs) ?? "-",
    next: timeOf(nextMs) ?? "-",
    value: cellOfValue(value),
  };
}

/** Null also for Infinity. */
function timeOf(ms: number | undefined): string | null {
  return ms === undefined ? null : new Date(ms).toJSON();
}

function pairsOf(fields: Readonly<Record<string, string>>): string[] {
  return Object.entries(fields).map(([name, cell]) => `${name}=${cell}`);
}

/** Omits the details that are 0 or missing. */
function detailsOf({ orderingKey, group, batchId, details }: PrintedItem): string[] {
  return Object.entries({ orderingKey, group, batchId, ...details }).flatMap(([name, detail]) => {
    if (!detail) return [];
    const characters = Array.from(String(detail));
    const text = characters.slice(0, printedBytesMax).join("") + (characters.length > printedBytesMax ? "…" : "");
    return `${name}=${["error", "orderingKey", "group", "batchId"].includes(name) ? JSON.stringify(text) : text}`;
  });
}

function cellOfValue(value: ValueStart | undefined): string {
  if (value === undefined) return "-";
  return textOfStart(value) ?? `base64:${value.bytes.toBase64()}${value.size > value.bytes.length ? "…" : ""}`;
}

/** Only a program that writes the queue's keys itself can store a value that is not JSON. */
function jsonOfValue(bytes: Uint8Array): object {
  const parsed = isUtf8(bytes) ? parseJsonText(textOf(bytes)) : undefined;
  return parsed?.kind === "value" ? { value: parsed.value } : { valueBase64: bytes.toBase64() };
}
