/**
 * @module
 * `JSON.parse` that says where a text is not JSON, and why.
 */

import { findFault } from "./fault.ts";
import { placeOf } from "./place.ts";

export type ParsedJson =
  | { readonly kind: "value"; readonly value: unknown }
  /** `why` begins with the place, as `line 3, column 12: …`. */
  | { readonly kind: "fault"; readonly why: string };

/** Never throws. */
export function parseJsonText(text: string): ParsedJson {
  try {
    return { kind: "value", value: JSON.parse(text) };
  } catch {
    const fault = findFault(text);
    // Should the two ever disagree, the message of `JSON.parse` is not used: it quotes the text.
    const why = fault === undefined ? "it cannot be parsed" : `${placeOf(text, fault.at)}: ${fault.why}`;
    return { kind: "fault", why };
  }
}
