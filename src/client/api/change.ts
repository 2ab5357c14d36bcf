/**
 * @module
 * The changes that a watch delivers, parsed from a node's events.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseJsonLine } from "../../base/json/lenient.ts";
import { type JsonObject } from "../../base/json/object.ts";
import { requiredBytesIn } from "../support/bytes.ts";
import type { StreamEvent } from "../support/event-stream.ts";
import { expectObject, type Item, type KeyHead, parseItem, parseItemOrHead } from "./item.ts";

interface AnyChange {
  /** The store revision of the change. All changes of one command share it. */
  readonly revision: number;
  /** The watch's position after this change. Pass it as `since` to resume. */
  readonly id: string;
  /** The full key, including the watched prefix. */
  readonly key: Uint8Array;
  /** The key's previous state, if `previous` was requested and the key existed. */
  readonly previous?: Item;
}

/** A change of one key. After a put, the new value is `item.value`; a delete has no `item`. */
export type Change =
  (AnyChange & { readonly kind: "put"; readonly item: Item }) | (AnyChange & { readonly kind: "delete" });

/**
 * The event's id must be valid. Throws a BalsaError `INTERNAL` for an unknown event kind: it may be a change, which must
 * not be skipped.
 */
export function parseChange({ id, event }: StreamEvent, data: string): Change {
  return changeIn(expectObject(parseJsonLine(data), "event"), id, event);
}

/** Like `parseChange`, for data that is already parsed. */
export function changeIn(fields: JsonObject, id: string, event: string): Change {
  const revision = Number.parseInt(id, 10);
  const key = requiredBytesIn(fields, "key");
  if (event === "delete") return withPrevious({ revision, id, key, kind: "delete" }, fields);
  if (event === "put") return withPrevious({ revision, id, key, kind: "put", item: parseItem(fields) }, fields);
  throw new BalsaError("INTERNAL", `the node sends events of an unknown kind: ${event}`);
}

function withPrevious(change: Change, { prev }: JsonObject): Change {
  if (prev === undefined || prev === null) return change;
  const item: KeyHead | Item = parseItemOrHead(prev);
  return "value" in item ? Object.assign(change, { previous: item }) : change;
}
