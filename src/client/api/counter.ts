/**
 * @module
 * The response to an increment.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { expectJson } from "../call/cluster-link.ts";
import type { BufferedResponse } from "../transport/exchange.ts";

/** Returns the new value, which may be negative. */
export function readCounter(response: BufferedResponse): number {
  const { value } = expectJson(response);
  if (typeof value !== "number") throw new BalsaError("INTERNAL", "the response's value is not a number");
  return value;
}
