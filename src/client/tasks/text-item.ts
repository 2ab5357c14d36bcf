/**
 * @module
 * A listed item that keeps its key and value as the text in which they arrived. Most readers of a mirror want text.
 */

import { bytesOf } from "../../base/bytes.ts";
import type { JsonObject } from "../../base/json/object.ts";
import { expectObject, type Item, numberIn, parseExpires, parseItem } from "../api/item.ts";

/** `key` and `value` are encoded on each access, and a spread omits them. */
export class TextItem implements Item {
  readonly keyText: string;
  readonly valueText: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string | null;

  constructor(keyText: string, valueText: string, fields: JsonObject) {
    const { lease, expires } = fields;
    this.keyText = keyText;
    this.valueText = valueText;
    this.createRevision = numberIn(fields, "createRevision");
    this.modRevision = numberIn(fields, "modRevision");
    this.version = numberIn(fields, "version");
    this.lease = typeof lease === "string" ? lease : null;
    if (expires !== undefined) Object.assign(this, parseExpires(expires));
  }

  get key(): Uint8Array {
    return bytesOf(this.keyText);
  }

  get value(): Uint8Array {
    return bytesOf(this.valueText);
  }
}

/** Like `parseItem`, but returns a `TextItem` if key and value are UTF-8. */
export function parseListedItem(listed: unknown): Item {
  const fields = expectObject(listed, "item");
  const { key, value } = fields;
  return typeof key === "string" && typeof value === "string" ? new TextItem(key, value, fields) : parseItem(fields);
}
