/**
 * @module
 * The keys and values in the body of `POST /key`.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { KeyValuePair } from "../../../kv/command.ts";
import { encodeText, invalidRequest, quoteName } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";

/** Maximum keys in one `POST /key`: every node applies them in one step, which blocks its store. */
const pairsMax = 10_000;

export interface PairLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
}

/** The body of `POST /key`: an object of strings. */
export function parsePairs(body: Uint8Array, limits: PairLimits): readonly KeyValuePair[] {
  const entries = Object.entries(parseJsonObject(body));
  if (entries.length > pairsMax) throw invalidRequest(`the body names ${entries.length} keys, more than ${pairsMax}`);
  const pairs = entries.map(([name, text]) => {
    if (typeof text !== "string") throw invalidRequest(`the value of ${quoteName(name)} is not a string`);
    const key = encodeText(name, "a key");
    const value = encodeText(text, `the value of ${quoteName(name)}`);
    if (key.length === 0) throw invalidRequest("a key is empty");
    if (key.length > limits.keyBytesMax)
      throw invalidRequest(`a key has ${key.length} bytes, more than ${limits.keyBytesMax}`);
    if (value.length > limits.valueBytesMax) {
      throw new BalsaError(
        "VALUE_TOO_LARGE",
        `the value of ${quoteName(name)} is larger than ${limits.valueBytesMax} bytes`,
      );
    }
    return { key, value };
  });
  if (pairs.length === 0) throw invalidRequest("the body names no key");
  return pairs;
}
