/**
 * @module
 * A batch that is about to be added: the checks of its items and options.
 */

import { bytesOf } from "../../../../base/bytes.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { formatValue, isPlain } from "../../../../base/errors/format-value.ts";
import { isObject, type JsonObject } from "../../../../base/json/object.ts";
import { checkOptions, namesOf } from "../../../check/options.ts";
import { parseDurationOption } from "../../../check/value.ts";
import { badRequest } from "../../../support/call-error.ts";
import { encodeJson } from "../../../support/json-value.ts";
import { contextOfQueue } from "../adding/add-operation.ts";
import { checkHasValue, type NewItem } from "../adding/new-item.ts";
import { type AddSettings, parseAddOptions } from "../options.ts";
import type { QueueContext } from "../orphans.ts";
import type { BatchOptions } from "../queue-types.ts";
import { hashItems } from "./digest.ts";
import { type BatchKeys, batchKeysOf } from "./record.ts";
import { nameInKeys } from "./stored.ts";

/** It gets its name when it is sent. */
type CheckedItem = Pick<NewItem, "json" | "settings">;

export interface NewBatch {
  readonly keys: BatchKeys;
  readonly items: readonly CheckedItem[];
  readonly digest: string;
  readonly keepMs: number;
  /** `queue` is a name as in keys. */
  readonly finally: { readonly queue: string; readonly json: string } | undefined;
}

const itemsMax = 100_000;
const finallyBytesMax = 8 * 1024;
const keepMsMin = 60_000;
const known = namesOf<BatchOptions>({ finally: true, keep: true });

export function newBatch(context: QueueContext, id: unknown, entries: unknown, options: BatchOptions = {}): NewBatch {
  const keys = batchKeysOf(context.layout, id);
  if (!Array.isArray(entries)) throw badRequest(`the items are ${formatValue(entries)}, and have to be an array`);
  if (entries.length > itemsMax)
    throw badRequest(`the batch has ${entries.length} items, at most ${itemsMax} are allowed`);
  checkOptions("addBatch", options, { known });
  const keepMs = parseDurationOption("keep", options.keep ?? "1d", keepMsMin);
  const last = finallyOf(options.finally);
  const items = itemsOf(entries, Math.floor(context.clock.now()));
  return { keys, items, digest: hashItems(items), keepMs, finally: last };
}

/** Runs without a pause, since the program may change its values after the call. So it does little besides encoding. */
function itemsOf(entries: readonly unknown[], now: number): CheckedItem[] {
  const defaults = parseAddOptions("an item", {}, now);
  const items: CheckedItem[] = [];
  try {
    for (const entry of entries) {
      if (!isObject(entry)) throw badRequest(`it is ${formatValue(entry)}, and has to be like { value }`);
      checkHasValue(entry);
      const settings = settingsOf(entry, now) ?? defaults;
      items.push({ json: encodeJson(entry["value"]), settings });
    }
    return items;
  } catch (cause) {
    throw withPlace(`items[${items.length}]`, cause);
  }
}

/** Undefined for an entry without options. */
function settingsOf(entry: JsonObject, now: number): AddSettings | undefined {
  if (Object.keys(entry).every((name) => name === "value")) return undefined;
  const { value: _, ...options } = entry;
  // Before the other checks, which would advise to give `replace` or `uniqueFor` an id.
  const name = ["id", "replace", "uniqueFor"].find((each) => options[each] !== undefined && options[each] !== false);
  const settings = name === undefined ? parseAddOptions("an item", options, now) : undefined;
  if (settings !== undefined && settings.id === undefined) return settings;
  throw badRequest(`an item of a batch takes no ${name ?? "id"}: its index identifies it, and the batch is added once`);
}

function finallyOf(given: unknown): NewBatch["finally"] {
  if (given === undefined) return undefined;
  if (!isPlain(given) || contextOfQueue.has(given)) throw badRequest("finally has to be like { queue, value }");
  checkOptions("finally", given, { known: ["queue", "value"] });
  const { queue, value } = given;
  const target = isObject(queue) ? contextOfQueue.get(queue) : undefined;
  if (target === undefined)
    throw badRequest(`finally.queue is ${formatValue(queue)}, and has to be what client.queue(name) returns`);
  const json = finallyJsonOf(value);
  const { length } = bytesOf(json);
  if (length > finallyBytesMax)
    throw badRequest(`finally.value has ${length} bytes as JSON, at most ${finallyBytesMax} are allowed`);
  return { queue: nameInKeys(target.layout), json };
}

function finallyJsonOf(value: unknown): string {
  try {
    return encodeJson(value);
  } catch (cause) {
    throw withPlace("finally.value", cause);
  }
}

/** Starts the message of an error with the place of the invalid argument. */
function withPlace(where: string, cause: unknown): unknown {
  return cause instanceof BalsaError ? new BalsaError(cause.code, `${where}: ${cause.message}`) : cause;
}
