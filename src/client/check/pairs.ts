/**
 * @module
 * Keys with their values as one object: JSON would leave out what is no text, and say nothing of it.
 */

import { refusal, shown } from "../support/refusal.ts";
import { checkBytes, checkKey } from "./value.ts";

export function checkPairs(pairs: unknown): void {
  const isObject = typeof pairs === "object" && pairs !== null && !Array.isArray(pairs);
  if (!isObject || Symbol.iterator in pairs)
    throw refusal(`the pairs are ${shown(pairs)}, and have to be an object such as { key: "value" }`);
  const entries = Object.entries(pairs);
  if (entries.length === 0) throw refusal("the pairs name no key");
  for (const [key, value] of entries) {
    checkKey(key);
    if (typeof value !== "string")
      throw refusal(`the value of ${shown(key)} is ${shown(value)}, and has to be a string`);
    checkBytes(`the value of ${shown(key)}`, value);
  }
}
