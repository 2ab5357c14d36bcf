/**
 * @module
 * The response to an increment.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { warnOnce } from "../../base/warn.ts";
import { expectJson } from "../call/cluster-link.ts";
import type { BufferedResponse } from "../transport/exchange.ts";

/** Clocks may differ by this much without a warning. */
const skewMs = 1_000;

/** Returns the new value, which may be negative. Warns if the counter has expired only by the node's clock. */
export function readCounter(response: BufferedResponse, expires: Date | undefined, nowMs: number): number {
  const { value } = expectJson(response);
  if (typeof value !== "number") throw new BalsaError("INTERNAL", "the response's value is not a number");
  const expiresMs = expires?.getTime() ?? 0;
  if (expiresMs > nowMs + skewMs && Date.parse(response.headers.get("date") ?? "") >= expiresMs)
    warnOnce("a counter has expired at once, so its limit does not hold: this process's clock is behind the cluster's");
  return value;
}
