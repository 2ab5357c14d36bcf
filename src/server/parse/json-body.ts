/**
 * @module
 * Bodies in JSON whose fields are all strings.
 */

import { bad, shown } from "./fields.ts";
import { parseJsonObject } from "./json-text.ts";

/** The body of a request that has nothing to say: none, or an empty object. */
export function parseNothing(body: Uint8Array): void {
  if (body.length > 0) parseFields(body, []);
}

export function parseFields(body: Uint8Array, allowed: readonly string[]): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const [name, value] of Object.entries(parseJsonObject(body))) {
    if (!allowed.includes(name)) throw bad(`the field ${shown(name)} is unknown here`);
    if (typeof value !== "string") throw bad(`the field ${name} is not a string`);
    fields.set(name, value);
  }
  return fields;
}
