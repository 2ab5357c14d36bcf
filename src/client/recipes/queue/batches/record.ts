/**
 * @module
 * Parses what the cluster stores of a batch. docs/reference/formats.md describes it. The console and the command line
 * use this module, so it imports nothing that adds items.
 */

import { textOf } from "../../../../base/bytes.ts";
import { parseJson } from "../../../../base/json/lenient.ts";
import { isObject } from "../../../../base/json/object.ts";
import { addedKeyOf, countsKeyOf } from "../../../../base/queue-format.ts";
import { badRequest } from "../../../support/call-error.ts";
import type { OwnOptions, QueueLayout } from "../layout.ts";
import { decodeName, encodeName } from "../options/ordering-key.ts";

/** Each item of a batch counts once, when it first ends. */
interface Counts {
  readonly total: number;
  readonly done: number;
  readonly dead: number;
  /** The items that `remove`, `cancel` or `clear` has ended, and those of `cancelBatch`, even if they were never added. */
  readonly removed: number;
}

/** What `batch` and `watchBatch` give. */
export interface BatchProgress extends Counts {
  /** Below `total` while `addBatch` runs, or if that call has failed and was not repeated. */
  readonly added: number;
  /** Whether all items have ended. */
  readonly finished: boolean;
}

/** What the job of a batch's `finally` has as `batch`. */
export interface FinishedBatch extends Counts {
  readonly id: string;
}

/** The value of a batch's key `counts`. */
export interface BatchRecord extends Counts {
  /** Tells this batch from a later one of the same id. */
  readonly token: string;
  readonly keepMs: number;
  /** In milliseconds since 1970, by the adder's clock. */
  readonly createdAt: number;
  /** The name of the queue that gets the `finally`, as it appears in keys. */
  readonly finally?: string | undefined;
  /** A hash of the values of the call that created the record. Release 0.14 writes none. */
  readonly digest?: string | undefined;
  /** Whether `cancelBatch` has met the batch unfinished. The node writes it, from cluster version 19 on. */
  readonly cancelled?: true | undefined;
}

export interface BatchKeys {
  /** The batch's id as it appears in keys. */
  readonly name: string;
  readonly counts: string;
  readonly added: string;
}

const idBytesMax = 128;

/** Throws `BAD_REQUEST` for an unusable id. */
export function parseBatchId(id: unknown): string {
  if (id === "") throw badRequest("the id of the batch is empty");
  return encodeName("the id of the batch", id, idBytesMax);
}

/** Throws like `parseBatchId`. */
export function batchKeysOf({ prefix }: QueueLayout, id: unknown): BatchKeys {
  const name = parseBatchId(id);
  return { name, counts: prefix + countsKeyOf(name), added: prefix + addedKeyOf(name) };
}

/** Undefined for an absent key, and for a value that no queue wrote. */
export function parseBatchRecord(value: Uint8Array | undefined): BatchRecord | undefined {
  const fields = value && parseJson(value);
  if (!isObject(fields) || typeof fields["token"] !== "string") return undefined;
  const counts = countsIn(fields);
  const { token, keepMs, createdAt, finally: queue, digest } = fields;
  const times = { keepMs: Number(keepMs), createdAt: Number(createdAt) };
  const text = (field: unknown): string | undefined => (typeof field === "string" ? field : undefined);
  const mark = fields["cancelled"] === true ? ({ cancelled: true } as const) : null;
  return counts && { token, ...counts, ...times, finally: text(queue), digest: text(digest), ...mark };
}

/** The value of a batch's key `added`. */
export function encodeAddedValue(token: string, count: number): string {
  return `${token}:${count}`;
}

/** `addedValue` is the value of the batch's key `added`, at the record's revision. */
export function batchProgressOf(record: BatchRecord, addedValue: Uint8Array | undefined): BatchProgress {
  const { token, total, done, dead, removed } = record;
  const text = addedValue === undefined ? "" : textOf(addedValue);
  const count = Number(text.slice(token.length + 1));
  const added = text === encodeAddedValue(token, count) ? count : total;
  return { total, added, done, dead, removed, finished: done + dead + removed >= total };
}

/** The field that users see, to be spread into a job. Undefined for an item that is no batch's `finally`. */
export function batchIn(own: OwnOptions | undefined): { batch: FinishedBatch } | undefined {
  const id = decodeName(own?.batch);
  if (id === undefined) return undefined;
  const counts = countsIn({ ...own });
  return counts && { batch: { id, ...counts } };
}

function countsIn({ total, done, dead, removed }: Readonly<Record<string, unknown>>): Counts | undefined {
  const counts = { total, done, dead, removed };
  return Object.values(counts).every(Number.isSafeInteger) ? (counts as Counts) : undefined;
}
