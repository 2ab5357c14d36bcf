/**
 * @module
 * Changes as a watch gives them, read from a node's events.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type JsonObject, parseJson } from "../call/response.ts";
import { bytesOf, requiredBytesIn } from "../support/bytes.ts";
import type { StreamEvent } from "../support/event-stream.ts";
import { anyItemOf, type Item, itemOf, type KeyHead, objectOf } from "./item.ts";
import { positionOf } from "./watch-position.ts";

interface AnyChange {
  /** The store revision of the change; those of one command share it. */
  readonly revision: number;
  /** Where the watch stands after this change: `since` of the next one. */
  readonly id: string;
  /** The whole key, with the watched prefix. */
  readonly key: Uint8Array;
  /** What the key was before, when that was asked for and it was there. */
  readonly previous?: Item;
}

/** A change of one key. After a put, the new value is `item.value`; a delete has no `item`. */
export type Change =
  | (AnyChange & { readonly kind: "put"; readonly item: Item })
  | (AnyChange & { readonly kind: "delete" });

/** Throws a BalsaError `INTERNAL` for a kind that is unknown: it may be a change, and none is to be missed. */
export function changeOf({ id, event }: StreamEvent, data: string): Change {
  const fields = objectOf(parseJson(bytesOf(data)), "event");
  const revision = positionOf(id)?.revision ?? 0;
  const common = { revision, id, key: requiredBytesIn(fields, "key"), ...previousOf(fields) };
  if (event === "delete") return { ...common, kind: "delete" };
  if (event === "put") return { ...common, kind: "put", item: itemOf(fields) };
  throw new BalsaError("INTERNAL", `the node sends events of a kind that is unknown: ${event}`);
}

function previousOf({ prev }: JsonObject): { readonly previous?: Item } {
  if (prev === undefined || prev === null) return {};
  const item: KeyHead | Item = anyItemOf(prev);
  return "value" in item ? { previous: item } : {};
}
